package envoy

import (
	"slices"

	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/envoytype"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

// keepUnknown lets Envoy keep the resources that the snapshot lacks the data for, and no others.
func (c *draft) keepUnknown() {
	for _, u := range c.Upstreams {
		if u.Settings.DestinationType != preparedQuery {
			continue
		}
		name, found := queryName(c.Snapshot, u), u.Targets[""].Instances
		if found == nil {
			c.markPlaceholder(Cluster, name) // it lists the instances' identities
			c.amend(Endpoint, name, func(r *Resource) { r.unanswered = u.Unanswered })
		} else { // after a restart, the agent learns only the versions from Envoy
			c.amend(Endpoint, name, func(r *Resource) { r.Version += originSeparator + found.Origin() })
		}
	}
	for _, u := range c.Pending {
		c.resources.Pending = append(c.resources.Pending, c.listenersOf(u)...)
	}
	if c.Service.Kind == wire.ServiceKindTerminatingGateway {
		c.resources.Partial = false // a cluster must not outlive the filter chain that guards it
	}
}

// markPlaceholder sets Resource.Placeholder, if the resource exists.
func (c *draft) markPlaceholder(kind Kind, name string) {
	c.amend(kind, name, func(r *Resource) { r.Placeholder = true })
}

// amend replaces a resource with a changed copy, if it exists.
func (c *draft) amend(kind Kind, name string, change func(*Resource)) {
	if shared := c.resources.Of[kind][name]; shared != nil {
		own := *shared
		change(&own)
		c.resources.Of[kind][name] = &own
	}
}

// listenersOf returns the names of the listeners that cannot be built without an upstream.
func (c *draft) listenersOf(u *proxy.Upstream) (names []string) {
	if c.Service.Kind == wire.ServiceKindConnectProxy {
		name, _ := upstreamAddress(u)
		if custom := new(listenerv3.Listener); envoytype.Read(c.settingsOf(u).Listener, custom) == nil {
			return []string{name, custom.GetName()}
		}
		return []string{name}
	}
	settings, _ := proxy.GatewayOf(c.Service.Proxy.Config) // draft.gateway reports the error
	for _, port := range c.gatewayPortsTo(u.ID) {
		for _, host := range c.BoundHosts(settings) {
			names = append(names, listenerName(u.ID, host, port))
		}
	}
	return names
}

// gatewayPortsTo returns the ports at which an ingress or API gateway forwards connections to a service.
func (c *draft) gatewayPortsTo(service string) (ports []int) {
	switch {
	case c.Ingress != nil:
		for _, s := range c.Ingress.Services {
			if l := &c.Ingress.Entry.Listeners[s.Listener]; s.Name == service && !proxy.IsHTTP(l.Protocol) {
				ports = append(ports, l.Port)
			}
		}
	case c.API != nil:
		for _, l := range c.API.Listeners {
			for _, route := range l.TCPRoutes {
				if slices.ContainsFunc(route.Services, func(s api.TCPService) bool { return s.Name == service }) {
					ports = append(ports, l.Port)
				}
			}
		}
	}
	return ports
}
