package traffic

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// Upstream is an upstream service, compiled for routing.
type Upstream struct {
	ID       string
	Settings *wire.Upstream
	Protocol string // "tcp" is proxied at L4
	// Addresses lists the addresses at which a transparent proxy's service reaches it.
	Addresses []string
	Callee    Callee // for traffic that fails before it has a target

	chain   *chain
	targets map[string]*Target
	// Header changes for all requests and responses, applied after the chain's.
	requestHeaders, responseHeaders *api.HTTPHeaderModifiers
}

// Target is a set of instances, and the identities that they must present.
type Target struct {
	Key           string // targets with the same key share their connections
	Service, Peer string
	Callee        Callee
	Registered    int  // the number of instances, healthy or not
	Native        bool // some are Connect-native
	HTTP2         bool // requests share a connection
	Pool          *Pool
	SNI           string
	PortALPN      []string // selects a named port; nil for the default port
	// Identities lists the acceptable SPIFFE IDs.
	Identities     []string
	ConnectTimeout time.Duration
	MaxAge         time.Duration // see proxy.Target.ConnectionAge

	Breaker  *CircuitBreaker
	External *ExternalOptions // nil if connections use mesh TLS

	turn       *atomic.Uint64 // shared across plans
	lastResort bool           // see proxy.Target
	generation string         // likewise
}

func newTurn() *atomic.Uint64 { return new(atomic.Uint64) }

// Turn returns the next round-robin position, for Choice.Turn.
func (t *Target) Turn() uint64 { return t.turn.Add(1) - 1 }

// DefaultConnectTimeout applies if the chain sets none.
const DefaultConnectTimeout = 5 * time.Second

// newUpstream compiles an upstream. last is its previous version, or nil. known looks up an instance.
func newUpstream(snap *proxy.Snapshot, u *proxy.Upstream, last *Upstream, maxAge time.Duration, known func(instanceKey) *Instance) *Upstream {
	own, _ := proxy.ToUpstreamOf(u.Settings.Config)
	up := &Upstream{ID: u.ID, Settings: u.Settings, Protocol: cmp.Or(own.Protocol, protocolOf(u), "tcp"), targets: map[string]*Target{}}
	up.Callee = upstreamCallee(snap, u.Settings)
	if u.Chain != nil {
		up.chain = newChain(u.Chain.DiscoveryChain)
	}
	for id, t := range u.Targets {
		inTarget := func(address string) *Instance { return known(instanceKey{u.ID, id, address}) }
		target, before := newTarget(snap, u, id, own, inTarget), &Target{turn: newTurn()}
		if last != nil && last.targets[id] != nil {
			before = last.targets[id]
		}
		target.identify(snap, u, id, nodesOf(t.Instances))
		target.Callee = targetCallee(snap, u, id, target, before.Callee)
		target.PortALPN, target.MaxAge = u.PortALPN(id), t.ConnectionAge(maxAge)
		target.Key = fmt.Sprint(target.SNI, target.ConnectTimeout, target.Identities, target.PortALPN, target.MaxAge, target.generation)
		target.turn, target.Breaker, target.HTTP2 = before.turn, newCircuitBreaker(own.Limits, up.Protocol, before.Breaker), proxy.UsesHTTP2(up.Protocol)
		up.targets[id] = target
	}
	return up
}

// protocolOf returns the protocol of an upstream's service, or "".
func protocolOf(u *proxy.Upstream) string {
	switch t := u.Targets[""]; {
	case u.Destination != nil:
		return u.Destination.Protocol
	case u.Chain != nil:
		return u.Chain.Protocol
	case t != nil && t.Peer != nil:
		return t.Offer().Protocol
	}
	return ""
}

func nodesOf(found *proxy.Instances) wire.CheckServiceNodes {
	if found == nil {
		return nil
	}
	return found.Nodes
}

