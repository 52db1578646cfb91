// Package apigateway binds routes to API gateway listeners, and explains why a route is not bound.
//
//	actors/server/leader ──Bind──▶ apigateway: the status of these entries
//
// The leader writes the result back to the config entries: status conditions to the gateways and routes, and each listener's
// routes to a bound-api-gateway entry. The condition messages match Consul's.
package apigateway

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/wire"
)

// Entries holds the inputs of Bind.
type Entries struct {
	Gateways   []*api.APIGatewayConfigEntry
	HTTPRoutes []*api.HTTPRouteConfigEntry
	TCPRoutes  []*api.TCPRouteConfigEntry
	// HasCertificate reports whether a certificate entry exists. Required.
	HasCertificate func(kind, name string) bool
	// Protocol returns the protocol of a service's discovery chain. Required.
	Protocol func(service string) (string, error)
	// Provider looks up a JWT provider. Required if an entry has a JWT requirement.
	Provider Providers
}

// Reference names a config entry or one of its listeners, in the form that Consul servers store.
type Reference struct{ Kind, Name, SectionName string }

// Bound lists the routes and certificates bound to a gateway.
type Bound struct {
	Name      string
	Listeners []BoundListener
	Services  map[wire.ServiceName][]Reference // by service: the routes that lead to it
}

// BoundListener is a listener with its routes and certificates.
type BoundListener struct {
	Name                 string
	Routes, Certificates []Reference
}

// Entry returns the bound-api-gateway config entry.
func (b *Bound) Entry() (wire.ConfigEntry, error) {
	return wire.NewOpaqueConfigEntry(map[string]any{"Kind": wire.BoundAPIGateway, "Name": b.Name, "Listeners": b.Listeners, "Services": b.Services})
}

// BoundBy parses a bound-api-gateway entry. If the entry is missing or unreadable, nothing is bound.
func BoundBy(e wire.ConfigEntry) *Bound {
	var b struct{ Listeners []BoundListener }
	if opaque, ok := e.(*wire.OpaqueConfigEntry); ok {
		if text, err := opaque.MarshalJSON(); err == nil && json.Unmarshal(text, &b) == nil {
			return &Bound{Name: opaque.GetName(), Listeners: b.Listeners}
		}
	}
	return &Bound{}
}

// Result holds the new conditions of each gateway and route, without timestamps, and each gateway's bindings.
type Result struct {
	Conditions map[Reference][]api.Condition
	Bound      []*Bound
}

// route is an HTTP or a TCP route.
type route struct {
	Reference
	protocol  string
	hostnames []string
	parents   []api.ResourceReference
	services  []string
	accepted  bool
}

// carries reports whether the route fits a listener or service with a protocol. The gateway translates between HTTP versions.
func (r *route) carries(protocol string) bool {
	return protocol == r.protocol || r.protocol == "http" && (protocol == "http2" || protocol == "grpc")
}

// gateway is a gateway with the routes bound to it so far.
type gateway struct {
	*api.APIGatewayConfigEntry
	bound  *Bound
	closed map[int]bool // the ports on which a listener lacks a certificate
}

// Bind computes the bindings and conditions of all gateways and routes.
func Bind(e Entries) *Result {
	r := &Result{Conditions: map[Reference][]api.Condition{}}
	gateways := map[string]*gateway{}
	for _, entry := range e.Gateways {
		g := newGateway(entry, e.HasCertificate, r)
		gateways[entry.Name], r.Bound = g, append(r.Bound, g.bound)
	}
	for _, to := range routesOf(e) {
		accepted, unusable := accept(to, e.Protocol)
		to.accepted = accepted.Status == api.ConditionStatusTrue
		conditions := []api.Condition{accepted}
		for _, parent := range to.parents {
			conditions = append(conditions, bindToParent(to, parent, gateways[parent.Name]))
		}
		r.Conditions[to.Reference] = append(conditions, unusable...)
	}
	for _, g := range gateways {
		at := Reference{Kind: api.APIGateway, Name: g.Name}
		for i, l := range g.Listeners {
			r.Conditions[at] = append(r.Conditions[at], conflict(g, l, len(g.bound.Listeners[i].Routes)))
		}
	}
	r.addEnforced(e, gateways)
	return r
}

