package ui

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/match"
	"github.com/actor-consul/consul/actors/lib/rules/servicehealth"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// routingView shows where the requests to a service go.
type routingView struct {
	Head     serviceHead
	Protocol string
	Plain    bool // no config entry affects the routing
	Bypassed bool // the service has instances, but is not a destination in the mesh, so its traffic does not use the chain
	Routes   []*route
	Diagram  *diagram
	Findings []finding
	Weights  *weightsForm // nil: the service has no splitter
	Compared *comparison  // nil: the routes have only one target

	Request string   // the user's test request, such as GET /admin; empty: none
	Headers []string // its headers, plus an empty field for adding one
	Mistake string   // why the input is not a valid request
	Taken   *route   // the route that matches the request
	Path    string   // the rewritten path, if the route changes it
}

// IsHTTP reports whether proxies route individual requests instead of connections.
func (v *routingView) IsHTTP() bool { return v.Protocol != "tcp" }

// IsProxy reports whether the service is itself a gateway or a sidecar proxy.
func (v *routingView) IsProxy() bool {
	return slices.ContainsFunc(v.Head.Instances, func(n *wire.CheckServiceNode) bool { return n.Service.Kind != wire.ServiceKindTypical })
}

// discoveryChain holds the fields that the page needs from the /v1/discovery-chain response.
type discoveryChain struct {
	Protocol, StartNode string
	Default             bool
	Nodes               map[string]*chainNode
	Targets             map[string]*target
}

type chainNode struct {
	Type, Name string
	Routes     []*wire.DiscoveryRoute
	Splits     []*wire.DiscoverySplit
	Resolver   *struct {
		Default  bool
		Target   string
		Failover *wire.DiscoveryFailover
	}
}

// route is a rule of a router, or stands for all requests to a service without one.
type route struct {
	Number     int // its position in the config entry, from 1; 0: the catch-all route
	Conditions []string
	Options    []string
	Shares     []*portion // at least one
	ShadowedBy int        // the number of an earlier route that takes all its requests; 0: none

	rule api.ServiceRoute
}

// portion is the share of a route's requests that goes to one target.
type portion struct {
	Weight   float32 // per cent
	Splitter string  // the name of the config entry; empty: there is no split
	Target   *target
}

// routing shows the discovery chain of a service.
func routing(r *pageRequest) (any, error) {
	head, err := r.serviceHead()
	if err != nil {
		return nil, err
	}
	view := &routingView{Head: head}
	var answer struct{ Chain *discoveryChain }
	if err := r.read(&answer, "/v1/discovery-chain/", head.Name); err != nil {
		return nil, err
	}
	c := answer.Chain
	view.Protocol, view.Plain, view.Routes = c.Protocol, c.Default, c.routes()
	r.countTargets(c, head.Name)
	own := view.Routes[0].Shares[0].Target
	view.Bypassed = c.Default && len(head.Instances) > 0 && own.Down() && own.Health.Instances == 0
	view.ask(r)
	view.Weights = r.weights(head.Name)
	view.Diagram, view.Findings = view.draw(), view.findings()
	view.Compared = r.compareTargets(head, view.Routes)
	return view, nil
}

// routes returns the routes of a chain in their order.
func (c *discoveryChain) routes() (all []*route) {
	start := c.Nodes[c.StartNode]
	if start.Type != "router" {
		return []*route{{Shares: c.shares(start)}}
	}
	for i, next := range start.Routes {
		one := &route{Shares: c.shares(c.Nodes[next.NextNode])}
		if next.Definition != nil && i < len(start.Routes)-1 { // the compiler adds the last one
			one.Number, one.rule = i+1, *next.Definition
			one.Conditions, one.Options = routeConditions(one.http()), routeOptions(one.rule.Destination)
		}
		one.ShadowedBy = 1 + slices.IndexFunc(all, func(earlier *route) bool { return shadows(earlier.http(), one.http()) })
		all = append(all, one)
	}
	return all
}

// usesSplitter reports whether any request reaches a service's splitter.
func usesSplitter(routes []*route, service string) bool {
	return slices.ContainsFunc(routes, func(r *route) bool { return r.ShadowedBy == 0 && identity.Equal(r.Shares[0].Splitter, service) })
}

func (r *route) http() api.ServiceRouteHTTPMatch {
	if r.rule.Match == nil || r.rule.Match.HTTP == nil {
		return api.ServiceRouteHTTPMatch{}
	}
	return *r.rule.Match.HTTP
}

// shares returns the targets of a splitter or resolver. The chain compiler has already flattened nested splitters.
func (c *discoveryChain) shares(n *chainNode) (all []*portion) {
	if n.Resolver != nil {
		return []*portion{{Weight: 100, Target: c.resolve(n)}}
	}
	for _, s := range n.Splits {
		all = append(all, &portion{s.Weight, identity.Unqualified(n.Name), c.resolve(c.Nodes[s.NextNode])})
	}
	return all
}

func (c *discoveryChain) resolve(n *chainNode) *target {
	t := c.Targets[n.Resolver.Target]
	t.Resolved, t.Failover = !n.Resolver.Default, nil
	if f := n.Resolver.Failover; f != nil {
		for _, id := range f.Targets {
			t.Failover = append(t.Failover, c.Targets[id])
		}
	}
	return t
}

