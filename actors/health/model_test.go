package health

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

var modelSeeds = flag.Int("model-seeds", 20, "the number of histories that TestDiscoveryModel generates")

const (
	modelSteps = 60
	// outageSteps follow the first modelSteps, and include the events of outageEvent.
	outageSteps = 60
	firstSeed   = 34 // its history restores a service token while the agent token is revoked
)

// level is a health status. Higher is worse.
type level int

const (
	good level = iota
	degraded
	dead
)

func (l level) String() string {
	return []string{wire.HealthPassing, wire.HealthWarning, wire.HealthCritical}[l]
}

// modelNode is an agent, with the faults that affect all of its instances.
type modelNode struct {
	name                   string // also its zone
	down, blocked, revoked bool   // blocked: no RPC; revoked: the agent token
	isolated               bool   // it runs, but reaches no other agent
	instances              []*modelInstance
}

// modelInstance is an instance of the service "web" with one check.
type modelInstance struct {
	node                            *modelNode
	id                              string
	port                            int
	inFile, ttl                     bool
	passAfter, warnAfter, failAfter int

	status, last     level // of the check, and of its last probe
	streak           int   // consecutive probes that all failed, or all did not
	revoked, skipped bool
	atAgent          modelEntry
	inCatalog        *modelEntry // nil: absent
	byOwner, written level       // the last status written with the instance's token, and with any token
}

type modelEntry struct {
	tag         string
	weight      int
	maintenance bool
}

// probed applies the thresholds. A failed probe never improves the status.
func (i *modelInstance) probed(r level) {
	if (r == dead) != (i.last == dead) {
		i.streak = 0
	}
	i.last, i.streak = r, i.streak+1
	switch {
	case i.ttl, r != dead && i.streak >= i.passAfter, r == dead && i.streak >= i.failAfter:
		i.status = r
	case r == dead && i.streak >= i.warnAfter:
		i.status = max(i.status, degraded)
	}
}

// started applies the first probe after a start, which counts immediately.
func (i *modelInstance) started() { i.status, i.streak = i.last, modelSteps }

// sync applies the writes that the working tokens allow.
func (i *modelInstance) sync(outage bool) {
	online := !outage && !i.node.down && !i.node.blocked && !i.node.isolated
	owner, agent := online && !i.revoked, online && !i.node.revoked
	switch {
	case i.skipped && agent:
		i.inCatalog = nil
	case i.skipped:
	case owner:
		entry := i.atAgent
		entry.maintenance = entry.maintenance || !agent && i.inCatalog != nil && i.inCatalog.maintenance // the model deregisters only with the agent token
		i.inCatalog, i.byOwner, i.written = &entry, i.status, i.status
	case i.inCatalog == nil:
	case agent:
		i.written, i.inCatalog.maintenance = max(i.byOwner, i.status), i.atAgent.maintenance
	}
}

// health is what clients must see: never better than what the agent knows, whatever is wrong with the agent.
func (i *modelInstance) health() level {
	if i.node.down || i.node.isolated || i.skipped || i.inCatalog == nil || i.inCatalog.maintenance || i.atAgent.maintenance {
		return dead
	}
	return max(i.status, i.written)
}

// wantRecords returns "port/weight" for the instances that are at most as bad as worst, and have the tag if one is given.
func wantRecords(instances []*modelInstance, worst level, tag string) (all []string) {
	for _, i := range instances {
		if h := i.health(); h <= worst && (tag == "" || tag == i.inCatalog.tag) {
			all = append(all, fmt.Sprint(i.port, "/", map[level]int{good: i.inCatalog.weight, degraded: 1}[h]))
		}
	}
	return all
}

// wantNearby keeps traffic in the first node's zone while at least 1/1.4 of its instances are available.
func wantNearby(near, all []*modelInstance) []string {
	registered := len(slices.DeleteFunc(slices.Clone(near), func(i *modelInstance) bool { return i.inCatalog == nil }))
	if records := wantRecords(near, degraded, ""); len(records) > 0 && 14*len(records) >= 10*registered {
		return records
	}
	return wantRecords(all, degraded, "")
}