// condition returns a status condition about the resource of.
func condition(kind string, status api.ConditionStatus, reason, message string, of api.ResourceReference) api.Condition {
	return api.Condition{Type: kind, Status: status, Reason: reason, Message: message, Resource: &of}
}

func listenerOf(gateway, listener string) api.ResourceReference {
	return api.ResourceReference{Kind: api.APIGateway, Name: gateway, SectionName: listener}
}

// newGateway checks the certificates of a gateway.
func newGateway(e *api.APIGatewayConfigEntry, exists func(kind, name string) bool, r *Result) *gateway {
	g := &gateway{e, &Bound{Name: e.Name, Services: map[wire.ServiceName][]Reference{}}, map[int]bool{}}
	var refs []api.Condition
	for _, l := range e.Listeners {
		bound, missing := BoundListener{Name: l.Name}, ""
		for _, c := range l.TLS.Certificates {
			if exists(c.Kind, c.Name) {
				bound.Certificates = append(bound.Certificates, Reference{c.Kind, c.Name, c.SectionName})
			} else {
				missing = cmp.Or(missing, c.Name)
			}
		}
		g.bound.Listeners = append(g.bound.Listeners, bound)
		resolved := condition("ResolvedRefs", api.ConditionStatusTrue, "ResolvedRefs", "resolved refs", listenerOf(e.Name, l.Name))
		if missing != "" {
			g.closed[l.Port] = true
			resolved = condition("ResolvedRefs", api.ConditionStatusFalse, "InvalidCertificateRef", fmt.Sprintf("certificate %q not found", missing), listenerOf(e.Name, l.Name))
		}
		refs = append(refs, resolved)
	}
	accepted := condition("Accepted", api.ConditionStatusTrue, "Accepted", "gateway is valid", api.ResourceReference{})
	if len(g.closed) > 0 {
		accepted = condition("Accepted", api.ConditionStatusFalse, "InvalidCertificates", "gateway references invalid certificates", api.ResourceReference{})
	}
	r.Conditions[Reference{Kind: api.APIGateway, Name: e.Name}] = append([]api.Condition{accepted}, refs...)
	return g
}

func conflict(g *gateway, l api.APIGatewayListener, routes int) api.Condition {
	if l.Protocol == "tcp" && routes > 1 {
		return condition("Conflicted", api.ConditionStatusTrue, "RouteConflict", "TCP-based listeners currently only support binding a single route", listenerOf(g.Name, l.Name))
	}
	return condition("Conflicted", api.ConditionStatusFalse, "NoConflict", "listener has no route conflicts", listenerOf(g.Name, l.Name))
}

// routesOf returns the routes of both kinds.
func routesOf(e Entries) (all []*route) {
	for _, h := range e.HTTPRoutes {
		all = append(all, &route{Reference: Reference{Kind: api.HTTPRoute, Name: h.Name}, protocol: "http", hostnames: h.Hostnames, parents: h.Parents, services: ServicesOf(h)})
	}
	for _, t := range e.TCPRoutes {
		all = append(all, &route{Reference: Reference{Kind: api.TCPRoute, Name: t.Name}, protocol: "tcp", parents: t.Parents, services: ServicesOf(t)})
	}
	return all
}

// ServicesOf returns the names of a route's services. A service that is in several rules is repeated.
func ServicesOf(route wire.ConfigEntry) (services []string) {
	switch r := route.(type) {
	case *api.HTTPRouteConfigEntry:
		for _, rule := range r.Rules {
			for _, s := range rule.Services {
				services = append(services, s.Name)
			}
		}
	case *api.TCPRouteConfigEntry:
		for _, s := range r.Services {
			services = append(services, s.Name)
		}
	}
	return services
}

var errProtocol = errors.New("route protocol does not match targeted service protocol")

