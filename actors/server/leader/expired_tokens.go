package leader

import (
	"context"
	"errors"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

// maxExpired is how many expired tokens one log entry deletes.
const maxExpired = 256

// Messages that the actor sends to itself.
type (
	expireTokens  struct{}
	tokensExpired struct {
		leadership *leadership
		err        error
	}
)

// ExpiredTokens returns the tokens of a view that this datacenter must delete; see Config. Global
// tokens belong to the primary datacenter.
func ExpiredTokens(view *state.View, now time.Time, primary bool) (accessors []string, next time.Time) {
	accessors, next = view.ACLExpired(true, now, maxExpired)
	if !primary || len(accessors) == maxExpired {
		return accessors, next
	}
	global, nextGlobal := view.ACLExpired(false, now, maxExpired-len(accessors))
	if next.IsZero() || !nextGlobal.IsZero() && nextGlobal.Before(next) {
		next = nextGlobal
	}
	return append(accessors, global...), next
}

// expireTokens deletes the tokens that have expired. Nobody can use them any more, so the time does
// not matter much.
func (a *leaderActor) expireTokens() {
	l, now := a.leadership, time.Now()
	accessors, next := a.cfg.ExpiredTokens(now)
	if len(accessors) == 0 {
		// A token that is created meanwhile lives for at least MinTokenTTL.
		wait := endpoint.MinTokenTTL
		if !next.IsZero() {
			wait = min(wait, next.Sub(now)+time.Millisecond)
		}
		l.tokenTimer.Set(a.owner, wait, &expireTokens{})
		return
	}
	a.log.Info("deleting expired ACL tokens", zap.Int("amount", len(accessors)))
	go func() {
		_, err := l.Propose(l.Context(), wire.ACLTokenDeleteRequestType, &wire.ACLTokenBatchDelete{TokenIDs: accessors})
		a.self.Tell(&tokensExpired{l, err})
	}()
}

func (a *leaderActor) tokensExpired(msg *tokensExpired) {
	a.cfg.Conditions.Attempted(msg.leadership.Context(), "delete expired ACL tokens", msg.err)
	switch {
	case msg.leadership != a.leadership:
	case msg.err == nil:
		a.expireTokens()
	default:
		if !errors.Is(msg.err, context.Canceled) {
			a.log.Warn("could not delete expired ACL tokens; retrying", zap.Error(msg.err))
		}
		a.leadership.tokenTimer.Set(a.owner, retryInterval, &expireTokens{})
	}
}
