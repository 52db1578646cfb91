package dns

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/condition"
	"github.com/actor-consul/consul/actors/lib/mailbox"
	"github.com/actor-consul/consul/actors/lib/tick"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/lib/metric"
	"github.com/actor-consul/consul/messages/statusrpc"
)

// outageInterval is how often the actor retries pings and counts the omitted instances during an outage.
const outageInterval = time.Second

// The messages that the actor sends to itself during an outage. An instance ignores its predecessor's.
type (
	outageTick     struct{ owner *dnsActor }
	failuresPinged struct {
		owner     *dnsActor
		round     pingRound
		confirmed []string
	}
)

// countedFor holds the number of omitted instances, and what it was computed from.
type countedFor struct {
	set     *settings
	view    viewID
	omitted int
}

func (a *dnsActor) reconfigure(ctx actor.Context, cfg messages.DNSConfig) {
	set := newSettings(cfg)
	set.reports = a.persistent.settings.Load().reports
	a.persistent.settings.Publish(set)
	a.updateOutage(ctx)
}

// updateOutage publishes the reports if they have changed. New settings invalidate all cached responses.
func (a *dnsActor) updateOutage(ctx actor.Context) {
	o, set, now := &a.persistent.outage, a.persistent.settings.Load(), time.Now()
	pool := a.pool()
	a.lastPool = pool
	if o.isOver(now) {
		o.clear()
	} else {
		o.update(pool.Members, a.isCurrent(), now)
	}
	var inEffect reports // the others are kept, because gossip may have reaped their members when the setting changes back
	if !set.DisableGossipHealth {
		inEffect = o.reports
		a.pingFailures(ctx, pool, now)
	}
	if !maps.EqualFunc(inEffect, set.reports, report.equal) {
		next := *set
		next.reports = inEffect
		a.persistent.settings.Publish(&next)
	}
	if a.outageTimer == nil && (len(o.reports) > 0 || len(o.unconfirmed) > 0) {
		self := mailbox.Self(ctx)
		a.outageTimer = time.AfterFunc(tick.Align(outageInterval), func() { self.Tell(&outageTick{a}) })
	}
}

// membersChanged skips the messages whose view an earlier one has covered, because each update reads the whole pool.
func (a *dnsActor) membersChanged(ctx actor.Context) {
	if a.pool() != a.lastPool {
		a.updateOutage(ctx)
	}
}

func (a *dnsActor) pool() *messages.PoolView {
	if a.cfg.LAN == nil || a.cfg.LAN.Load() == nil {
		return new(messages.PoolView)
	}
	return a.cfg.LAN.Load()
}

// isCurrent reports whether lookups see the servers' latest state. Without a replica, they query the servers.
func (a *dnsActor) isCurrent() bool {
	return !a.hasState() || a.cfg.Age == nil || a.cfg.Age() <= maxCurrentAge
}

func (a *dnsActor) hasState() bool {
	view := a.cfg.View()
	return view != nil && view.LastIndex() > 0
}

func (a *dnsActor) outageTick(ctx actor.Context, msg *outageTick) {
	if msg.owner == a {
		a.outageTimer = nil
		if o := &a.persistent.outage; !o.leaderless && a.hasState() && a.isCurrent() && a.countOmitted(a.persistent.settings.Load()) == 0 {
			o.clear() // the catalog has caught up
		}
		a.updateOutage(ctx)
		a.reportOmitted()
	}
}

func (a *dnsActor) pingFailures(ctx actor.Context, pool *messages.PoolView, now time.Time) {
	if a.pinging {
		return
	}
	if round, due := a.persistent.outage.nextPings(pool, now, rand.Shuffle); due {
		a.pinging = true
		self := mailbox.Self(ctx)
		go func() { self.Tell(&failuresPinged{a, round, round.confirmed(pool.Reach)}) }()
	}
}

func (a *dnsActor) failuresPinged(ctx actor.Context, msg *failuresPinged) {
	if msg.owner == a {
		a.pinging = false
		a.persistent.outage.pinged(msg.round, msg.confirmed, time.Now())
		a.updateOutage(ctx)
	}
}

// reportOmitted updates the metric, the status and the log.
func (a *dnsActor) reportOmitted() {
	set, omitted := a.persistent.settings.Load(), 0
	detail, count := "", zap.Skip()
	switch {
	case len(set.reports) == 0:
	case a.hasState():
		if omitted = a.countOmitted(set); omitted > 0 {
			detail, count = fmt.Sprintf("omitted instances: %d", omitted), zap.Int("instances", omitted)
		}
	case a.persistent.outage.leaderless && a.cfg.Client: // it may still get responses from a server, or remember some
		detail = "it has no replica of the catalog, so the number of omitted instances is unknown"
	}
	metric.DNSOmitted.Set(float64(omitted))
	switch was := a.persistent.omitting; {
	case detail != "":
		a.cfg.Conditions.Set("outage", statusrpc.Condition{Cause: condition.DNSOmitsInstances, Detail: detail})
		if !was {
			a.log.Warn("no leader is reachable, so DNS omits the instances that gossip reports as failed (dns_config.disable_gossip_health turns this off)", count)
		}
	case was:
		a.cfg.Conditions.Set("outage")
		a.log.Info("DNS no longer omits instances that are healthy in the catalog")
	}
	a.persistent.omitting = detail != ""
}

func (a *dnsActor) countOmitted(set *settings) int {
	view := a.cfg.View()
	if id := viewIDOf(view); a.counted.set != set || a.counted.view != id {
		a.counted = countedFor{set, id, set.reports.count(view, set.OnlyPassing)}
	}
	return a.counted.omitted
}