// TestDiscoveryModel compares DNS and ?passing with the model after each event of generated histories. In between, every catalog
// write must keep each instance between its health before and after the event, so even a brief gap or revival fails the test. A
// client agent's DNS is sampled every second, also while it has no leader; see dnsObserver.
func TestDiscoveryModel(t *testing.T) {
	tier.Long(t)
	for n := range *modelSeeds {
		seed := firstSeed + n
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				random := rand.New(rand.NewPCG(uint64(seed), 0))
				w := newWorld(t, random)
				i := w.instances[0]
				for len(w.history) < modelSteps+outageSteps {
					if random.IntN(3) == 0 { // faults combine more often if events stay with one instance
						i = w.instances[random.IntN(len(w.instances))]
					}
					if len(w.history) >= modelSteps && random.IntN(3) == 0 {
						w.step(func() string { return w.outageEvent(random, i.node) })
					}
					w.step(func() string { return w.randomEvent(random, i) })
					for !i.node.down && !i.skipped && (i.status != i.last || i.status == dead) && random.IntN(3) > 0 { // explore the thresholds
						w.step(func() string { return w.probeEvent(random, i) })
					}
				}
			})
		})
	}
}

func (w *world) randomEvent(random *rand.Rand, i *modelInstance) string {
	switch n := random.IntN(16); {
	case n == 0:
		w.replaceLeader()
		return "server outage and new leader"
	case i.node.down || n < 4:
		return i.node.name + ": " + w.restartEvent(random, i)
	case n < 8:
		fault := []*bool{&i.revoked, &i.revoked, &i.node.revoked, &i.node.blocked}[n-4]
		w.locked(func() { *fault = !*fault && random.IntN(3) > 0 })
		return fmt.Sprintf("%s: token revoked %v, agent token revoked %v, RPC blocked %v", i.id, i.revoked, i.node.revoked, i.node.blocked)
	case i.skipped || n == 8 && i.inFile:
		i.atAgent.weight = 2 + random.IntN(9)
		w.reload(i)
		return i.id + ": reload with a valid file"
	case n == 9 || n == 10 && i.atAgent.maintenance:
		if i.atAgent.maintenance = !i.atAgent.maintenance; i.atAgent.maintenance {
			w.request(i, &messages.RegisterCheck{Token: i.id, CheckDefinition: messages.CheckDefinition{Check: wire.MaintenanceCheck(i.id, "")}})
		} else {
			w.request(i, &messages.DeregisterCheck{ID: wire.MaintenanceID(i.id)})
		}
		return fmt.Sprint(i.id, ": maintenance ", i.atAgent.maintenance)
	case n == 11:
		w.swapTag(i)
		return i.id + ": tag " + i.atAgent.tag
	default:
		return w.probeEvent(random, i)
	}
}

func (w *world) probeEvent(random *rand.Rand, i *modelInstance) string {
	i.probed([]level{good, good, degraded, dead, dead}[random.IntN(5)])
	w.deliverResult(i)
	return fmt.Sprint(i.id, ": probe ", i.last)
}

// restartEvent stops an agent. Unless it stays down, it returns before gossip notices.
func (w *world) restartEvent(random *rand.Rand, i *modelInstance) (event string) {
	w.stopAgent(i.node)
	switch n := random.IntN(5); {
	case n == 0 && !i.node.down:
		w.locked(func() { i.node.down = true })
		w.gossip(i.node, func(m *messages.Member) { m.Status = messages.MemberFailed })
		return "crash"
	case n == 1:
		i.node.instances[0].skipped, event = true, " with a skipped file"
	case n == 2:
		event = " with damaged files in " + w.damage(i.node, []string{"services", "checks", "updates"}[random.IntN(3)])
	}
	if !i.ttl && random.IntN(2) == 0 {
		i.last, event = dead, event+" without "+i.id
	}
	w.startAgent(i.node)
	if random.IntN(4) == 0 {
		w.startLeader()
		event += " and a new leader"
	}
	return "restart" + event
}
