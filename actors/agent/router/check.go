package router

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/condition"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/lib/backoff"
	"github.com/actor-consul/consul/messages/statusrpc"
)

const (
	// checkInterval is how often the servers in use are checked. A blocking query looks the same whether its server has nothing
	// new or has stopped receiving the log.
	checkInterval = 10 * time.Second
	// checkBackoff is the minimum time between two checks of a datacenter. It doubles up to maxCheckBackoff while no server
	// passes, because all agents are then checking all servers.
	checkBackoff    = 250 * time.Millisecond
	maxCheckBackoff = 4 * time.Second
)

// check is the state of the checks of one datacenter's servers.
type check struct {
	running  bool
	suspect  bool // another datacenter has failed a call, and has not passed a check since
	failures int  // consecutive checks that no server passed
	next     time.Time
}

// Messages about checks.
type (
	checkDue  struct{}
	checkDone struct {
		datacenter string
		result     checkResult
	}
)

// checkAll checks a client agent's servers. A server checks the other datacenters that it is calling.
func (a *routerActor) checkAll() {
	matters := func(s messages.Server) bool { return a.cfg.InUse(s) || a.state.impaired[s.Addr] }
	for dc, order := range a.state.order {
		if a.cfg.Client || a.cfg.Check != nil && dc != a.cfg.Datacenter && (a.checks[dc].suspect || slices.ContainsFunc(order, matters)) {
			a.check(dc, order)
		}
	}
	a.scheduleChecks()
}

func (a *routerActor) scheduleChecks() {
	self := a.self
	a.checkTimer = time.AfterFunc(checkInterval-rand.N(checkInterval/4), func() { self.Tell(&checkDue{}) })
}

// check looks for the first server in order that works, on a goroutine.
func (a *routerActor) check(dc string, order []messages.Server) {
	c := a.checks[dc]
	if a.cfg.Check == nil || len(order) < 2 && !c.suspect || c.running || time.Now().Before(c.next) {
		return
	}
	c.running = true
	a.checks[dc] = c
	ctx, cfg, self, routes := a.ctx, a.cfg, a.self, a.state.routes()
	go func() {
		if result := checkServers(ctx, cfg, order, routes); ctx.Err() == nil {
			self.Tell(&checkDone{dc, result})
		}
	}()
}

// checkServers checks servers until one passes. If that is the first one, no request is waiting for the result, and it also checks
// the others that are in use or were impaired. Calls in flight already test a connection with their own packet sizes.
func checkServers(ctx context.Context, cfg Config, order []messages.Server, routes *messages.Routes) (r checkResult) {
	for i, s := range order {
		inUse, impaired := cfg.InUse(s), routes.Impaired[s.Addr]
		if len(r.passed) > 0 && !inUse && !impaired {
			continue
		}
		attempt, cancel := context.WithTimeout(ctx, checkInterval)
		err := cfg.Check(attempt, s, i > 0 || !inUse || impaired)
		cancel()
		if err != nil {
			r.failed = append(r.failed, failedCheck{s, err})
			continue
		}
		if r.passed = append(r.passed, s); r.passed[0] != order[0] {
			break
		}
	}
	return r
}

func (a *routerActor) checkDone(msg *checkDone) {
	for _, f := range msg.result.failed {
		a.suspect(msg.datacenter, f.server.Addr.String())
	}
	failures := 0
	if len(msg.result.passed) == 0 {
		failures = a.checks[msg.datacenter].failures + 1
	}
	a.checks[msg.datacenter] = check{failures: failures, next: time.Now().Add(backoff.Delay(failures, checkBackoff, maxCheckBackoff))}
	a.reportDatacenter(msg.datacenter, failures)
	for _, f := range a.state.applyCheck(msg.datacenter, msg.result) {
		a.log.Warn(fmt.Sprintf("avoiding server %q (%s)", f.server.Name, f.server.Addr), zap.Error(f.err))
	}
	a.cfg.Routes.Publish(a.state.routes())
}

// recheckLater includes another datacenter in the periodic checks. One that is never called may be unreachable by design.
func (a *routerActor) recheckLater(dc string) {
	if c := a.checks[dc]; dc != a.cfg.Datacenter {
		c.suspect = true
		a.checks[dc] = c
	}
}

// reportDatacenter reports another datacenter whose servers keep failing their checks, although they are alive in the WAN pool.
func (a *routerActor) reportDatacenter(dc string, failures int) {
	c := statusrpc.Condition{Cause: condition.DatacenterUnreachable, Subject: dc, Detail: "its servers' RPC port is blocked, or they have no leader"}
	switch {
	case dc == a.cfg.Datacenter:
	case failures == 0:
		a.cfg.Conditions.Clear(c)
	default:
		a.recheckLater(dc)
		a.cfg.Conditions.Observe(c, 4*checkInterval)
	}
}
