package dispatch

import (
	"errors"

	"github.com/actor-consul/consul/actors/lib/endpoint"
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

// needsRestore reports whether the request must be treated as if there were no leader, because the state is not restored yet.
func (r *invocation) needsRestore() bool {
	return r.AwaitsRestore() && !r.is(endpoint.BeforeRestore)
}
