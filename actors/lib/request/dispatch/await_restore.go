package dispatch

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/actor-consul/consul/actors/lib/pki/enroll"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/util/wallclock"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// ErrAwaitsRestore follows the text of ErrNoLeader.
var ErrAwaitsRestore = wire.NewErrorAfter(wire.ErrNoLeader.Error()+": ",
	"the servers were started with -await-restore, and are waiting for `consul snapshot restore`")

// errRestoreToken explains a denied restore. The operator may have sent a token that exists only in the snapshot.
var errRestoreToken = errors.New("the snapshot's tokens do not work before the restore; use acl.tokens.initial_management, " +
	"a token from `consul acl bootstrap`, or a secure cluster's management token")

// AwaitsRestore reports whether this server's cluster waits for a snapshot restore, or will as soon as it has a leader.
func (inv *Invoker) AwaitsRestore() bool {
	view := inv.cfg.View()
	return view.AwaitsRestore() || view.LastIndex() == 0 && inv.cfg.ExpectsRestore != nil && inv.cfg.ExpectsRestore()
}

// awaitEnrolledPeers holds the restore that secure servers wait for until all of them have enrolled, because the snapshot may revoke their
// join token and their CA.
func (inv *Invoker) awaitEnrolledPeers(ctx context.Context) error {
	const interval = 50 * time.Millisecond
	ctx, cancel := context.WithTimeout(ctx, inv.cfg.Hold)
	defer cancel()
	for inv.AwaitsRestore() {
		nodes, err := enroll.Nodes.All(inv.cfg.View())
		peers := inv.cfg.Status.Load().Peers()
		i := slices.IndexFunc(peers, func(p messages.RaftServer) bool {
			return !slices.ContainsFunc(nodes, func(n *enroll.Node) bool { return identity.Equal(n.NodeID, p.ID) })
		})
		if err != nil || i < 0 {
			return err
		}
		waited := wallclock.Pause(ctx, interval)
		if !waited {
			return fmt.Errorf("the server at %s has not enrolled yet; start it, or run `consul operator raft remove-peer -id=%s`, and repeat the restore",
				peers[i].Address, peers[i].ID)
		}
	}
	return nil
}

// needsRestore reports whether the request must be treated as if there were no leader, because the state is not restored yet.
func (r *invocation) needsRestore() bool {
	return r.AwaitsRestore() && !r.is(endpoint.BeforeRestore)
}
