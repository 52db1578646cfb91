package traffic

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/discoverychain"
	"github.com/actor-consul/consul/actors/lib/mesh/match"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
	"github.com/actor-consul/consul/messages/wire"
)

// edge is an API gateway in front of the services checkout and shop.
type edge struct {
	*Plan
	host     *Upstream
	policies *Policies
	problems string
}

// newEdge returns a gateway for the rules of an http-route and the routes of shop's router, both as JSON.
func newEdge(t *testing.T, rules, routes string, more ...wire.ConfigEntry) *edge {
	t.Helper()
	route, router := &api.HTTPRouteConfigEntry{Name: "r"}, &api.ServiceRouterConfigEntry{Name: "shop"}
	if err := cmp.Or(json.Unmarshal([]byte("["+rules+"]"), &route.Rules), json.Unmarshal([]byte("["+routes+"]"), &router.Routes)); err != nil {
		t.Fatal(err)
	}
	entries := map[string]wire.ConfigEntry{
		"service-router/shop": router, "proxy-defaults/global": &api.ProxyConfigEntry{Config: map[string]any{"protocol": "http"}},
	}
	for _, e := range more {
		entries[e.GetKind()+"/"+e.GetName()] = e
	}
	snap := snapshot()
	for _, name := range []string{"checkout", "shop"} {
		chain, err := discoverychain.Compile(func(kind, name string) wire.ConfigEntry { return entries[kind+"/"+name] }, discoverychain.Request{Service: name, Datacenter: "dc1"})
		if err != nil {
			t.Fatal(err)
		}
		u := &proxy.Upstream{ID: name, Settings: &wire.Upstream{DestinationName: name}, Chain: proxy.NewChain(chain), Targets: map[string]*proxy.Target{}}
		for id := range chain.Targets {
			u.Targets[id] = &proxy.Target{}
		}
		snap.Upstreams = append(snap.Upstreams, u)
	}
	entry := &api.APIGatewayConfigEntry{Listeners: []api.APIGatewayListener{{Protocol: "http"}}}
	snap.API = &proxy.API{Entry: entry, Listeners: []*proxy.APIListener{{APIGatewayListener: &entry.Listeners[0], HTTPRoutes: []*api.HTTPRouteConfigEntry{route}}}}
	snap.Tokens = &proxy.JWTProviders{Providers: map[string]*api.JWTProviderConfigEntry{"idp": {Name: "idp", JSONWebKeySet: &api.JSONWebKeySet{Remote: &api.RemoteJWKS{}}}}}
	plan := New(snap, nil)
	ports, problems := snap.APIPorts()
	return &edge{plan, plan.hosts(ports[0].Hosts, "http").Find("h"), plan.policiesOf(ports[0]), fmt.Sprint(problems)}
}

// hop is a request, and the outcome of routing it.
type hop struct {
	Method, Path, Query, Service string
	Header                       http.Header
	Timeout                      time.Duration
	Retries                      uint32
	Denied                       bool
}

func (h hop) Values(name string) []string {
	if name == ":path" {
		return []string{strings.TrimSuffix(h.Path+"?"+h.Query, "?")}
	}
	return h.Header.Values(name)
}

func (h hop) request() *Request {
	return &Request{Method: h.Method, Path: h.Path, Query: match.ParseQuery(h.Query), Header: h}
}

// through routes the request. The settings of an earlier hop win.
func (h hop) through(u *Upstream, percentile int) hop {
	route, ok := u.Route(h.request(), func(n int) int { return n * percentile / 100 })
	if !ok {
		return hop{Denied: route.Denied}
	}
	h.Service, h.Path, h.Header = u.targets[route.Target].Service, route.Path(h.Path), h.Header.Clone()
	if h.Timeout = cmp.Or(h.Timeout, route.Timeout); route.Definition != nil {
		h.Retries = cmp.Or(h.Retries, route.Definition.Destination.NumRetries)
	}
	for _, m := range route.RequestHeaders {
		for _, name := range m.Remove {
			h.Header.Del(name)
		}
		for name, value := range m.Set {
			h.Header.Set(name, value)
		}
		for name, value := range m.Add {
			h.Header.Add(name, value)
			slices.Sort(h.Header.Values(name))
		}
	}
	return h
}

type choices struct{ *rand.Rand }

