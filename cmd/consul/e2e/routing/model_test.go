package routing

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/hashicorp/consul/api"
)

// This file is the model. Its rules come from docs/guides/mesh and docs/guides/datacenters.md. Change it only if they change.

// The distances from a caller to an instance.
const (
	sameZone = iota
	sameRegion
	elsewhere
)

// An instance is one registered instance of a service.
type instance struct {
	id, address                  string
	service, datacenter, version string
	distance                     int
	status                       string // of its health check
	envoy                        bool   // its sidecar is Envoy
}

// A target is a set of instances that a discovery chain can lead to.
type target struct{ service, subset, datacenter string }

// A request holds the properties that routes can match.
type request struct{ path, group string }

// A pool is a group of instances that gets a share of the requests.
type pool []*instance

// These stand in for the instance of a request that fails, or that gets a response which says that it is denied.
var failure, denial = &instance{id: "failure"}, &instance{id: "denial"}

// chain holds the config entries that route one service. Resolvers are keyed by their service.
type chain struct {
	router    *api.ServiceRouterConfigEntry
	splitter  *api.ServiceSplitterConfigEntry
	resolvers map[string]*api.ServiceResolverConfigEntry
}

// model predicts where the requests to one upstream go.
type model struct {
	chain
	upstream  target
	instances []*instance

	http        bool // the protocol is http, http2 or grpc
	otherPort   bool // the caller selects a port other than the default
	meshGateway bool // other datacenters are reached through mesh gateways
	peered      bool // the upstream's datacenter is a cluster peer, whose mesh gateways apply the chain
	transparent bool // the caller's upstreams are the services that its intentions allow
	denied      bool // intentions deny the caller
	external    bool // the instances are behind terminating gateways

	unreachable string // a datacenter whose servers are down
	lost        string // a datacenter whose instances and gateways are also down
}

// predict returns the pools that share the requests.
func (m model) predict(r request) (pools []pool) {
	switch {
	case m.denied && m.transparent:
		return []pool{{failure, denial}}
	case m.denied && !m.http:
		return []pool{{failure}}
	}
	for _, first := range m.targets(r) {
		pools = append(pools, m.choose(m.candidates(first))...)
	}
	return pools
}

// choose sends all requests to the first target that has a healthy instance.
func (m model) choose(candidates []target) []pool {
	for _, t := range candidates {
		switch {
		case m.denied && (len(m.healthy(t)) > 0 || m.external):
			return []pool{{denial}}
		case len(m.healthy(t)) > 0:
			return m.byLocality(t)
		case m.external && t.datacenter != m.lost: // as in Consul, the caller sees only the terminating gateways' health
			return []pool{{failure}}
		}
	}
	return []pool{{failure}}
}

// targets applies the router, the splitter and the resolvers. They apply only to the default port.
func (m model) targets(r request) (all []target) {
	if m.otherPort {
		return []target{m.upstream}
	}
	for _, t := range m.split(m.route(r)) {
		all = append(all, m.resolve(t))
	}
	return all
}

// route applies the first matching route. All other requests continue to the splitter.
func (m model) route(r request) target {
	if m.router != nil {
		for _, route := range m.router.Routes {
			match := route.Match.HTTP
			if strings.HasPrefix(r.path, match.PathPrefix) && (match.Header == nil || match.Header[0].Exact == r.group) {
				return m.upstream.with(route.Destination.Service, route.Destination.ServiceSubset, "")
			}
		}
	}
	return m.upstream
}

// split returns the splits that have a weight. A route to a subset bypasses the splitter.
func (m model) split(t target) (splits []target) {
	if m.splitter == nil || t != m.upstream {
		return []target{t}
	}
	for _, s := range m.splitter.Splits {
		if s.Weight > 0 {
			splits = append(splits, t.with(s.Service, s.ServiceSubset, ""))
		}
	}
	return splits
}

// resolve applies redirects and the default subset.
func (m model) resolve(t target) target {
	r := m.resolver(t)
	if to := r.Redirect; to != nil {
		return m.resolve(t.with(to.Service, to.ServiceSubset, to.Datacenter))
	}
	return t.with("", cmp.Or(t.subset, r.DefaultSubset), "")
}

