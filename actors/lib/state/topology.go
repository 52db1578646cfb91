package state

import (
	"slices"
	"strings"

	"github.com/hashicorp/consul/api"
	"github.com/hashicorp/go-memdb"

	"github.com/actor-consul/consul/actors/lib/mesh/apigateway"
	"github.com/actor-consul/consul/actors/lib/mesh/discoverychain"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// A service's topology is derived from proxy registrations, gateways and discovery chains. It is computed on each request,
// because requests are rare.

// WatchMesh watches everything that the connections between services depend on, and returns the index of the last change.
func (q *Queries) WatchMesh(ws memdb.WatchSet) uint64 {
	return max(q.maxIndexWatch(ws, tableServices, tableNodes, tableChecks, tableConfigEntries, tableVirtualIPs), 1)
}

// Protocol returns a service's or gateway's protocol. A gateway's is "http" if all of its listeners are HTTP-based.
func (q *Queries) Protocol(name string, kind wire.ServiceKind) string {
	var protocols []string
	switch e := q.findEntry(string(kind), name).(type) {
	case *api.IngressGatewayConfigEntry:
		for _, l := range e.Listeners {
			protocols = append(protocols, l.Protocol)
		}
	case *api.APIGatewayConfigEntry:
		for _, l := range e.Listeners {
			protocols = append(protocols, l.Protocol)
		}
	default:
		if kind == wire.ServiceKindTypical {
			return discoverychain.Entries(q.findEntry).Protocol(name)
		}
		return ""
	}
	if len(protocols) > 0 && !slices.ContainsFunc(protocols, func(p string) bool { return !discoverychain.IsHTTP(strings.ToLower(p)) }) {
		return "http"
	}
	return "tcp"
}

// UpstreamsOf returns the names of the services that the proxies of a service, or a gateway, have as upstreams.
func (q *Queries) UpstreamsOf(name string) (names []string) {
	for row := range scan[nodeService](q.tx, tableServices, byConnect, name) {
		for upstream := range localUpstreams(row.Service) {
			names = append(names, upstream)
		}
	}
	_, behind := q.GatewayServices(nil, name)
	for _, s := range behind {
		if s.GatewayKind == wire.ServiceKindIngressGateway {
			names = append(names, s.Service.Name)
		}
	}
	for gateway, service := range q.routedServices() {
		if gateway == name {
			names = append(names, service)
		}
	}
	return names
}

// DownstreamsOf returns the names of the services and gateways that have a service as an upstream, or another service whose discovery
// chain leads to it.
func (q *Queries) DownstreamsOf(name, datacenter string) (names []string) {
	leads := q.leadingTo(name, datacenter)
	for upstream := range q.proposed("", "", nil).chainsThrough(name) {
		for row := range scan[nodeService](q.tx, tableServices, byMention, upstream) {
			if row.Service.Kind == wire.ServiceKindConnectProxy && upstream != wire.WildcardName && leads[identity.KeyOf(upstream)] {
				names = append(names, row.Service.Proxy.DestinationServiceName)
			}
		}
	}
	_, behind := q.AllGatewayServices(nil)
	for _, s := range behind {
		if s.GatewayKind == wire.ServiceKindIngressGateway && leads[identity.KeyOf(s.Service.Name)] {
			names = append(names, s.Gateway.Name)
		}
	}
	for gateway, service := range q.routedServices() {
		if identity.Equal(service, name) {
			names = append(names, gateway)
		}
	}
	return names
}

// localUpstreams yields the registered upstreams of a proxy that are services of this cluster.
func localUpstreams(s *wire.NodeService) func(yield func(string) bool) {
	return func(yield func(string) bool) {
		for _, u := range s.Proxy.Upstreams {
			if u.DestinationType != "prepared_query" && u.DestinationPeer == "" && !u.CentrallyConfigured && !yield(u.DestinationName) {
				return
			}
		}
	}
}

// leadingTo returns the services whose discovery chains have a service as a target.
func (q *Queries) leadingTo(name, datacenter string) map[identity.Key]bool {
	leads := map[identity.Key]bool{}
	for source := range q.proposed("", "", nil).chainsThrough(name) {
		c, err := discoverychain.Compile(q.findEntry, discoverychain.Request{Service: source, Datacenter: datacenter})
		if err != nil {
			continue
		}
		for _, t := range c.Targets {
			if t.Peer == "" && identity.Equal(t.Service, name) {
				leads[identity.KeyOf(source)] = true
			}
		}
	}
	return leads
}

// routedServices yields each API gateway with the services of its bound routes. An unbound route carries no traffic.
func (q *Queries) routedServices() func(yield func(gateway, service string) bool) {
	return func(yield func(gateway, service string) bool) {
		for row := range scan[configEntry](q.tx, tableConfigEntries, byKind, wire.BoundAPIGateway) {
			for _, listener := range apigateway.BoundBy(row.ConfigEntry).Listeners {
				for _, route := range listener.Routes {
					for _, service := range apigateway.ServicesOf(q.findEntry(route.Kind, route.Name)) {
						if !yield(row.GetName(), service) {
							return
						}
					}
				}
			}
		}
	}
}