func (c choices) of(all ...string) string { return all[c.IntN(len(all))] }

func (c choices) path() string {
	return c.of("/", "/a", "/a", "/A", "/b") + c.of("", "", "/", "/b", "/B", "b")
}

func (c choices) rule() string {
	return fmt.Sprintf(`{"Matches":[{"Path":{%s}%s}],"Filters":{"Headers":[{%s}]%s%s},"Services":[{"Name":"shop","Weight":3}%s]}`,
		c.of(`"Match":"prefix","Value":"/"`, `"Match":"prefix","Value":"`+c.path()+`"`, `"Match":"exact","Value":"`+c.path()+`"`, `"Match":"regex","Value":"/a[/b]*$"`),
		c.of("", "", "", `,"Method":"GET"`, `,"Headers":[{"Match":"present","Name":"x"}]`, `,"Query":[{"Match":"present","Name":"q"}]`),
		c.of("", `"Set":{"X":"1"}`, `"Remove":["x"]`, `"Add":{"x":"1"}`, `"Add":{"y":"rule"}`), c.of("", `,"URLRewrite":{"Path":"`+c.path()+`"}`),
		c.of("", `,"TimeoutFilter":{"RequestTimeout":7}`, `,"RetryFilter":{"NumRetries":7}`, `,"JWT":{"Providers":[{"Name":"idp"}]}`),
		c.of("", `,{"Name":"checkout","Weight":1}`))
}

func (c choices) route(service string) string {
	path, rewrite := c.of(`"PathPrefix":"`, `"PathPrefix":"`, `"PathExact":"`)+c.path()+`"`+c.of("", `,"CaseInsensitive":true`), c.of("", c.path())
	if c.IntN(3) == 0 {
		path, rewrite = `"PathRegex":"`+c.of("", "/[ab/]*b", "^/a(/b|$)")+`"`, ""
	}
	return fmt.Sprintf(`{"Match":{"HTTP":{%s%s}},"Destination":{"Service":%q,"PrefixRewrite":%q%s}}`, path,
		c.of("", "", "", `,"Methods":["POST"]`, `,"QueryParam":[{"Name":"q","Exact":"b"}]`, `,"Header":[{"Name":"x",`+
			c.of(`"Exact":"1"`, `"Exact":"2"`, `"Exact":"1","Invert":true`, `"Present":true,"Invert":true`)+`}]`),
		service, rewrite, c.of("", `,"RequestTimeout":"3s","NumRetries":3`, `,"RequestHeaders":{"Add":{"y":"router"},"Set":{"z":"1"}}`))
}

// A gateway must route like a gateway without routers, followed by a sidecar. Routers must not change which requests it denies.
func TestAPIGatewayAgreesWithSidecar(t *testing.T) {
	c, routed := choices{rand.New(rand.NewPCG(1, 2))}, 0
	for range tier.Size(40, 400) {
		rules, routes := c.rule()+","+c.rule(), c.route("one")+","+c.route("two")+","+c.route("three")
		plain, full := newEdge(t, rules, ""), newEdge(t, rules, routes)
		for range 60 {
			h := hop{Method: c.of("GET", "POST"), Path: c.path() + c.of("", "", "/b"), Query: c.of("", "q=b"), Header: http.Header{"X": strings.Fields(c.of("", "1", "2"))}}
			percentile := c.IntN(100)
			want := h.through(plain.host, percentile)
			if want.Service != "" {
				want = want.through(full.Upstreams[want.Service], 0)
			}
			before, _ := plain.policies.Allow(plain.host, h.request(), nil)
			after, _ := full.policies.Allow(full.host, h.request(), nil)
			if got := h.through(full.host, percentile); fmt.Sprint(got) != fmt.Sprint(want) || before != after {
				t.Fatalf("%+v\nbecomes %+v, allowed %t\nwant    %+v, allowed %t\n%s\n%s\n%s", h, got, after, want, before, rules, routes, full.problems)
			}
			if slices.Contains([]string{"one", "two", "three"}, want.Service) {
				routed++
			}
		}
	}
	if routed < tier.Size(100, 1000) {
		t.Errorf("only %d requests matched a route", routed)
	}
}

