package ui

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/apigateway"
	"github.com/actor-consul/consul/messages/wire"
)

// gatewaysView groups the gateways by purpose. Each group is sorted worst first.
type gatewaysView struct {
	In, Out, Between []*gateway
	Datacenters      []federated // reachable through mesh gateways
}

// gateway is a gateway and the services that it routes to.
type gateway struct {
	Health     *meshHealth
	Configured bool // it has a config entry
	Ways       []gatewayWay
	More       more
	Troubles   []string // the conditions of an API gateway and its routes that are not met
}

// gatewayWay is a gateway's route to one service.
type gatewayWay struct {
	Listener string   // such as ":443 http, TLS"
	Hosts    []string // the requested host names
	Route    *api.ResourceReference
	TLS      string // a terminating gateway's TLS settings for the service

	Service string
	Health  *meshHealth // nil: the service is *, or the user may not read it
	Link    *link       // the intention decision; nil: none
}

// federated is another datacenter with its mesh gateways.
type federated struct {
	*wire.FederationState
	Health *meshHealth
}

// gatewayList collects the gateways of a mesh.
type gatewayList struct {
	*meshMap
	all map[string]*gateway
}

func gateways(r *pageRequest) (any, error) {
	m, err := r.mesh(true)
	if err != nil {
		return nil, err
	}
	var (
		ingress     []*api.IngressGatewayConfigEntry
		terminating []*api.TerminatingGatewayConfigEntry
		apis        []*api.APIGatewayConfigEntry
		httpRoutes  []*api.HTTPRouteConfigEntry
		tcpRoutes   []*api.TCPRouteConfigEntry
	)
	if err := cmp.Or(
		r.read(&ingress, "/v1/config/", api.IngressGateway), r.read(&terminating, "/v1/config/", api.TerminatingGateway),
		r.read(&apis, "/v1/config/", api.APIGateway), r.read(&httpRoutes, "/v1/config/", api.HTTPRoute), r.read(&tcpRoutes, "/v1/config/", api.TCPRoute),
	); err != nil {
		return nil, err
	}
	list := gatewayList{m, map[string]*gateway{}}
	for _, s := range m.Services {
		if s.Kind != wire.ServiceKindTypical {
			list.all[s.Name] = &gateway{Health: m.healthOf(s)}
		}
	}
	for _, e := range ingress {
		list.addIngress(e)
	}
	for _, e := range terminating {
		list.addTerminating(e)
	}
	routes := gatewayRoutes(httpRoutes, tcpRoutes)
	for _, e := range apis {
		list.addAPI(e, routes)
	}
	view := list.view(r)
	view.Datacenters = r.federated()
	return view, nil
}

// configured returns the gateway of a config entry. It may have no instance.
func (l gatewayList) configured(name string, kind wire.ServiceKind) *gateway {
	if l.all[name] == nil {
		l.all[name] = &gateway{Health: &meshHealth{MeshService: &wire.MeshService{Name: name, Kind: kind}}}
	}
	l.all[name].Configured = true
	return l.all[name]
}

// lead adds a route to a gateway, with the service's health and the intention decision.
func (l gatewayList) lead(g *gateway, w gatewayWay) {
	w.Health = l.healthOf(l.byName[w.Service])
	for _, c := range g.Health.Calls {
		if cmp.Or(c.Via, c.To) == w.Service && c.Decision != "" && (w.Link == nil || c.Decision == "deny") {
			w.Link = l.link(g.Health.MeshService, c)
			w.Health = w.Link.Other
		}
	}
	g.Ways = append(g.Ways, w)
}

func (l gatewayList) addIngress(e *api.IngressGatewayConfigEntry) {
	g := l.configured(e.Name, wire.ServiceKindIngressGateway)
	for _, at := range e.Listeners {
		tls := cmp.Or(at.TLS, &e.TLS)
		for _, s := range at.Services {
			w := gatewayWay{Listener: listenerText(at.Port, at.Protocol, tls.Enabled || tls.SDS != nil || s.TLS != nil), Hosts: s.Hosts, Service: s.Name}
			if len(w.Hosts) == 0 && cmp.Or(at.Protocol, "tcp") != "tcp" {
				w.Hosts = []string{s.Name + ".ingress.*"}
			}
			l.lead(g, w)
		}
	}
}

func listenerText(port int, protocol string, tls bool) string {
	text := ":" + strconv.Itoa(port) + " " + cmp.Or(protocol, "tcp")
	if tls {
		text += ", TLS"
	}
	return text
}

func (l gatewayList) addTerminating(e *api.TerminatingGatewayConfigEntry) {
	g := l.configured(e.Name, wire.ServiceKindTerminatingGateway)
	for _, s := range e.Services {
		w := gatewayWay{Service: s.Name, TLS: "without TLS"}
		if s.CAFile != "" {
			w.TLS = "TLS, trusts " + s.CAFile
		}
		if s.CertFile != "" {
			w.TLS += ", shows " + s.CertFile
		}
		if s.SNI != "" {
			w.Hosts = []string{s.SNI}
		}
		l.lead(g, w)
	}
}