// ask finds the route of the request that the user has typed.
func (v *routingView) ask(r *pageRequest) {
	request := &match.Request{Method: http.MethodGet}
	headers := http.Header{}
	v.Headers = append(slices.DeleteFunc(r.http.URL.Query()["header"], func(h string) bool { return strings.TrimSpace(h) == "" }), "")
	for _, h := range v.Headers[:len(v.Headers)-1] {
		name, value, _ := strings.Cut(h, ":")
		headers.Add(strings.TrimSpace(name), strings.TrimSpace(value))
	}
	words := strings.Fields(r.Param("request"))
	if len(words)+len(headers) == 0 {
		return
	}
	if len(words) > 0 && !strings.Contains(words[0], "/") {
		request.Method, words = strings.ToUpper(words[0]), words[1:]
	}
	u, err := match.ParseTarget(cmp.Or(strings.Join(words, " "), "/"))
	if err != nil || len(words) > 1 {
		v.Mistake = "Enter a method and a path that begins with a slash, such as GET /admin/users?page=2"
		return
	}
	request.Path, request.Query, request.Header = cmp.Or(match.RawPath(u), "/"), match.ParseQuery(u.RawQuery), headers
	v.Request = request.Method + " " + cmp.Or(match.RawTarget(u), "/")
	v.Taken = v.Routes[slices.IndexFunc(v.Routes, func(one *route) bool { return match.ForRoute(one.rule.Match).Matches(request) })] // the last route always matches
	if path := match.Rewrite(&v.Taken.rule, request.Path); path != request.Path {
		v.Path = path
	}
}

// routingDiagram makes the diagram of a chain. Routes with the same splitter share its boxes.
type routingDiagram struct {
	*diagram
	boxes   map[string]*box // by column and key
	joined  map[[2]*box]*arrow
	targets int // the index of the targets' column
}

func (v *routingView) draw() *diagram {
	var split, failover bool
	for _, r := range v.Routes {
		for _, s := range r.Shares {
			split, failover = split || s.Splitter != "", failover || len(s.Target.Failover) > 0
		}
	}
	titles := []string{"Request"}
	if !v.IsHTTP() {
		titles[0] = "Connection"
	}
	if split {
		titles = append(titles, "Split")
	}
	d := &routingDiagram{boxes: map[string]*box{}, joined: map[[2]*box]*arrow{}, targets: len(titles)}
	if titles = append(titles, "Instances"); failover {
		titles = append(titles, "Failover")
	}
	d.diagram = newDiagram(titles...)
	for i, r := range v.Routes {
		d.addRoute(i, r, r == v.Taken)
	}
	d.untangle(1)
	return d.draw()
}

// addRoute adds a route's boxes and arrows. taken highlights them as the path of the user's test request.
func (d *routingDiagram) addRoute(number int, r *route, taken bool) {
	start := d.boxOf(0, fmt.Sprint(number), "route", r)
	for i, s := range r.Shares {
		from, on := start, taken && s.Weight > 0
		if s.Splitter != "" {
			from = d.join(from, d.boxOf(1, fmt.Sprint(s.Splitter, " ", i), "portion", s), "", on)
		}
		t := s.Target
		from = d.join(from, d.boxOf(d.targets, t.ID, "target "+t.class(), t), t.arrowClass(), on)
		for _, other := range t.Failover {
			d.join(from, d.boxOf(d.targets+1, other.ID, "target "+other.class(), other), "spare", on && t.Spare() == other)
		}
	}
}

func (d *routingDiagram) boxOf(column int, key, class string, of any) *box {
	id := fmt.Sprint(column, " ", key)
	if d.boxes[id] == nil {
		d.boxes[id] = d.add(column, key, class, of)
	}
	return d.boxes[id]
}

// join connects two boxes unless they are already connected, and returns the second box.
func (d *routingDiagram) join(from, to *box, class string, taken bool) *box {
	ends := [2]*box{from, to}
	if d.joined[ends] == nil {
		d.joined[ends] = d.connect(from, to, class)
	}
	if taken {
		for _, class := range []*string{&from.Class, &to.Class, &d.joined[ends].class} {
			*class = strings.TrimSuffix(*class, " taken") + " taken"
		}
	}
	return to
}

// findings returns the routes that no request takes, and the targets that requests cannot reach.
func (v *routingView) findings() (all []finding) {
	if v.Weights != nil && !usesSplitter(v.Routes, v.Head.Name) {
		all = append(all, finding{
			Status: wire.HealthWarning, Title: "The splitter gets no requests", Page: []string{"config", "service-router", v.Head.Name},
			Text: "The router's routes match all requests, and send them elsewhere.", Remedy: "Remove the route that matches all requests, or its destination.",
		})
	}
	seen := map[*target]bool{}
	for _, r := range v.Routes {
		if r.ShadowedBy > 0 && r.Number > 0 {
			all = append(all, finding{
				Status: wire.HealthWarning, Title: fmt.Sprintf("Route %d is unreachable", r.Number), Page: []string{"config", "service-router", v.Head.Name},
				Text: fmt.Sprintf("Route %d comes before it, and matches all its requests.", r.ShadowedBy), Remedy: "Put the more specific route first.",
			})
		}
		for _, s := range r.Shares {
			if t := s.Target; t.Down() && s.Weight > 0 && r.ShadowedBy == 0 && !seen[t] {
				seen[t] = true
				all = append(all, t.finding())
			}
		}
	}
	slices.SortStableFunc(all, func(a, b finding) int {
		return cmp.Compare(servicehealth.Badness(a.Status), servicehealth.Badness(b.Status))
	})
	return all
}
