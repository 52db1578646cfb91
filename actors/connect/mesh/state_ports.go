package mesh

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/discoverychain"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// The whole discovery chain applies to a service's default port, whether or not an upstream names it. Connections to any other
// named port go directly to the service's sidecars that have that port.

// toNamedPort narrows an upstream to the port in its settings. It returns nil while the CA roots or the default port are unknown.
func (res *watchResults) toNamedPort(snap *proxy.Snapshot, u *proxy.Upstream) *proxy.Upstream {
	if snap.Roots == nil {
		return nil
	}
	service, name := u.Settings.DestinationName, u.Settings.DestinationPort
	own := need[proxy.Instances](res, instancesOf{service: service, datacenter: cmp.Or(u.Settings.Datacenter, snap.Datacenter)})
	isDefault, known := res.isDefaultPort(u, own)
	unknown := func(t *proxy.Target) bool { return t.Instances == nil }
	if !known && (own == nil || len(own.Nodes) == 0 && slices.ContainsFunc(slices.Collect(maps.Values(u.Targets)), unknown)) {
		snap.Pending = append(snap.Pending, &proxy.Upstream{ID: u.ID, Settings: u.Settings})
		return nil
	}
	type inputs struct {
		chain     *proxy.Chain
		settings  *wire.Upstream
		roots     *wire.IndexedCARoots
		isDefault bool
	}
	named := *u
	named.Port = &proxy.NamedPort{Name: name}
	named.Chain = cached(res, inputs{u.Chain, u.Settings, snap.Roots, isDefault}, func() *proxy.Chain { return portChain(snap, u, isDefault) })
	if found := portsOf(own)[name]; found != nil {
		named.Port.Numbers = found.numbers
	}
	named.Targets = res.targets(snap, named.Chain)
	needsName := !isDefault
	for _, id := range slices.Sorted(maps.Keys(named.Chain.Targets)) {
		if target := named.Targets[id]; named.SelectsPort(id) {
			needsName = needsName || hasOtherDefault(target.Instances, name)
			named.Port.Problem = cmp.Or(named.Port.Problem, keepSidecarsWithPort(target, service, name))
		}
	}
	if !needsName {
		return u
	}
	if !isDefault && own != nil && len(own.Nodes) == 0 && !u.Chain.Default {
		named.Port.Problem = fmt.Sprintf("%q has no sidecars, so connections fail; its routes, redirects and failover apply only to the default port, and no sidecar has %q as its default", service, name)
	}
	return &named
}

// isDefaultPort reports whether an upstream names its service's default port. Only registrations say so, and failover must outlast
// them: if none of the service's own sidecars has the port, the previous result stands, or else the chain's targets decide.
func (res *watchResults) isDefaultPort(u *proxy.Upstream, own *proxy.Instances) (isDefault, known bool) {
	type key struct{ upstream string }
	name := u.Settings.DestinationPort
	isDefault, known = res.previous[key{u.ID}].(bool)
	if found := portsOf(own)[name]; found != nil {
		isDefault, known = found.defaults > 0, true
	}
	if !known {
		for _, t := range u.Targets {
			if found := portsOf(t.Instances)[name]; found != nil && found.defaults > 0 {
				isDefault, known = true, true
			}
		}
	}
	if known {
		res.cache[key{u.ID}] = isDefault
	}
	return isDefault, known
}

// hasOtherDefault reports whether some sidecar has named ports, and this one is not its default.
func hasOtherDefault(all *proxy.Instances, name string) bool {
	return all != nil && slices.ContainsFunc(all.Nodes, func(n wire.CheckServiceNode) bool {
		p, _ := n.Service.Proxy.LocalServicePorts.Named(name)
		return len(n.Service.Proxy.LocalServicePorts) > 0 && !p.Default
	})
}

// keepSidecarsWithPort removes a target's sidecars that lack a named port. If that leaves none, it returns the reason.
func keepSidecarsWithPort(t *proxy.Target, service, name string) (problem string) {
	all := t.Instances
	switch found := portsOf(all)[name]; {
	case all == nil || len(all.Nodes) == 0:
	case found == nil:
		t.Instances = noInstances
		return fmt.Sprintf("no sidecar of %q has a port named %q, so connections fail; its named ports are %q", service, name, slices.Sorted(maps.Keys(portsOf(all))))
	case t.Gateways != nil && len(found.instances.Nodes) < len(all.Nodes): // the gateway might pick a sidecar that ignores the port
		t.Instances = noInstances
		return fmt.Sprintf("only %d of the %d sidecars of %q have a port named %q, so connections through mesh gateways fail; add it to all of them",
			len(found.instances.Nodes), len(all.Nodes), service, name)
	default:
		t.Instances = found.instances
	}
	return ""
}

