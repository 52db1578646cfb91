package dispatch

import (
	"context"
	"crypto/subtle"
	"slices"
	"time"

	"github.com/actor-consul/consul/actors/lib/pki/enroll"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/util/wallclock"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/secret"
)

const firstTokenPoll = 20 * time.Millisecond

// resolve returns a caller's permissions. It waits for a token that this server is about to store as the leader of a new cluster.
func (inv *Invoker) resolve(ctx context.Context, caller acl.Caller) acl.Rights {
	rights := inv.cfg.Rights(caller)
	if !isUnknownToken(rights) || !inv.isFirstToken(caller) {
		return rights
	}
	inv.awaitInitialization(ctx)
	return inv.cfg.Rights(caller)
}

func (inv *Invoker) isFirstToken(caller acl.Caller) bool {
	given, isToken := caller.Secret()
	return isToken && given != "" && slices.ContainsFunc(inv.cfg.FirstTokens, func(token secret.Text) bool {
		return subtle.ConstantTimeCompare([]byte(token.Reveal()), []byte(given)) == 1
	})
}

// awaitInitialization waits while this server initializes a new cluster, for at most Config.Hold or until ctx is cancelled.
func (inv *Invoker) awaitInitialization(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, inv.cfg.Hold)
	defer cancel()
	for ctx.Err() == nil && leadsSoon(inv.cfg.Status.Load()) && inv.isNewCluster() {
		wallclock.Pause(ctx, firstTokenPoll)
	}
}

// leadsSoon reports whether this server leads, or is the only server and can elect itself.
func leadsSoon(s *messages.RaftStatus) bool {
	if s == nil || s.WhyUnwritable() != nil {
		return false
	}
	return s.Leads() || s.LeaderID == "" && s.Peers != nil && len(s.Peers()) == 1
}

// isNewCluster reports whether a first token may still be missing. A secure cluster writes its own record after its token.
func (inv *Invoker) isNewCluster() bool {
	view := inv.cfg.View()
	cluster, err := enroll.Clusters.Get(view, "")
	return view.ACLBootstrapIndex() == 0 || inv.cfg.Secure && cluster == nil && err == nil
}