func TestRoutersDoNotWeakenAPIGateways(t *testing.T) {
	rule := prefixRule
	pay := func(to string) string { return `{"Match":{"HTTP":{"PathPrefix":"/pay/"}},"Destination":{` + to + `}}` }
	const jwt, toRoot, toCheckout = `"JWT":{"Providers":[{"Name":"idp"}]}`, `"URLRewrite":{"Path":"/"}`, `"Service":"checkout"`
	open := rule("/", "", "shop")
	for name, c := range map[string]struct{ rules, routes, path, want, problem string }{
		"protected service":     {open + "," + rule("/c/", jwt+","+toRoot, "checkout"), pay(toCheckout), "/pay/", "shop /pay/ map[]", "JWT requirement of rule 1"},
		"protected path":        {open + "," + rule("/admin", jwt, "shop"), pay(`"PrefixRewrite":"/"`), "/pay/admin", "shop /pay/admin map[]", "JWT requirement of rule 1"},
		"neighbor's other path": {open + "," + rule("/admin", jwt, "checkout"), pay(toCheckout), "/pay/", "shop /pay/ map[]", "JWT requirement of rule 1"},
		"own other path":        {open + "," + rule("/admin", jwt, "shop"), pay(`"PrefixRewrite":"/.pub/"`), "/pay/", "shop /.pub/ map[]", "[]"},
		"same JWT":              {rule("/", jwt, "shop") + "," + rule("/c/", jwt+","+toRoot, "checkout"), pay(toCheckout), "/pay/", "checkout /pay/ map[]", "[]"},
		"rule's guard":          {rule("/s/", toRoot, "shop"), pay(toCheckout), "/s/pay/../../x", "denied", "[]"},
		"router's guard":        {open, pay(`"PrefixRewrite":"/public/"`), "/pay/%2e%2e/x", "denied", "[]"},
		"private variable":      {open, pay(toCheckout + `,"RequestHeaders":{"Set":{"x":"%ENVIRONMENT(KEY)%"}}`), "/pay/", "checkout /pay/ map[]", "[]"},
		"gateway's headers": {
			rule("/", `"Headers":[{"Set":{"X":"rule"},"Remove":["Y"]}]`, "shop"), pay(toCheckout + `,"RequestHeaders":{"Add":{"x":"1"},"Set":{"y":"1"}}`),
			"/pay/", "checkout /pay/ map[X:[rule]]", "[]",
		},
		"computed header": {
			rule("/", `"Headers":[{"Set":{"X":"%HOSTNAME%"}}]`, "shop"), `{"Match":{"HTTP":{"Header":[{"Name":"x","Exact":"a"}]}}}`,
			"/", "shop / map[X:[%HOSTNAME%]]", "route 0 of service-router/shop does not apply to rule 0 of http-route/r",
		},
		"too many routes": {strings.Repeat(open+",", 70) + open, strings.Repeat(pay("")+",", 70) + pay(""), "/", "shop / map[]", "more than 4096 routes"},
	} {
		e := newEdge(t, c.rules, c.routes)
		h, got := hop{Path: c.path, Header: http.Header{}}.through(e.host, 0), "denied"
		if !h.Denied {
			got = fmt.Sprintf("%s %s %v", h.Service, h.Path, h.Header)
		}
		if got != c.want || !strings.Contains(e.problems, c.problem) || len(e.policies.byRoute) > 4200 {
			t.Errorf("%s: got %q, %d routes and the problems %.300s, want %q and %q", name, got, len(e.policies.byRoute), e.problems, c.want, c.problem)
		}
	}
}

func TestAPIGatewayServicesKeepWeightsAndLimits(t *testing.T) {
	e := newEdge(t, `{"Services":[{"Name":"shop","Weight":3},{"Name":"checkout","Weight":1}]}`, `{"Match":{"HTTP":{"PathPrefix":"/pay"}},"Destination":{"Service":"checkout"}}`)
	for percentile, want := range map[int]string{0: "shop", 74: "shop", 75: "checkout", 99: "checkout"} {
		if got := (hop{Path: "/"}).through(e.host, percentile).Service; got != want {
			t.Errorf("percentile %d goes to %q, want %q", percentile, got, want)
		}
	}
	for id, own := range e.Upstreams["checkout"].targets {
		if e.host.targets[e.UpstreamTo("shop").ScopedID(id)] != own || e.host.targets[e.UpstreamTo("checkout").ScopedID(id)] != own {
			t.Error("checkout has the limits of shop, whose router also leads to it")
		}
	}
}