// accept returns a route's Accepted condition, which requires a valid chain with a matching protocol for at least one service. A
// service's owner can change both, so the other services stay in use. unusable holds an Enforced condition for each service without them.
func accept(to *route, protocolOf func(string) (string, error)) (accepted api.Condition, unusable []api.Condition) {
	if len(to.services) == 0 {
		return condition("Accepted", api.ConditionStatusFalse, "NoUpstreamServicesTargeted", "route must target at least one upstream service", api.ResourceReference{}), nil
	}
	var first error
	services := slices.Compact(slices.Sorted(slices.Values(to.services)))
	for _, service := range services {
		protocol, err := protocolOf(service)
		if err == nil && !to.carries(protocol) {
			err = errProtocol
		}
		if err != nil {
			first = cmp.Or(first, err)
			unusable = append(unusable, notEnforced(fmt.Sprintf("the service %q", service), err, api.ResourceReference{}))
		}
	}
	if len(unusable) == len(services) {
		return condition("Accepted", api.ConditionStatusFalse, "InvalidDiscoveryChain", first.Error(), api.ResourceReference{}), nil
	}
	return condition("Accepted", api.ConditionStatusTrue, "Accepted", "route is valid", api.ResourceReference{}), unusable
}

// bindToParent binds a route to the parent's named listener, or to all matching listeners if it names none. It returns the Bound
// condition.
func bindToParent(to *route, parent api.ResourceReference, g *gateway) api.Condition {
	if g == nil {
		return condition("Bound", api.ConditionStatusFalse, "GatewayNotFound", "gateway was not found", parent)
	}
	bound, reason := false, ""
	for i, l := range g.Listeners {
		if parent.SectionName != "" && parent.SectionName != l.Name {
			continue
		}
		if why := bindFailure(to, g, l, parent.SectionName != ""); why != "" {
			reason = cmp.Or(reason, why)
			continue
		}
		if to.carries(l.Protocol) {
			g.bound.Listeners[i].add(to.Reference)
			bound = true
		}
	}
	if !bound {
		reason = cmp.Or(reason, fmt.Sprintf("failed to bind route %s to gateway %s with listener '%s'", to.Name, g.Name, parent.SectionName))
		return condition("Bound", api.ConditionStatusFalse, "FailedToBind", reason, parent)
	}
	for _, service := range to.services {
		name := wire.ServiceName{Name: service}
		if !slices.Contains(g.bound.Services[name], to.Reference) {
			g.bound.Services[name] = append(g.bound.Services[name], to.Reference)
		}
	}
	return condition("Bound", api.ConditionStatusTrue, "Bound", "successfully bound route", parent)
}

func (l *BoundListener) add(route Reference) {
	if !slices.Contains(l.Routes, route) {
		l.Routes = append(l.Routes, route)
	}
}

// bindFailure returns why a route cannot bind to a listener, or "". A protocol mismatch is an error only if the route names the listener.
func bindFailure(to *route, g *gateway, l api.APIGatewayListener, named bool) string {
	at := "failed to bind route to gateway " + g.Name + ": "
	switch {
	case g.closed[l.Port]:
		return at + "gateway has not been accepted"
	case !to.accepted:
		return at + "route has not been accepted"
	case !sharesHost(to.hostnames, l.Hostname):
		return at + "listener " + l.Name + " is does not have any hostnames that match the route" // as in Consul
	case named && !to.carries(l.Protocol):
		return fmt.Sprintf("failed to bind route %s to gateway %s: listener %s is not a %s listener", to.Name, g.Name, l.Name, to.protocol)
	}
	return ""
}

// sharesHost reports whether a listener's host name matches one of a route's. An empty name or list matches all.
func sharesHost(hostnames []string, listener string) bool {
	domain, wildcard := strings.CutPrefix(listener, "*")
	return len(hostnames) == 0 || listener == "" || slices.ContainsFunc(hostnames, func(host string) bool {
		return host == listener || wildcard && strings.HasSuffix(host, domain)
	})
}

// SameConditions reports whether two lists are equal, ignoring order and timestamps.
func SameConditions(a, b []api.Condition) bool { return maps.Equal(contents(a), contents(b)) }

func contents(conditions []api.Condition) map[api.Condition]bool {
	found := map[api.Condition]bool{}
	for _, c := range conditions {
		if c.Resource != nil {
			c.Type += " " + c.Resource.Kind + "/" + c.Resource.Name + "/" + c.Resource.SectionName
		}
		c.Resource, c.LastTransitionTime = nil, nil
		found[c] = true
	}
	return found
}
