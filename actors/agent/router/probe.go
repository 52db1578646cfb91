package router

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/actorkit/listener"
	"github.com/actor-consul/consul/actors/lib/actorkit/logfield"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/statusrpc"
)

// Messages about rounds.
type (
	probeDue struct{}
	probed   struct{ round } // the results so far
)

// probeDatacenters begins the periodic rounds that are due.
func (a *routerActor) probeDatacenters() {
	if current := a.cfg.Certificates(); current != a.certificates {
		a.prober.reloaded, a.certificates = a.certificates != nil, current
	}
	now := time.Now()
	if a.prober.surveyDue(a.members, now) {
		a.probe(a.prober.beginSurvey(a.members, now))
		a.probe(a.prober.lastKnownRound(a.cfg.LAN.Load()))
	}
	a.probe(a.prober.interimRound(a.members, now))
	for dc := range a.state.order {
		a.probe(a.prober.remoteRound(dc, now))
	}
}

// probe begins a round. A survey, a request and a search for the leader need a result even without servers.
func (a *routerActor) probe(r round) {
	if len(r.rows) > 0 || r.survey || r.lastKnown || r.request != nil {
		r.began = time.Now()
		go r.run(a.ctx, &a.cfg, a.self)
	}
}

// run probes the servers concurrently. It sends each result as it arrives, so that a silent server delays no decision.
func (r round) run(ctx context.Context, cfg *Config, router ask.Own) {
	results := make(chan row)
	for _, p := range r.rows {
		go func() { results <- p.check(ctx, cfg, r.request) }()
	}
	found, answer := -1, func() {}
	if q := r.request; q != nil {
		answer = sync.OnceFunc(func() { q.Settle(found, ctx.Err()) })
	}
	defer answer()
	pending := len(r.rows)
	r.rows = slices.Clone(r.earlier)
	for range pending {
		p := <-results
		if p.suits {
			found = indexOf(r.request.Among, p.server.Addr)
		}
		if p.suits && p.err == nil { // an impaired server is the last resort
			answer()
		}
		r.rows = append(r.rows, p)
		if ctx.Err() == nil {
			router.Tell(&probed{r})
		}
	}
	r.rows, r.finished = slices.Clone(r.rows), true
	var all sync.WaitGroup
	for i := 0; r.survey && i < len(r.rows); i++ {
		all.Go(func() { r.rows[i].diagnose(ctx, cfg) })
	}
	all.Wait()
	if ctx.Err() == nil {
		router.Tell(&probed{r})
	}
}

func (r row) check(ctx context.Context, cfg *Config, q *messages.FindServer) row {
	listener.GrowStack[listener.Stack8KiB]()
	ctx, cancel := context.WithTimeout(ctx, usedInterval)
	defer cancel()
	r.err = cfg.Check(ctx, r.server, r.padded)
	r.suits = q != nil && r.responded() && (!q.NeedsLeader || cfg.KnowsLeader(ctx, r.server))
	return r
}

func (r *row) diagnose(ctx context.Context, cfg *Config) {
	r.fault = cfg.Diagnose(ctx, r.server.Addr.String(), r.err, r.fresh)
	if lan := cfg.LAN.Load(); r.fault.Cause != "" {
		m, known := lan.Member(r.server.Name)
		r.down = !known || !slices.ContainsFunc([]messages.Member{m, m}, lan.Ping) // one packet may get lost
	}
}

func (a *routerActor) probed(msg *probed) {
	if found, decided := a.prober.findsLeader(msg.round); decided {
		a.leaderChecked(found, msg.began)
	}
	if msg.lastKnown {
		return
	}
	for _, r := range a.prober.apply(msg.round) {
		if r.used && (a.cfg.Client || msg.datacenter != a.cfg.Datacenter) {
			a.log.Warn(fmt.Sprintf("avoiding server %q (%s)", r.server.Name, r.server.Addr), zap.Error(r.err),
				logfield.Node(r.server.Name), logfield.Address(r.server.Addr.String()), logfield.Datacenter(r.server.Datacenter))
		}
	}
	if msg.finished {
		a.probe(a.prober.finish(msg.round, time.Now()))
		a.report(msg.round)
	}
	if old := a.cfg.Routes.Load(); !maps.Equal(old.Impaired, a.state.impaired) || !maps.EqualFunc(old.Servers, a.state.order, slices.Equal) {
		a.cfg.Routes.Publish(a.state.routes())
	}
}

func (a *routerActor) leaderChecked(found bool, began time.Time) {
	announce := a.prober.leader.record(found, began)
	if announce {
		a.persistent.outage.leaderChecked(&messages.LeaderChecked{Found: found, Began: began})
		a.updateOutage()
	}
}

// report updates the conditions. Another datacenter is reported if all its servers fail, although they are alive in the WAN pool.
func (a *routerActor) report(r round) {
	c := statusrpc.Condition{Cause: condition.DatacenterUnreachable, Subject: r.datacenter, Detail: "its servers' RPC port is blocked, or they have no leader"}
	switch {
	case r.survey:
		a.reportServers(a.prober.finishSurvey(r.rows, time.Now()))
		a.probeDatacenters() // a survey of silent servers takes longer than retryInterval
	case r.datacenter == a.cfg.Datacenter, len(r.rows) == 0:
	case slices.ContainsFunc(r.rows, row.passed):
		a.cfg.Conditions.Clear(c)
	case r.complete:
		a.cfg.Conditions.Observe(c, 4*usedInterval)
	}
}

func (a *routerActor) reportServers(conditions []statusrpc.Condition) {
	if slices.Equal(conditions, a.reported) {
		return
	}
	if c, blocked := condition.Blocker(conditions); blocked {
		a.log.Error("cannot use any server: "+c.Detail, zap.String("cause", string(c.Cause)),
			zap.String("remedy", condition.Advice(c, a.prober.self, a.cfg.Datacenter, a.cfg.Secure)))
	}
	a.reported = conditions
	a.cfg.Conditions.Set("servers", conditions...)
}