// portChain returns a copy of an upstream's chain for its named port. Unless that is the default port, only the service's own
// resolver remains, without the settings that select other instances.
func portChain(snap *proxy.Snapshot, u *proxy.Upstream, isDefault bool) *proxy.Chain {
	chain := *u.Chain.DiscoveryChain
	chain.CustomizationHash = "port~" + u.Settings.DestinationPort // gives the port its own Envoy clusters; a new name closes connections
	if isDefault {
		return &proxy.Chain{DiscoveryChain: &chain, Problems: u.Chain.Problems, Refusals: u.Chain.Refusals}
	}
	chain.EnvoyExtensions = nil // a Lambda function has no ports
	node, to := ownResolver(u)
	to.ID, to.Datacenter = u.ID, cmp.Or(u.Settings.Datacenter, snap.Datacenter)
	to.ServiceSubset, to.Subset, to.TransparentProxy = "", api.ServiceResolverSubset{}, api.TransparentProxyConfig{}
	to.SNI = identity.Local(to.Service).SNI("", to.Datacenter, snap.Roots.TrustDomain)
	to.Name = to.SNI
	resolver := *node.Resolver
	resolver.Target, resolver.ConnectTimeout, resolver.Failover = to.ID, to.ConnectTimeout, nil
	node.Name, node.Resolver = to.ID, &resolver
	chain.Default = node.LoadBalancer == nil && resolver.RequestTimeout == 0 // otherwise Envoy needs a route
	chain.StartNode, chain.Nodes, chain.Targets = to.ID, map[string]*wire.DiscoveryNode{to.ID: &node}, map[string]*wire.DiscoveryTarget{to.ID: &to}
	return &proxy.Chain{DiscoveryChain: &chain}
}

// ownResolver returns a resolver and target of an upstream's own service, or the defaults if its chain leads only elsewhere.
func ownResolver(u *proxy.Upstream) (wire.DiscoveryNode, wire.DiscoveryTarget) {
	for _, name := range slices.Sorted(maps.Keys(u.Chain.Nodes)) {
		if node := u.Chain.Nodes[name]; node.Resolver != nil {
			if to := u.Chain.Targets[node.Resolver.Target]; to != nil && to.Peer == "" && to.Service == u.Settings.DestinationName {
				return *node, *to
			}
		}
	}
	own, _ := proxy.ToUpstreamOf(u.Settings.Config) // invalid settings are ignored
	return wire.DiscoveryNode{Type: "resolver", Resolver: &wire.DiscoveryResolver{Default: true}}, wire.DiscoveryTarget{
		Service: u.Settings.DestinationName, MeshGateway: api.MeshGatewayConfig{Mode: api.MeshGatewayMode(u.Settings.MeshGateway.Mode)},
		ConnectTimeout: cmp.Or(time.Duration(own.ConnectTimeoutMs)*time.Millisecond, discoverychain.DefaultConnectTimeout),
	}
}

// portInstances holds the sidecars that have one named port.
type portInstances struct {
	instances *proxy.Instances
	numbers   []int // sorted and distinct
	defaults  int   // how many of the sidecars have it as their default port
}

// portsOf groups a service's sidecars by the names of their ports. all may be nil.
func portsOf(all *proxy.Instances) map[string]*portInstances {
	if all == nil {
		return nil
	}
	type key struct{}
	return proxy.Derive(&all.Derived, key{}, func() map[string]*portInstances {
		ports := map[string]*portInstances{}
		for _, n := range all.Nodes {
			for _, p := range n.Service.Proxy.LocalServicePorts {
				if ports[p.Name] == nil {
					ports[p.Name] = &portInstances{instances: &proxy.Instances{}}
				}
				found := ports[p.Name]
				found.instances.Nodes, found.numbers = append(found.instances.Nodes, n), append(found.numbers, p.Port)
				if p.Default {
					found.defaults++
				}
			}
		}
		for _, found := range ports {
			slices.Sort(found.numbers)
			found.numbers = slices.Compact(found.numbers)
		}
		return ports
	})
}

// implicitPorts returns an implicit upstream for each of a service's named ports, except the default port. That includes ports with
// a listener: connections to their numbers would otherwise reach the default port.
func (res *watchResults) implicitPorts(snap *proxy.Snapshot, base *wire.Upstream, instances *proxy.Instances) (all []*proxy.Upstream) {
	for name, found := range portsOf(instances) {
		if found.defaults == len(found.instances.Nodes) || !wire.ValidMeshPortName(name) {
			continue
		}
		id := upstreamID(&wire.Upstream{DestinationName: base.DestinationName, DestinationPort: name})
		from, registered := base, snap.Service.Proxy.Upstreams
		if i := slices.IndexFunc(registered, func(u wire.Upstream) bool { return upstreamID(&u) == id }); i >= 0 {
			from = &registered[i]
		}
		if from != base && hasListener(from) {
			id += "&transparent" // the listener's upstream has the plain ID
		}
		type inputs struct {
			from *wire.Upstream
			port string
		}
		settings := cached(res, inputs{from, name}, func() *wire.Upstream {
			return &wire.Upstream{DestinationName: base.DestinationName, DestinationPort: name, Config: from.Config, MeshGateway: from.MeshGateway}
		})
		if u := res.upstream(snap, id, settings); u != nil && u.Port != nil {
			u.Implicit, u.Addressed = true, instances
			all = append(all, u)
		}
	}
	return all
}
