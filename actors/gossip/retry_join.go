package gossip

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/logfield"
	"github.com/actor-consul/consul/messages"
)

// advanceJoin applies an event to the phase of -join and retry_join, and carries out the resulting step.
func (a *gossipActor) advanceJoin(ctx actor.Context, event joinEvent) {
	a.advanceJoinAfter(ctx, event, &joinAttempt{})
}

// advanceJoinAfter is advanceJoin for an event that ends an attempt.
func (a *gossipActor) advanceJoinAfter(ctx actor.Context, event joinEvent, last *joinAttempt) {
	in := a.joinInput(last)
	step := a.shared.join.on(event, in)
	a.reportJoin(step, last)
	if step.ready {
		a.notifyParent(ctx, &messages.Ready{})
	}
	switch step.action {
	case joinStartList:
		a.startTimer(startJoinTimer, startJoinWait)
		a.contact(startJoin, a.cfg.Join)
	case joinFirst:
		a.startTimer(joinFirstTimer, joinFirstWait)
		a.startAttempt()
	case joinNow:
		a.startAttempt()
	case joinLater:
		a.log.Warn(fmt.Sprintf("%s join failed, retrying in %s", a.cfg.logPrefix(), step.wait), zap.Error(retryReason(last)),
			logfield.Addresses(last.addrs), logfield.RetryIn(step.wait))
		a.startTimer(retryJoinTimer, step.wait)
	case searchNow:
		a.search()
	case searchLater:
		a.scheduleSearch(step.wait, last.err)
	case stayInPool:
		a.log.Warn(fmt.Sprintf("%s %s %v reached no agent in %d attempts, giving up; the agent stays in its current pool of %d",
			a.cfg.logPrefix(), a.cfg.joinFlag("-retry-join"), last.addrs, a.cfg.RetryMax, in.alive+1), zap.Error(last.err),
			logfield.Addresses(last.addrs))
	case stopAgent:
		err := a.cfg.errorf("%s %v reached no agent in %d attempts: %w%s", a.cfg.joinFlag("-retry-join"), last.addrs, a.cfg.RetryMax, last.err,
			unlessKeyMismatch(last.err, "start an agent there, or set "+a.cfg.joinFlag("-retry-max")+" to 0 to keep trying"))
		a.notifyParent(ctx, &messages.StartFailed{Err: err})
	}
	if a.shared.join.phase == joinSettled && event != viewPublished { // servers may be missing already
		a.searchError = ""
		a.advanceJoin(ctx, viewPublished)
	}
}

// reportJoin passes the progress of retry_join_wan to the status. A failure to join the LAN pool has specific causes.
func (a *gossipActor) reportJoin(step joinStep, last *joinAttempt) {
	const job = "join the WAN pool"
	switch {
	case a.cfg.Pool != messages.WAN:
	case step.action == joinLater && !a.knowsOtherDatacenter():
		a.cfg.Conditions.Attempted(context.Background(), job, retryReason(last))
	case step.action == joinLater, a.shared.join.phase == joinSettled:
		a.cfg.Conditions.Attempted(context.Background(), job, nil)
	}
}

// knowsOtherDatacenter reports whether the WAN pool has been joined in any way. An outdated join list then does no harm.
func (a *gossipActor) knowsOtherDatacenter() bool {
	return slices.ContainsFunc(a.cfg.View.Load().Members, func(m messages.Member) bool {
		return m.Status == messages.MemberAlive && m.Tags["dc"] != a.cfg.Datacenter
	})
}

func (a *gossipActor) joinInput(last *joinAttempt) joinInput {
	in := joinInput{joinFirst: a.cfg.JoinFirst, asked: len(last.addrs), reached: last.reached}
	if a.lib == nil {
		return in
	}
	members := a.cfg.View.Load().Members
	in.known, in.alive = len(members)-1, len(othersAlive(members, a.cfg.NodeName))
	if !a.shared.leaving {
		in.startList, in.retryList = len(a.cfg.Join) > 0, !a.shared.retryJoin.Equal(messages.RetryJoin{})
		in.lacksServers, in.mayMove = a.lacksServers(), a.clientCluster() != ""
	}
	return in
}

// startAttempt joins the addresses of retry_join. If it has sources, they are queried first, and joinFound continues.
func (a *gossipActor) startAttempt() {
	if sources := a.shared.retryJoin.Sources; len(sources) > 0 {
		a.bridge.findAgents(retryJoin, sources)
		return
	}
	a.contact(retryJoin, a.retryAddresses())
}

// retryAddresses returns the retry_join addresses, and also the -join addresses if that attempt has reached no agent.
func (a *gossipActor) retryAddresses() []string {
	if a.shared.join.unjoined {
		return slices.Concat(a.shared.retryJoin.Addresses, a.cfg.Join)
	}
	return a.shared.retryJoin.Addresses
}

// reconfigure joins the agents of -retry-join if a reload has changed them.
func (a *gossipActor) reconfigure(ctx actor.Context, msg *messages.Reconfigure) {
	now, was := msg.RetryJoin[a.cfg.Pool], a.shared.retryJoin
	a.shared.retryJoin = now
	if a.lib != nil && !now.Equal(was) {
		a.advanceJoin(ctx, listReloaded)
	}
}

// startJoinFinished handles the result of the first attempt of -join. If no agent has answered,
// the agent starts nevertheless and repeats the attempt: after a power failure, all agents of a
// site start at once. The start fails if an agent has answered and the two do not match, since
// that takes another configuration. Outdated managed keys do not: the agent fetches the current ones.
func (a *gossipActor) startJoinFinished(ctx actor.Context, msg *joinAttempt) {
	if msg.reached == 0 && a.shared.join.phase == joinStarting && (msg.refused || a.cfg.Credentials == nil && errors.As(msg.err, new(*keyMismatch))) {
		err := a.cfg.errorf("%s %v cannot join: %w", a.cfg.joinFlag("-join"), msg.addrs, msg.err)
		a.notifyParent(ctx, &messages.StartFailed{Err: err})
		return
	}
	a.advanceJoinAfter(ctx, startJoinEnded, msg)
}

// retryReason returns why an attempt is repeated, with what to do about it.
func retryReason(msg *joinAttempt) error {
	switch {
	case msg.err == nil && msg.refused: // the library drops the errors of the others
		return fmt.Errorf("an agent at %v conflicts with this one in its name, node ID or datacenter; that agent's log has the remedy", msg.addrs)
	case msg.err == nil:
		return fmt.Errorf("no agent other than this one responded at %v; start the other agents, and open their gossip port for TCP and UDP", msg.addrs)
	case len(msg.addrs) == 0: // there is no agent yet that could be joined
		return msg.err
	case msg.reached == 0 && !msg.refused && !isForeign(msg.err) && !errors.As(msg.err, new(*keyMismatch)):
		return fmt.Errorf("%w; start an agent there, and open its port for TCP and UDP", msg.err)
	default:
		return msg.err
	}
}
