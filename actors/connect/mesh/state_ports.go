package mesh

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/discoverychain"
	"github.com/actor-consul/consul/messages/lib/identity"
	"github.com/actor-consul/consul/messages/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

// As in Consul, routers, splitters and resolvers apply only to a service's default port. Connections to any other named port go
// directly to the instances whose sidecars have that port.

// toNamedPort narrows an upstream to the port in its settings. It returns nil while the CA roots are unknown.
func (res *watchResults) toNamedPort(snap *proxy.Snapshot, u *proxy.Upstream) *proxy.Upstream {
	if snap.Roots == nil {
		return nil
	}
	name := u.Settings.DestinationPort
	type inputs struct {
		chain    *proxy.Chain
		settings *wire.Upstream
		roots    *wire.IndexedCARoots
	}
	chain := cached(res, inputs{u.Chain, u.Settings, snap.Roots}, func() *proxy.Chain { return directChain(snap, u) })
	to := chain.Targets[chain.StartNode]
	target := res.target(snap, to)
	found := portsOf(target.Instances)[name]
	if found != nil && found.defaults == len(target.Instances.Nodes) {
		return u
	}
	port, total := &proxy.NamedPort{Name: name}, 0
	if target.Instances != nil {
		total = len(target.Instances.Nodes)
	}
	switch {
	case total == 0:
	case found == nil:
		port.Problem = fmt.Sprintf("no sidecar of %q has a port named %q, so connections fail; its named ports are %q",
			to.Service, name, slices.Sorted(maps.Keys(portsOf(target.Instances))))
		target.Instances = noInstances
	case target.Gateways != nil && len(found.instances.Nodes) < total: // the gateway might pick a sidecar that ignores the port
		port.Problem = fmt.Sprintf("only %d of the %d sidecars of %q have a port named %q, so connections through mesh gateways fail; add it to all of them",
			len(found.instances.Nodes), total, to.Service, name)
		target.Instances = noInstances
	default:
		port.Numbers, target.Instances = found.numbers, found.instances
	}
	return &proxy.Upstream{ID: u.ID, Settings: u.Settings, Chain: chain, Targets: map[string]*proxy.Target{to.ID: target}, Port: port}
}

// directChain returns a chain that leads directly to an upstream's service. Its only node and its only target have the same ID.
func directChain(snap *proxy.Snapshot, u *proxy.Upstream) *proxy.Chain {
	service, datacenter := u.Settings.DestinationName, cmp.Or(u.Settings.Datacenter, snap.Datacenter)
	sni := identity.Local(service).SNI("", datacenter, snap.Roots.TrustDomain)
	own, _ := proxy.ToUpstreamOf(u.Settings.Config) // invalid settings are ignored
	to := &wire.DiscoveryTarget{
		ID: u.ID, Service: service, Datacenter: datacenter, SNI: sni, Name: sni,
		MeshGateway: api.MeshGatewayConfig{Mode: api.MeshGatewayMode(u.Settings.MeshGateway.Mode)},
	}
	for _, id := range slices.Sorted(maps.Keys(u.Chain.Targets)) {
		if t := u.Chain.Targets[id]; t.Service == service && t.Datacenter == datacenter {
			to.MeshGateway, to.ConnectTimeout, to.PrioritizeByLocality = t.MeshGateway, t.ConnectTimeout, t.PrioritizeByLocality
		}
	}
	to.ConnectTimeout = cmp.Or(to.ConnectTimeout, time.Duration(own.ConnectTimeoutMs)*time.Millisecond, discoverychain.DefaultConnectTimeout)
	resolver := &wire.DiscoveryResolver{Default: true, ConnectTimeout: to.ConnectTimeout, Target: to.ID}
	return &proxy.Chain{DiscoveryChain: &wire.DiscoveryChain{
		ServiceName: service, Datacenter: datacenter, Protocol: u.Chain.Protocol, Default: true,
		CustomizationHash: "port~" + u.Settings.DestinationPort, // gives the port its own Envoy cluster
		AutoVirtualIPs:    u.Chain.AutoVirtualIPs, ManualVirtualIPs: u.Chain.ManualVirtualIPs,
		StartNode: to.ID, Nodes: map[string]*wire.DiscoveryNode{to.ID: {Type: "resolver", Name: to.ID, Resolver: resolver}},
		Targets: map[string]*wire.DiscoveryTarget{to.ID: to},
	}}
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

// implicitPorts returns an implicit upstream for each of a service's named ports, except the default port and those that
// are registered upstreams.
func (res *watchResults) implicitPorts(snap *proxy.Snapshot, base *wire.Upstream, instances *proxy.Instances) (all []*proxy.Upstream) {
	for name, found := range portsOf(instances) {
		type inputs struct {
			base *wire.Upstream
			port string
		}
		settings := cached(res, inputs{base, name}, func() *wire.Upstream {
			return &wire.Upstream{DestinationName: base.DestinationName, DestinationPort: name, Config: base.Config, MeshGateway: base.MeshGateway}
		})
		if found.defaults > 0 || !wire.ValidMeshPortName(name) || slices.ContainsFunc(snap.Upstreams, func(u *proxy.Upstream) bool { return u.ID == upstreamID(settings) }) {
			continue
		}
		if u := res.upstream(snap, upstreamID(settings), settings); u != nil {
			u.Implicit, u.Addressed = true, instances
			all = append(all, u)
		}
	}
	return all
}