func prefixRule(prefix, filters, service string) string {
	return fmt.Sprintf(`{"Matches":[{"Path":{"Match":"prefix","Value":%q}}],"Filters":{%s},"Services":[{"Name":%q}]}`, prefix, filters, service)
}

func jwtRule(prefix, service string) string {
	return prefixRule(prefix, `"JWT":{"Providers":[{"Name":"idp"}]}`, service)
}

func TestRewritesDoNotRespellProtectedPaths(t *testing.T) {
	for _, service := range []string{"shop", "checkout"} {
		for _, rewrite := range []string{"/a/%70riv", "/a/./priv", "/a/x/../priv", "/a;x/priv", "/a//priv", `/a\priv`, "/a/%", "/a/x/."} {
			e := newEdge(t, prefixRule("/", "", "shop")+","+jwtRule("/a/priv", service),
				fmt.Sprintf(`{"Match":{"HTTP":{"PathPrefix":"/x"}},"Destination":{"Service":%q,"PrefixRewrite":%q}}`, service, rewrite))
			if h := (hop{Path: "/x"}).through(e.host, 0); h.Path != "/x" || !strings.Contains(e.problems, "JWT requirement of rule 1") {
				t.Errorf("%s of %s: got %+v and the problems %s", rewrite, service, h, e.problems)
			}
		}
	}
}

func TestChainsDoNotBypassJWTs(t *testing.T) {
	for kind, link := range map[string]func(from, to string) wire.ConfigEntry{
		"split": func(from, to string) wire.ConfigEntry {
			return &api.ServiceSplitterConfigEntry{Kind: api.ServiceSplitter, Name: from, Splits: []api.ServiceSplit{{Weight: 50}, {Weight: 50, Service: to}}}
		},
		"redirect": func(from, to string) wire.ConfigEntry {
			return &api.ServiceResolverConfigEntry{Kind: api.ServiceResolver, Name: from, Redirect: &api.ServiceResolverRedirect{Service: to}}
		},
		"failover": func(from, to string) wire.ConfigEntry {
			return &api.ServiceResolverConfigEntry{Kind: api.ServiceResolver, Name: from, Failover: map[string]api.ServiceResolverFailover{"*": {Service: to}}}
		},
	} {
		open, protected := prefixRule("/", "", "shop")+",", jwtRule("/admin", "checkout")
		toCheckout, canary := []wire.ConfigEntry{link("shop", "checkout")}, link("shop", "shop-v2")
		shared := func(to string) []wire.ConfigEntry { return []wire.ConfigEntry{link("shop", to), link("checkout", to)} }
		const both = `"Services":[{"Name":"shop"},{"Name":"checkout"}]}`
		for name, c := range map[string]struct {
			rules            string
			entries          []wire.ConfigEntry
			closed, reported bool
		}{
			"protected neighbor":    {open + protected, toCheckout, true, true},
			"same JWT":              {jwtRule("/", "shop") + "," + protected, toCheckout, false, false},
			"rule names both":       {`{"Services":[{"Name":"shop"},{"Name":"checkout"}]},` + protected, toCheckout, false, false},
			"own canary":            {open + jwtRule("/admin", "shop"), []wire.ConfigEntry{canary}, false, false},
			"named by a neighbor":   {open + protected, []wire.ConfigEntry{canary, link("checkout", "shop")}, false, false},
			"neighbor's canary":     {open + protected, shared("checkout-v2"), true, true},
			"shared backend":        {open + protected, shared("backend"), false, true},
			"name without a dash":   {open + protected, shared("shopping"), false, true},
			"canary, same JWT":      {jwtRule("/", "shop") + "," + protected, shared("checkout-v2"), false, false},
			"claimed by a neighbor": {open + protected, shared("shop-v2"), false, false},
			"shared by one rule":    {`{` + both + `,{"Matches":[{"Path":{"Match":"prefix","Value":"/a"}}],"Filters":{"JWT":{"Providers":[{"Name":"idp"}]}},` + both, shared("spare"), false, false},
			"one service of two":    {`{"Services":[{"Name":"shop"},{"Name":"checkout"}]},` + jwtRule("/admin", "shop-v2"), []wire.ConfigEntry{canary}, false, true},
		} {
			e, h := newEdge(t, c.rules, "", c.entries...), hop{Path: "/"}
			_, err := e.policies.Allow(e.host, h.request(), nil)
			if refused := c.closed && kind == "redirect"; (err != nil) != refused || strings.Contains(e.problems, "JWT requirement of rule 1") != c.reported {
				t.Errorf("%s, %s: got the error %v and the problems %s", kind, name, err, e.problems)
			}
			if got := e.reached(h); c.closed && err == nil && got != "shop /" {
				t.Errorf("%s, %s: the request can reach %s", kind, name, got)
			}
			if name == "one service of two" && kind == "redirect" && h.through(e.host, 0).Service != "checkout" {
				t.Errorf("%s, %s: shop keeps its share", kind, name)
			}
		}
	}
}

