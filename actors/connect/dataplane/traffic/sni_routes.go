package traffic

import (
	"cmp"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// SNIRoutes maps lower-case server names to where a mesh gateway forwards them without terminating TLS. A name may begin with "*.".
type SNIRoutes map[string]*SNIRoute

// SNIRoute is the destination for some server names.
type SNIRoute struct {
	Route  Route
	Target *Target

	Export *Upstream // replaces the other fields if the route leads to an exported service
}

// For returns the route for a server name, or nil. The longest wildcard wins.
func (all SNIRoutes) For(name string) *SNIRoute {
	name = identity.Fold(name)
	found := all[name]
	for more := true; found == nil && more; {
		if _, name, more = strings.Cut(name, "."); more {
			found = all["*."+name]
		}
	}
	return found
}

// meshListenerName is the name of a mesh gateway's listener.
const meshListenerName = "mesh"

// addMeshGateway adds a mesh gateway's listener.
func (p *Plan) addMeshGateway(settings proxy.Gateway) {
	gl := &GatewayListener{SNIRoutes: SNIRoutes{}}
	for _, b := range p.Bindings(settings) {
		gl.Addresses = append(gl.Addresses, proxy.HostPort(b.Address, b.Port))
	}
	for _, s := range p.Mesher.Services {
		for _, pool := range p.Pools(s.Name, &s.Backend) {
			gl.SNIRoutes[identity.Fold(pool.SNI)] = p.newSNIRoute(proxy.SNIRoute{Pool: pool}, s.Resolver, settings)
		}
	}
	for _, to := range p.SNIRoutes() {
		route := p.newSNIRoute(to, nil, settings)
		for _, name := range append([]string{to.SNI}, to.Names...) {
			gl.SNIRoutes[identity.Fold(name)] = route
		}
	}
	taken := proxy.TakenNames{}
	for _, e := range p.Mesher.Exports {
		p.addExport(gl, e, taken)
	}
	p.Listeners[meshListenerName] = gl
}

// Export is an HTTP service that cluster peers reach through a mesh gateway.
type Export struct {
	To    *Upstream
	peers []*proxy.Peer
}

// Admits reports whether a SPIFFE ID belongs to a peer that the service is exported to.
func (e *Export) Admits(id *url.URL) bool {
	return id != nil && slices.ContainsFunc(e.peers, func(p *proxy.Peer) bool { return identity.Equal(p.TrustDomain, id.Host) })
}

// addExport adds a filter chain for an exported HTTP service, or an SNI route for an exported TCP service.
func (p *Plan) addExport(gl *GatewayListener, e *proxy.Export, taken proxy.TakenNames) {
	var names []string
	for _, name := range e.Names {
		if err := taken.Take(name); err != nil {
			p.Problems = append(p.Problems, err)
		} else {
			names = append(names, identity.Fold(name))
		}
	}
	if len(names) == 0 { // its filter chain would match every name
		return
	}
	u := p.Upstream(e.Upstream)
	if proxy.IsHTTP(u.Chain.Protocol) {
		gl.chains = append(gl.chains, &FilterChain{
			names: names, TLS: &ServerTLS{Leaf: p.Mesher.Leaf, FromMesh: true, Protocols: proxy.ALPN[u.Chain.Protocol]}, Export: &Export{p.Upstreams[u.ID], e.Peers},
		})
		return
	}
	route := &SNIRoute{Export: p.Upstreams[u.ID]}
	for _, t := range route.Export.targets {
		t.External = &ExternalOptions{Link: &wire.GatewayService{}} // the gateway adds no TLS
	}
	for _, name := range names {
		gl.SNIRoutes[name] = route
	}
}

// newSNIRoute compiles an SNI route. resolver may be nil.
func (p *Plan) newSNIRoute(to proxy.SNIRoute, resolver *api.ServiceResolverConfigEntry, settings proxy.Gateway) *SNIRoute {
	route := &SNIRoute{Target: &Target{
		SNI: to.SNI, Pool: p.poolOf(to), ConnectTimeout: time.Duration(settings.ConnectTimeoutMs) * time.Millisecond,
		External: &ExternalOptions{Link: &wire.GatewayService{}}, // the gateway adds no TLS
	}}
	if to.Remote && settings.KeepAlive {
		route.Target.External.KeepAlive = &settings
	}
	if resolver != nil {
		route.Route.Balancer = resolverBalancer(resolver)
		route.Target.ConnectTimeout = cmp.Or(resolver.ConnectTimeout, route.Target.ConnectTimeout)
	}
	p.carryOver(route.Target)
	return route
}

// poolOf returns an SNI route's remote gateways, healthy instances or hosts.
func (p *Plan) poolOf(to proxy.SNIRoute) *Pool {
	switch {
	case to.Instances != nil && to.Remote:
		return newGatewayPool(to.Instances.Nodes, p.Datacenter, proxy.PassiveHealthCheck{}, p.known)
	case to.Instances != nil:
		return newPool(to.Instances.Nodes, p.Datacenter, to.OnlyPassing, proxy.PassiveHealthCheck{}, p.known)
	}
	pool := &Pool{ejected: defaultPercent}
	for _, h := range to.Hosts {
		pool.all = append(pool.all, weighted{Instance: p.known(proxy.HostPort(h.Address, h.Port)), weight: 1})
	}
	return pool
}