// gatewayRoute is what HTTP and TCP routes have in common.
type gatewayRoute struct {
	api.ResourceReference
	protocol        string
	parents         []api.ResourceReference
	hosts, services []string
	status          api.ConfigEntryStatus
}

func gatewayRoutes(http []*api.HTTPRouteConfigEntry, tcp []*api.TCPRouteConfigEntry) (all []gatewayRoute) {
	for _, e := range http {
		r := gatewayRoute{api.ResourceReference{Kind: api.HTTPRoute, Name: e.Name}, "http", e.Parents, e.Hostnames, nil, e.Status}
		for _, rule := range e.Rules {
			for _, s := range rule.Services {
				r.services = append(r.services, s.Name)
			}
		}
		slices.Sort(r.services)
		r.services = slices.Compact(r.services)
		all = append(all, r)
	}
	for _, e := range tcp {
		r := gatewayRoute{api.ResourceReference{Kind: api.TCPRoute, Name: e.Name}, "tcp", e.Parents, nil, nil, e.Status}
		for _, s := range e.Services {
			r.services = append(r.services, s.Name)
		}
		all = append(all, r)
	}
	return all
}

// wants reports whether the route names a gateway's listener as a parent. An empty listener name matches any listener.
func (r gatewayRoute) wants(gateway, listener string) bool {
	return slices.ContainsFunc(r.parents, func(p api.ResourceReference) bool {
		return p.Name == gateway && (p.SectionName == "" || listener == "" || p.SectionName == listener)
	})
}

func (l gatewayList) addAPI(e *api.APIGatewayConfigEntry, routes []gatewayRoute) {
	g := l.configured(e.Name, wire.ServiceKindAPIGateway)
	g.Troubles = apigateway.Unmet("", e.Status)
	routes = slices.DeleteFunc(slices.Clone(routes), func(r gatewayRoute) bool { return !r.wants(e.Name, "") })
	for _, r := range routes {
		g.Troubles = append(g.Troubles, apigateway.Unmet(r.Kind+" "+r.Name+": ", r.status)...)
	}
	for _, at := range e.Listeners {
		w, before := gatewayWay{Listener: listenerText(at.Port, at.Protocol, len(at.TLS.Certificates) > 0 || at.TLS.SDS != nil)}, len(g.Ways)
		for _, r := range routes {
			if !r.wants(e.Name, at.Name) || (r.protocol == "tcp") != (at.Protocol == "tcp") {
				continue
			}
			hosts := r.hosts
			if len(hosts) == 0 && at.Hostname != "" {
				hosts = []string{at.Hostname}
			}
			for _, service := range r.services {
				l.lead(g, gatewayWay{Listener: w.Listener, Hosts: hosts, Route: &r.ResourceReference, Service: service})
			}
		}
		if len(g.Ways) == before {
			g.Ways = append(g.Ways, w)
		}
	}
}

// harm returns the route's sort key. Lower is worse.
func (w gatewayWay) harm() int {
	if w.Link != nil && w.Link.Denied() {
		return -1
	}
	return w.Health.harm()
}

// view returns the gateways and routes that match the search.
func (l gatewayList) view(r *pageRequest) *gatewaysView {
	view, words := new(gatewaysView), r.search()
	for _, g := range slices.SortedFunc(maps.Values(l.all), func(a, b *gateway) int {
		return cmp.Or(cmp.Compare(a.Health.harm(), b.Health.harm()), strings.Compare(a.Health.Name, b.Health.Name))
	}) {
		name := g.Health.Name
		g.Ways = slices.DeleteFunc(g.Ways, func(w gatewayWay) bool {
			return !words.matches(append([]string{name, w.Service, w.Listener}, w.Hosts...)...)
		})
		if len(g.Ways) == 0 && !words.matches(name) {
			continue
		}
		g.Ways, g.More = cutWorst(r, g.Ways, gatewayWay.harm)
		switch g.Health.Kind {
		case wire.ServiceKindTerminatingGateway:
			view.Out = append(view.Out, g)
		case wire.ServiceKindMeshGateway:
			view.Between = append(view.Between, g)
		default:
			view.In = append(view.In, g)
		}
	}
	return view
}

// federated returns the other datacenters that have published their mesh gateways, or none if the user may not read federation states.
func (r *pageRequest) federated() (all []federated) {
	var states []*wire.FederationState
	if r.read(&states, "/v1/internal/federation-states", "") != nil {
		return nil
	}
	for _, s := range states {
		if s.Datacenter != r.Datacenter() {
			all = append(all, federated{s, healthOfInstances(s.Datacenter, s.MeshGateways, false)})
		}
	}
	return all
}

// Addresses returns the WAN addresses of up to three mesh gateways.
func (f federated) Addresses() (all []string) {
	for _, n := range f.MeshGateways[:min(3, len(f.MeshGateways))] {
		all = append(all, endpoint(n.BestAddress(true)))
	}
	return all
}