func newTarget(snap *proxy.Snapshot, u *proxy.Upstream, id string, own proxy.ToUpstream, known func(string) *Instance) *Target {
	t, timeout := u.Targets[id], time.Duration(own.ConnectTimeoutMs)*time.Millisecond
	nodes, onlyPassing := nodesOf(t.Instances), false
	target := &Target{Service: u.Settings.DestinationName, Registered: len(nodes), lastResort: t.LastResort}
	if u.Chain != nil {
		to := u.Chain.Targets[id]
		target.Service, timeout, onlyPassing = to.Service, to.ConnectTimeout, to.Subset.OnlyPassing
	}
	target.generation = t.WithoutRenewals().Generation(onlyPassing)
	target.Native = slices.ContainsFunc(nodes, func(n wire.CheckServiceNode) bool { return n.Service.Connect.Native })
	if t.Peer != nil {
		target.Peer = t.Peer.Name
	}
	target.ConnectTimeout, target.Pool = cmp.Or(timeout, DefaultConnectTimeout), newTargetPool(t, snap.Datacenter, onlyPassing, own.PassiveHealthCheck, known)
	if t.Gateways != nil && !target.Pool.Empty() { // the gateways route by SNI, but the instances' health decides
		target.Pool = newGatewayPool(t.Gateways.Nodes, snap.Datacenter, own.PassiveHealthCheck, known)
	}
	if t.Peer != nil {
		target.Pool.ejected = 100 // as for Envoy: the health of a gateway says little about the instances behind it
	}
	return target
}

// identify sets a target's SNI and acceptable identities.
func (t *Target) identify(snap *proxy.Snapshot, u *proxy.Upstream, id string, nodes wire.CheckServiceNodes) {
	switch {
	case u.Targets[id].Peer != nil:
		offer := u.Targets[id].Offer()
		t.SNI, t.Identities = offer.SNI, offer.Identities
		return
	case u.Chain != nil:
		to := u.Chain.Targets[id]
		t.SNI, t.Identities = to.SNI, []string{identityOf(snap.Roots.TrustDomain, cmp.Or(to.Datacenter, snap.Datacenter), to.Service)}
	case u.Destination != nil: // each address has its own SNI; see addDestination
		t.Identities = []string{identityOf(snap.Roots.TrustDomain, snap.Datacenter, t.Service)}
	default: // a prepared query: any service that it returns
		t.SNI = identity.QuerySNI(t.Service, cmp.Or(u.Settings.Datacenter, snap.Datacenter), snap.Roots.TrustDomain)
		for i := range nodes {
			t.Identities = append(t.Identities, identityOf(snap.Roots.TrustDomain, cmp.Or(nodes[i].Node.Datacenter, snap.Datacenter), serviceOf(nodes[i].Service)))
		}
		slices.Sort(t.Identities)
		t.Identities = slices.Compact(t.Identities)
	}
	t.Identities = snap.Roots.InAllDomains(t.Identities...)
}

// identityOf returns the SPIFFE ID of a service.
func identityOf(trustDomain, datacenter, service string) string {
	return identity.Local(service).ID(trustDomain, datacenter).String()
}

// serviceOf returns the service that an instance represents.
func serviceOf(s *wire.NodeService) string { return cmp.Or(s.Proxy.DestinationServiceName, s.Service) }

// Targets returns all targets, sorted by their IDs.
func (u *Upstream) Targets() (all []*Target) {
	for _, id := range slices.Sorted(maps.Keys(u.targets)) {
		all = append(all, u.targets[id])
	}
	return all
}

// Route returns a request's route. ok is false if it reaches no target, for example because no route matches.
func (u *Upstream) Route(r *Request, random func(n int) int) (route Route, ok bool) {
	if u.chain == nil {
		return Route{}, true
	}
	route, ok = u.chain.resolve(r, random)
	route.addChanges(u.requestHeaders, u.responseHeaders)
	return route, ok
}

// Target picks the route's failover target: the first with a healthy, non-ejected instance, or else the first with any healthy instance.
// Last resorts come after the other targets.
func (u *Upstream) Target(rt Route, now time.Time) *Target {
	first := u.targets[rt.Target]
	if len(rt.Failover) == 0 || first != nil && !first.lastResort && first.Pool.Available(now) {
		return first
	}
	var all, lastResorts []*Target
	for _, id := range append([]string{rt.Target}, rt.Failover...) {
		if t := u.targets[id]; t != nil && t.lastResort {
			lastResorts = append(lastResorts, t)
		} else {
			all = append(all, t)
		}
	}
	all = append(all, lastResorts...)
	for _, usable := range []func(*Target) bool{func(t *Target) bool { return t.Pool.Available(now) }, func(t *Target) bool { return !t.Pool.Empty() }} {
		if i := slices.IndexFunc(all, func(t *Target) bool { return t != nil && usable(t) }); i >= 0 {
			return all[i]
		}
	}
	return first
}
