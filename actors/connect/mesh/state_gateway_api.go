package mesh

import (
	"cmp"
	"maps"
	"slices"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/apigateway"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
)

// buildAPIGateway fills in an API gateway's part of the snapshot. The leader has already bound its routes and certificates.
func (res *watchResults) buildAPIGateway(snap *proxy.Snapshot) bool {
	name := snap.Service.Service
	e, known := entry[api.APIGatewayConfigEntry](res, api.APIGateway, name)
	bound := need[apigateway.Bound](res, boundRoutesOf{name})
	if !known || bound == nil {
		return false
	}
	g := &proxy.API{Entry: e}
	snap.API = g
	if e == nil {
		return true
	}
	snap.Tokens = need[proxy.JWTProviders](res, jwtProviders{})
	routes := need[[]*api.HTTPRouteConfigEntry](res, httpRoutes{})
	if routes != nil && len(*routes) == 0 { // a client agent sees none without mesh:read
		routes = need[[]*api.HTTPRouteConfigEntry](res, ownRoutes{})
	}
	if snap.Tokens == nil || routes == nil {
		return false
	}
	services, complete := routedServices{}, true
	for i := range e.Listeners {
		at := slices.IndexFunc(bound.Listeners, func(b apigateway.BoundListener) bool { return b.Name == e.Listeners[i].Name })
		l := &proxy.APIListener{APIGatewayListener: &e.Listeners[i]}
		complete = res.addCertificates(l) && complete
		var refs []apigateway.Reference
		if at >= 0 {
			refs = bound.Listeners[at].Routes
		}
		complete = res.addTCPRoutes(l, refs) && complete
		addHTTPRoutes(l, name, refs, *routes)
		if len(refs)+len(l.Unbound) > 0 || l.MissingCertificate() != nil { // the proxy must also say why it does not serve a listener
			g.Listeners = append(g.Listeners, l)
		}
		services.add(l, e.Defaults)
	}
	g.Leaf = res.gatewayLeaf(leafOf{service: name, names: apiNames(g)})
	for _, service := range slices.Sorted(maps.Keys(services)) {
		if u := res.upstream(snap, service, res.apiUpstream(service, services[service])); u != nil {
			snap.Upstreams = append(snap.Upstreams, u)
		}
	}
	g.Callers = res.namedCallers(snap.SharedTargets())
	return g.Leaf != nil && complete
}

// namedCallers returns the local services that each target's own intentions allow by name. Unknown intentions allow none.
func (res *watchResults) namedCallers(targets map[string]bool) map[string][]string {
	callers := map[string][]string{}
	for target := range targets {
		for _, i := range cmp.Or(need[proxy.Intentions](res, intentionsTo{target}), &proxy.Intentions{}).List {
			if i.Action == api.IntentionActionAllow && i.DestinationName == target && i.SourcePeer == "" && i.SourceSamenessGroup == "" {
				callers[target] = append(callers[target], i.SourceName)
			}
		}
	}
	return callers
}

// apiNames returns the DNS names of a gateway's mesh certificate. Clients see it on a TLS listener that has no other certificate.
func apiNames(g *proxy.API) string {
	var names []string
	for _, l := range g.Entry.Listeners {
		if g.Entry.TLS.Enabled && l.Hostname != "" {
			names = append(names, l.Hostname)
		}
	}
	for _, l := range g.Listeners {
		for _, route := range slices.Concat(l.HTTPRoutes, l.Unbound) {
			if g.Entry.TLS.Enabled && len(l.TLS.Certificates) == 0 {
				names = append(names, route.Hostnames...)
			}
		}
	}
	return certificateNames(names)
}

// addCertificates adds the certificates of a listener that exist. It returns false while one is unknown.
func (res *watchResults) addCertificates(l *proxy.APIListener) (complete bool) {
	complete = true
	for _, ref := range l.TLS.Certificates {
		if ref.Kind == api.FileSystemCertificate {
			complete = addEntry(res, &l.Files, ref.Kind, ref.Name) && complete
		} else {
			complete = addEntry(res, &l.Certificates, api.InlineCertificate, ref.Name) && complete
		}
	}
	for _, c := range l.Certificates {
		need[bool](res, validityOf{c})
	}
	return complete
}

// addTCPRoutes adds the bound TCP routes of a listener. It returns false while one is unknown.
func (res *watchResults) addTCPRoutes(l *proxy.APIListener, bound []apigateway.Reference) (complete bool) {
	complete = true
	for _, ref := range bound {
		if ref.Kind == api.TCPRoute {
			complete = addEntry(res, &l.TCPRoutes, ref.Kind, ref.Name) && complete
		}
	}
	return complete
}

// addEntry appends a config entry to a list if it exists. It returns false while that is unknown.
func addEntry[E any](res *watchResults, list *[]*E, kind, name string) bool {
	e, known := entry[E](res, kind, name)
	if e != nil && !slices.Contains(*list, e) {
		*list = append(*list, e)
	}
	return known
}

// addHTTPRoutes adds the HTTP routes of a listener. A route that the leader has rejected still claims its requests. So does a route
// that restricts access and that the leader has not processed yet.
func addHTTPRoutes(l *proxy.APIListener, gateway string, bound []apigateway.Reference, all []*api.HTTPRouteConfigEntry) {
	isBound := map[string]bool{}
	for _, ref := range bound {
		isBound[ref.Name] = isBound[ref.Name] || ref.Kind == api.HTTPRoute
	}
	rejected := func(c api.Condition) bool { return c.Type == "Accepted" && c.Status == api.ConditionStatusFalse }
	for _, route := range all {
		switch {
		case isBound[route.Name]:
			l.HTTPRoutes = append(l.HTTPRoutes, route)
		case !apigateway.Attaches(route, gateway, l.APIGatewayListener):
		case slices.ContainsFunc(route.Status.Conditions, rejected), slices.ContainsFunc(route.Rules, apigateway.Restricts):
			l.Unbound = append(l.Unbound, route)
		}
	}
}
