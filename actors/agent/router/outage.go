package router

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/state/omitted"
	"github.com/actor-consul/consul/actors/lib/util/metric"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/statusrpc"
	"github.com/actor-consul/consul/messages/wire"
)

// maxCurrentAge is the age up to which the catalog counts as current. It is longer than an ordinary election.
const maxCurrentAge = 3 * time.Second

// The results of the actor's pings and reads. An instance ignores its predecessor's.
type (
	machinesPinged struct {
		owner     *routerActor
		round     pingRound
		responded []bool
	}
	poolRead struct {
		owner   *routerActor
		machine *machine
		members []messages.Member
	}
)

// persistentState survives a restart of the actor.
type persistentState struct {
	dns      messages.DNSConfig
	outage   outage
	omitting bool // the log has announced that instances are omitted
}

// countedFor identifies the inputs of a count of omitted instances.
type countedFor struct {
	set         *omitted.Set
	index       uint64
	onlyPassing bool
}

// updateOutage publishes the omitted set if it has changed, and begins the pings that are due.
func (a *routerActor) updateOutage() {
	o, pool, now := &a.persistent.outage, a.cfg.LAN.Load(), time.Now()
	if a.lastPool = pool; pool == nil {
		return
	}
	if o.leaderless {
		o.addMachines(pool, a.unseenNodes(), a.hasCatalog())
	} else {
		a.scanned = 0
	}
	o.update(pool, a.isCurrent(), now)
	var set omitted.Set // the machines are tracked anyway, because gossip may have reaped them when the setting changes back
	if !a.persistent.dns.DisableGossipHealth && len(o.machines) > 0 {
		set = o.reports()
		a.pingMachines(pool, now)
	}
	if old := a.cfg.Omitted.Load(); old == nil || !set.Equal(*old) {
		a.cfg.Omitted.Publish(&set)
	}
}

// unseenNodes returns the catalog's nodes whose agents count as alive, unless this outage has seen that catalog already.
func (a *routerActor) unseenNodes() (alive []*wire.Node) {
	view := a.cfg.Catalog()
	if view == nil || view.LastIndex() == a.scanned {
		return nil
	}
	a.scanned = view.LastIndex()
	_, nodes := view.Nodes(nil, nil)
	for _, n := range nodes {
		_, checks := view.NodeChecks(nil, n.Node)
		if slices.ContainsFunc(checks, func(c *wire.HealthCheck) bool { return c.CheckID == wire.SerfCheckID && c.Status == wire.HealthPassing }) {
			alive = append(alive, n)
		}
	}
	return alive
}

func (a *routerActor) pingMachines(pool *messages.PoolView, now time.Time) {
	if a.pinging {
		return
	}
	if r := a.persistent.outage.nextPings(pool, now, rand.N[int]); len(r.addrs) > 0 {
		a.pinging = true
		go func() { a.self.Tell(&machinesPinged{a, r, pool.PingAll(r.addrs)}) }()
	}
}

func (a *routerActor) machinesPinged(msg *machinesPinged) {
	if msg.owner != a {
		return
	}
	a.pinging = false
	if m := a.persistent.outage.pinged(msg.round, msg.responded, time.Now()); m != nil && !a.reading {
		a.reading = true
		at, pool := m.gossipAddr(), a.lastPool
		go func() {
			members, _ := pool.ReadPool(at) // the next turn tries again
			a.self.Tell(&poolRead{a, m, members})
		}()
	}
	a.updateOutage()
}

func (a *routerActor) poolRead(msg *poolRead) {
	if msg.owner != a {
		return
	}
	a.reading = false
	self, _ := a.lastPool.Member(a.lastPool.Local)
	rejoin := a.persistent.outage.identified(msg.machine, msg.members, self, time.Now())
	if rejoin {
		a.cfg.LANPool.Tell(&messages.JoinPool{Addresses: []string{msg.machine.gossipAddr().String()}, Automatic: true})
	}
	a.updateOutage()
}

// hasCatalog is false on a client agent without a replica, which queries the servers.
func (a *routerActor) hasCatalog() bool {
	view := a.cfg.Catalog()
	return view != nil && view.LastIndex() > 0
}

// isCurrent reports whether DNS lookups see the servers' latest state.
func (a *routerActor) isCurrent() bool { return !a.hasCatalog() || a.cfg.Age() <= maxCurrentAge }

// checkOutage runs once a second. A client agent's probes check the leader, and a server checks its contact with it.
func (a *routerActor) checkOutage() {
	if status := a.cfg.Raft.Load(); !a.cfg.Client {
		a.leaderChecked(status == nil || status.IsLagging() || a.cfg.Age() <= maxCurrentAge, time.Now())
	}
	if o := &a.persistent.outage; !o.leaderless && len(o.machines) > 0 && a.hasCatalog() && a.isCurrent() && a.countOmitted() == 0 {
		o.machines = nil // the catalog has caught up
	}
	a.updateOutage()
	a.reportOmitted()
}

// reportOmitted updates the metric, the status and the log.
func (a *routerActor) reportOmitted() {
	n, detail, count := 0, "", zap.Skip()
	switch set := a.cfg.Omitted.Load(); {
	case set == nil || len(*set) == 0:
	case a.hasCatalog():
		if n = a.countOmitted(); n > 0 {
			detail, count = fmt.Sprintf("omitted instances: %d", n), zap.Int("instances", n)
		}
	case a.persistent.outage.leaderless && a.cfg.Client: // it may still get responses from a server, or remember some
		detail = "it has no replica of the catalog, so the number of omitted instances is unknown"
	}
	metric.DNSOmitted.Set(float64(n))
	switch was := a.persistent.omitting; {
	case detail != "":
		a.cfg.Conditions.Set("outage", statusrpc.Condition{Cause: condition.DNSOmitsInstances, Detail: detail})
		if !was {
			a.log.Warn("no leader is reachable, so DNS omits the instances whose agents do not respond or report a failing check "+
				"(dns_config.disable_gossip_health turns this off)", count)
		}
	case was:
		a.cfg.Conditions.Set("outage")
		a.log.Info("DNS no longer omits instances that are healthy in the catalog")
	}
	a.persistent.omitting = detail != ""
}

func (a *routerActor) countOmitted() int {
	view := a.cfg.Catalog()
	if key := (countedFor{a.cfg.Omitted.Load(), view.LastIndex(), a.persistent.dns.OnlyPassing}); key != a.countedFor {
		a.countedFor, a.counted = key, key.set.Count(view, key.onlyPassing)
	}
	return a.counted
}