func TestRoutesToTargetsOfProtectedChains(t *testing.T) {
	failover := func(from, to string) wire.ConfigEntry {
		return &api.ServiceResolverConfigEntry{Kind: api.ServiceResolver, Name: from, Failover: map[string]api.ServiceResolverFailover{"*": {Service: to}}}
	}
	for name, c := range map[string]struct {
		target, want string
		more         []wire.ConfigEntry
	}{
		"neighbor's canary":     {"canary", "shop", nil},
		"behind an idle link":   {"checkout-v2", "shop", []wire.ConfigEntry{failover("shop", "checkout-v2")}},
		"shared fallback":       {"spare", "shop", []wire.ConfigEntry{failover("shop", "spare")}},
		"claimed by a neighbor": {"shop-search", "shop-search", nil},
	} {
		route := fmt.Sprintf(`{"Match":{"HTTP":{"PathPrefix":"/x"}},"Destination":{"Service":%q,"PrefixRewrite":"/admin"}}`, c.target)
		e := newEdge(t, prefixRule("/", "", "shop")+","+jwtRule("/admin", "checkout"), route, append(c.more, failover("checkout", c.target))...)
		h, got := hop{Path: "/x"}, ""
		if allowed, _ := e.policies.Allow(e.host, h.request(), nil); allowed {
			got = h.through(e.host, 0).Service
		}
		if got != c.want || strings.Contains(e.problems, "JWT requirement of rule 1") == (got == c.target) {
			t.Errorf("%s: the request reaches %q, want %q; the problems are %s", name, got, c.want, e.problems)
		}
	}
}

// reached lists the services that can receive a request through any split or failover, followed by its path.
func (e *edge) reached(h hop) string {
	var services []string
	for percentile := range 100 {
		if route, ok := e.host.Route(h.request(), func(n int) int { return n * percentile / 100 }); ok {
			for _, id := range append([]string{route.Target}, route.Failover...) {
				services = append(services, e.host.targets[id].Service)
			}
		}
	}
	slices.Sort(services)
	return strings.Join(append(slices.Compact(services), h.through(e.host, 0).Path), " ")
}

func TestRewriteLosesOnlySharedTargets(t *testing.T) {
	failover := func(from string, to ...api.ServiceResolverFailoverTarget) wire.ConfigEntry {
		return &api.ServiceResolverConfigEntry{Kind: api.ServiceResolver, Name: from, Failover: map[string]api.ServiceResolverFailover{"*": {Targets: to}}}
	}
	split := func(own float32) wire.ConfigEntry {
		return &api.ServiceSplitterConfigEntry{Kind: api.ServiceSplitter, Name: "shop", Splits: []api.ServiceSplit{{Weight: own}, {Weight: 100 - own, Service: "spare"}}}
	}
	spare, backup := api.ServiceResolverFailoverTarget{Service: "spare"}, api.ServiceResolverFailoverTarget{Service: "backup"}
	for name, c := range map[string]struct {
		entry                     wire.ConfigEntry
		healthy, rewritten, other string
		fails                     bool
	}{
		"nothing shared":  {failover("shop", backup), "backup", "backup shop /admin", "backup shop /", false},
		"idle failover":   {failover("shop", spare, backup), "backup spare", "backup shop /admin", "backup shop spare /", false},
		"needed failover": {failover("shop", spare), "spare", "shop /admin", "shop spare /", true},
		"split":           {split(10), "shop spare", "shop /admin", "shop spare /", false},
		"whole split":     {split(0), "shop spare", "spare /x/admin", "spare /", true},
	} {
		e := newEdge(t, prefixRule("/", "", "shop")+","+jwtRule("/admin", "checkout"),
			`{"Match":{"HTTP":{"PathPrefix":"/x/"}},"Destination":{"PrefixRewrite":"/"}}`, c.entry, failover("checkout", spare))
		if rewritten, other := e.reached(hop{Path: "/x/admin"}), e.reached(hop{Path: "/"}); rewritten != c.rewritten || other != c.other {
			t.Errorf("%s: rewritten requests reach %q, and others %q", name, rewritten, other)
		}
		for service := range strings.FieldsSeq(c.healthy) {
			e.UpstreamTo("shop").Targets[service+".default.default.dc1"].Instances = &proxy.Instances{Nodes: wire.CheckServiceNodes{{Service: &wire.NodeService{}}}}
		}
		_, problems := e.APIPorts()
		if status := proxy.Refusals(errors.Join(problems...)); (status != nil) != c.fails {
			t.Errorf("%s: the status reports %q", name, status)
		}
	}
}