// candidates returns a target and its failover targets, in the order in which they are tried.
func (m model) candidates(t target) []target {
	all := []target{t}
	if m.otherPort {
		return all
	}
	failover := m.resolver(t).Failover["*"]
	for _, to := range failover.Targets {
		all = append(all, m.resolve(t.with(to.Service, to.ServiceSubset, to.Datacenter)))
	}
	if failover.Policy != nil {
		slices.SortStableFunc(all[1:], func(a, b target) int { return m.distance(a) - m.distance(b) })
	}
	// A target whose health is unknown keeps its last instances, but moves to the end.
	known := filter(all, func(t target) bool { return t.datacenter != m.unreachable })
	return append(known, filter(all, func(t target) bool { return t.datacenter == m.unreachable })...)
}

// distance returns the distance of a target's closest registered instance.
func (m model) distance(t target) int {
	closest := elsewhere
	for _, i := range m.registered(t) {
		closest = min(closest, i.distance)
	}
	return closest
}

// byLocality divides a target's healthy instances by distance. Each group keeps 1.4 times its healthy share, and the rest spills over.
func (m model) byLocality(t target) (pools []pool) {
	if m.resolver(t).PrioritizeByLocality == nil || m.external || m.throughMeshGateway(t.datacenter) {
		return []pool{m.healthy(t)}
	}
	for distance, rest := sameZone, 1.0; distance <= elsewhere && rest > 0; distance++ {
		there := func(i *instance) bool { return i.distance == distance }
		if healthy := filter(m.healthy(t), there); len(healthy) > 0 {
			pools = append(pools, healthy)
			rest -= 1.4 * float64(len(healthy)) / float64(len(filter(m.registered(t), there)))
		}
	}
	return pools
}

func (m model) registered(t target) pool {
	condition := m.resolver(t).Subsets[t.subset].Filter
	return filter(m.instances, func(i *instance) bool {
		return i.service == t.service && i.datacenter == t.datacenter && (condition == "" || condition == hasVersion(i.version))
	})
}

func (m model) healthy(t target) pool {
	onlyPassing := m.resolver(t).Subsets[t.subset].OnlyPassing
	return filter(m.registered(t), func(i *instance) bool {
		return i.datacenter != m.lost && (i.status == api.HealthPassing || i.status == api.HealthWarning && !onlyPassing)
	})
}

// spreads reports whether each instance of a pool must get requests.
func (m model) spreads(p pool) bool {
	switch {
	case p.has(failure) || p.has(denial):
		return false
	case m.http && !m.peered && m.throughMeshGateway(p[0].datacenter): // the gateway balances only connections
		return false
	case !m.http && m.hashes(p) && (m.external || m.peered): // the gateway hashes the address of the caller's proxy
		return false
	}
	return m.resolver(target{service: p[0].service}).Meta[costKey] == "" // balancing by latency does not spread a light load
}

// sticks reports whether requests with the same hash key must reach the same instance of a pool. Mesh gateways choose independently
// of each other.
func (m model) sticks(p pool) bool { return m.hashes(p) && !m.throughMeshGateway(p[0].datacenter) }

func (m model) hashes(p pool) bool {
	balancer := m.resolver(target{service: p[0].service}).LoadBalancer
	return balancer != nil && balancer.HashPolicies != nil
}

func (m model) throughMeshGateway(datacenter string) bool { return m.meshGateway && datacenter != dc1 }

func (m model) resolver(t target) *api.ServiceResolverConfigEntry {
	return cmp.Or(m.resolvers[t.service], &api.ServiceResolverConfigEntry{})
}

// with replaces the fields that an entry sets. A subset does not carry over to a different service.
func (t target) with(service, subset, datacenter string) target {
	if service != "" && service != t.service {
		t.service, t.subset = service, ""
	}
	return target{t.service, cmp.Or(subset, t.subset), cmp.Or(datacenter, t.datacenter)}
}

func (p pool) has(i *instance) bool { return slices.Contains(p, i) }

func hasVersion(version string) string { return fmt.Sprintf("%q in Service.Tags", version) }

func filter[T any](all []T, keep func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(all), func(item T) bool { return !keep(item) })
}
