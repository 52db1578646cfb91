package traffic

import (
	"cmp"
	"hash/fnv"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

// Instance is a service instance. The value is reused across plans, by address, so that its state survives configuration changes.
type Instance struct {
	Address string // host:port

	active       atomic.Int64             // open connections or in-flight requests
	errors       atomic.Int64             // consecutive
	ejectedUntil atomic.Int64             // in Unix nanoseconds
	ejections    atomic.Int64             // the last ejection's multiple of BaseEjectionTime
	estimate     atomic.Pointer[estimate] // nil until latency is observed
}

// Begin counts a connection or request. Call the result when it finishes.
func (i *Instance) Begin() (end func()) {
	i.active.Add(1)
	return func() { i.active.Add(-1) }
}

// Pool holds a target's healthy instances.
type Pool struct {
	all       []weighted // by priority, and then heaviest first
	unhealthy int        // the number of instances that are not in all
	ejected   int        // the maximum, in percent
	checks    proxy.PassiveHealthCheck

	prioritized bool                // closer instances are preferred
	registered  [wire.Distances]int // the number of instances of each priority, healthy or not
}

type weighted struct {
	*Instance
	weight   int
	priority wire.Distance
}

// newPool returns a target's healthy instances. known looks up an instance by address.
func newPool(nodes wire.CheckServiceNodes, datacenter string, onlyPassing bool, checks proxy.PassiveHealthCheck, known func(address string) *Instance) *Pool {
	return newTargetPool(&proxy.Target{Instances: &proxy.Instances{Nodes: nodes}}, datacenter, onlyPassing, checks, known)
}

// newGatewayPool returns the healthy mesh gateways, or all of them if none is healthy. A gateway keeps forwarding while its agent is
// down, and the health update that reports a recovery may have to pass through it.
func newGatewayPool(nodes wire.CheckServiceNodes, datacenter string, checks proxy.PassiveHealthCheck, known func(address string) *Instance) *Pool {
	p := newPool(nodes, datacenter, false, checks, known)
	if p.Empty() {
		p.unhealthy = 0
		for i := range nodes {
			p.all = append(p.all, weighted{Instance: known(proxy.HostPort(proxy.AddressOf(&nodes[i], datacenter))), weight: 1})
		}
	}
	return p
}

// newTargetPool is newPool for a target that may prefer the closest instances.
func newTargetPool(t *proxy.Target, datacenter string, onlyPassing bool, checks proxy.PassiveHealthCheck, known func(address string) *Instance) *Pool {
	p, nodes := &Pool{checks: checks, ejected: defaultPercent, prioritized: t.Prioritized()}, nodesOf(t.Instances)
	if checks.MaxEjectionPercent != nil {
		p.ejected = int(*checks.MaxEjectionPercent)
	}
	for i := range nodes {
		priority := t.Priority(&nodes[i])
		p.registered[priority]++
		if healthy, weight := proxy.HealthOf(&nodes[i], onlyPassing); healthy {
			host, port := proxy.AddressOf(&nodes[i], datacenter)
			p.all = append(p.all, weighted{known(proxy.HostPort(host, port)), weight, priority})
		}
	}
	p.unhealthy = len(nodes) - len(p.all)
	slices.SortFunc(p.all, func(a, b weighted) int {
		return cmp.Or(cmp.Compare(a.priority, b.priority), cmp.Compare(b.weight, a.weight), cmp.Compare(a.Address, b.Address))
	})
	return p
}

// Empty reports whether there is no healthy instance.
func (p *Pool) Empty() bool { return len(p.all) == 0 }

// Addresses returns the healthy instances' addresses.
func (p *Pool) Addresses() (all []string) {
	for _, w := range p.all {
		all = append(all, w.Address)
	}
	return all
}

// Available reports whether some instance is healthy and not ejected.
func (p *Pool) Available(now time.Time) bool {
	return slices.ContainsFunc(p.all, func(w weighted) bool { return w.ejectedUntil.Load() <= now.UnixNano() })
}

// Choice holds the inputs of a load balancing decision.
type Choice struct {
	Balancer *api.LoadBalancer
	Hash     uint64          // the request's hash, for ring_hash and maglev; 0: none
	Random   func(n int) int // returns a number from 0 to n-1
	Now      time.Time
	Exclude  []*Instance // instances already tried
	Turn     uint64      // the round-robin position
}

// Pick returns an instance, or nil if there is none.
func (p *Pool) Pick(c Choice) *Instance {
	able := p.candidates(c)
	if len(able) == 0 {
		return nil
	}
	if p.prioritized {
		able = p.closest(able, c)
	}
	policy := ""
	if c.Balancer != nil {
		policy = c.Balancer.Policy
	}
	switch policy {
	case "ring_hash", "maglev":
		if c.Hash != 0 {
			return byHash(able, c.Hash)
		}
	case "least_request":
		first := byWeight(able, c.Random)
		tries := uint32(2)
		if config := c.Balancer.LeastRequestConfig; config != nil {
			tries = max(config.ChoiceCount, 2)
		}
		for range tries - 1 {
			if other := byWeight(able, c.Random); other.active.Load() < first.active.Load() {
				first = other
			}
		}
		return first
	case wire.PeakEWMA:
		return byLatency(able, c.Random, c.Now)
	case "random":
	default: // round robin
		if len(c.Exclude) == 0 { // otherwise a failing instance's turns could all go to the same neighbor
			return inTurn(able, c.Turn)
		}
	}
	return byWeight(able, c.Random)
}

// candidates returns the instances that are neither excluded nor ejected. If there are none, it includes the ejected ones.
func (p *Pool) candidates(c Choice) []weighted {
	now := c.Now.UnixNano()
	if len(c.Exclude) == 0 && !slices.ContainsFunc(p.all, func(w weighted) bool { return w.ejectedUntil.Load() > now }) {
		return p.all
	}
	untried := slices.DeleteFunc(slices.Clone(p.all), func(w weighted) bool { return slices.Contains(c.Exclude, w.Instance) })
	in := slices.DeleteFunc(slices.Clone(untried), func(w weighted) bool { return w.ejectedUntil.Load() > now })
	if len(in) == 0 {
		return untried
	}
	return in
}

func byWeight(all []weighted, random func(n int) int) *Instance { return at(all, random(total(all))) }

// inTurn is weighted round robin without runs. The heaviest instance's turns are spread evenly over a cycle, as in Bresenham's line
// algorithm, and the others divide the remaining turns in the same way. Its only state is the turn, which outlives a plan.
func inTurn(all []weighted, turn uint64) *Instance {
	if !slices.ContainsFunc(all, func(w weighted) bool { return w.weight != all[0].weight }) {
		return all[turn%uint64(len(all))].Instance
	}
	cycle := uint64(total(all))
	turn %= cycle
	for _, w := range all[:len(all)-1] {
		weight := uint64(w.weight)
		taken, credit := turn*weight/cycle, turn*weight%cycle
		if credit+weight >= cycle {
			return w.Instance
		}
		turn, cycle = turn-taken, cycle-weight
	}
	return all[len(all)-1].Instance
}

func total(all []weighted) (sum int) {
	for _, w := range all {
		sum += w.weight
	}
	return sum
}

func at(all []weighted, left int) *Instance {
	for _, w := range all {
		if left -= w.weight; left < 0 {
			return w.Instance
		}
	}
	return all[0].Instance
}

// byHash picks an instance by rendezvous hashing. When an instance is added or removed, only its own requests move.
func byHash(all []weighted, hash uint64) *Instance {
	var best *Instance
	most := math.Inf(-1)
	for _, w := range all {
		f := fnv.New64a()
		_, _ = f.Write([]byte(w.Address))
		mixed := mix(f.Sum64() ^ hash)
		share := float64(mixed>>11+1) / (1 << 53) // above 0, and at most 1
		if score := -float64(w.weight) / math.Log(share); share < 1 && score > most || best == nil {
			best, most = w.Instance, score
		}
	}
	return best
}

// mix spreads the bits of a number (the finalizer of splitmix64).
func mix(x uint64) uint64 {
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}
