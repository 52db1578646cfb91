package local

import (
	"context"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/actorkit/mailbox"
	"github.com/actor-consul/consul/actors/lib/util/tick"
	"github.com/actor-consul/consul/messages/statusrpc"
)

// reportConditions sends the actor's conditions to the supervisor if they have changed.
func (a *localActor) reportConditions() {
	rejected := rejections{}
	maps.Copy(rejected, a.tokenFaults)
	maps.Copy(rejected, a.rejections)
	all := slices.Concat(
		rejected.sorted(),
		fileConditions(condition.ServiceFileSkipped, a.shared.skippedFiles),
		fileConditions(condition.RegistrationFileDamaged, *a.shared.persister.damaged.Load()),
	)
	if a.shared.delivery.omits {
		all = append(all, statusrpc.Condition{Cause: condition.HealthUnreported})
	}
	if !slices.Equal(all, a.conditions) {
		a.conditions = all
		a.cfg.Conditions.Set("registrations", all...)
	}
}

// The messages of the token check. A registration that does not change needs no write, so no write would reveal a deleted token.
type (
	tokensDue     struct{}
	tokensChecked struct{ found tokenStates }
)

func (a *localActor) scheduleTokenCheck(ctx actor.Context) {
	if a.cfg.InspectToken != nil {
		mailbox.After(ctx, tick.Align(addJitter(a.cfg.TokenInterval(), rand.Float64())), &tokensDue{})
	}
}

func (a *localActor) checkTokens(ctx actor.Context) {
	a.tokens = a.tokens.only(a.state.tokenUses(a.shared.writer.tokenOf))
	found := tokenStates{}
	for _, secret := range a.tokens.oldest() {
		found[secret] = a.tokens[secret]
	}
	send, base, inspect := a.selfSender(ctx), a.ctx, a.cfg.InspectToken
	go func() {
		ctx, cancel := context.WithTimeout(base, callTimeout)
		defer cancel()
		for secret, token := range found {
			i, err := inspect(ctx, secret, true)
			if err == nil && !i.Exists() && !token.deleted { // a follower may lack a new token
				i, err = inspect(ctx, secret, false)
			}
			if err == nil {
				token = tokenState{created: i.Created, expires: i.Expires, deleted: !i.Exists()}
			}
			token.checked = time.Now()
			found[secret] = token
		}
		send(&tokensChecked{found})
	}()
}

func (a *localActor) tokensChecked(ctx actor.Context, msg *tokensChecked) {
	maps.Copy(a.tokens, msg.found)
	a.tokenFaults = a.tokens.faults(a.state.tokenUses(a.shared.writer.tokenOf), time.Now())
	a.reportConditions()
	a.scheduleTokenCheck(ctx)
}