func TestAPIGatewayWithoutBoundRoute(t *testing.T) {
	snap := newEdge(t, prefixRule("/", "", "shop"), "").Snapshot
	snap.Service.Kind, snap.Inbound = wire.ServiceKindAPIGateway, nil
	l := snap.API.Listeners[0]
	l.HTTPRoutes, l.Unbound = nil, l.HTTPRoutes
	plan := New(snap, nil)
	if len(plan.Listeners) != 1 {
		t.Fatalf("the listeners are %v", plan.Listeners)
	}
	for _, listener := range plan.Listeners {
		at := listener.Match("")
		if allowed, err := at.Policies.Allow(at.Hosts.Find("h"), hop{Path: "/"}.request(), nil); allowed || err == nil || !strings.Contains(fmt.Sprint(plan.Problems), "is not bound") {
			t.Errorf("allowed %t, with the error %v and the problems %v", allowed, err, plan.Problems)
		}
	}
}

func TestWorkOnRoutersIsBounded(t *testing.T) {
	for name, c := range map[string]struct {
		rules, routes int
		match         string
		bounded       bool
	}{
		"many regexes":   {1, tier.Size(300, 3000), `"PathRegex":"/a+/%d/.*"`, false},
		"never matching": {400, 2000, `"PathPrefix":"/b%d"`, true},
		"too complex":    {5, 200, `"PathRegex":"/(a*a?|a+b?)*(.*a){50}%d"`, true},
		"header regexes": {50, 100, `"Header":[{"Name":"x","Regex":"b{900}%d"}]`, true},
	} {
		t.Run(name, func(t *testing.T) {
			var rules, routes []string
			for i := range c.rules {
				rules = append(rules, prefixRule(fmt.Sprintf("/%d/", i), `"Headers":[{"Set":{"x":"1"}}],"URLRewrite":{"Path":"/aaaaaaaaaaaaaaaaaaaa/"}`, "shop"))
			}
			for i := range c.routes {
				routes = append(routes, fmt.Sprintf(`{"Match":{"HTTP":{`+c.match+`}}}`, i))
			}
			e := newEdge(t, strings.Join(rules, ","), strings.Join(routes, ","))
			if strings.Contains(e.problems, "too much work") != c.bounded || (hop{Path: "/0/", Header: http.Header{}}).through(e.host, 0).Service != "shop" {
				t.Errorf("the problems are %.300s", e.problems)
			}
		})
	}
}

func TestServiceNamedLikeAnotherChainsSubset(t *testing.T) {
	e := newEdge(t, `{"Services": [{"Name": "shop"}]}`, "",
		&api.ServiceResolverConfigEntry{Kind: api.ServiceResolver, Name: "checkout", DefaultSubset: "v1", Subsets: map[string]api.ServiceResolverSubset{"v1": {}}},
		&api.ServiceResolverConfigEntry{Kind: api.ServiceResolver, Name: "shop", Redirect: &api.ServiceResolverRedirect{Service: "v1.checkout"}})
	if got := e.reached(hop{Path: "/"}); got != "v1.checkout /" {
		t.Errorf("the request reaches %q", got)
	}
}
