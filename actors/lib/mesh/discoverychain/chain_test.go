package discoverychain

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/wire"
)

// entriesOf returns a function that finds these entries.
func entriesOf(all ...wire.ConfigEntry) Entries {
	return func(kind, name string) wire.ConfigEntry {
		for _, e := range all {
			if e.GetKind() == kind && e.GetName() == name {
				return e
			}
		}
		return nil
	}
}

func defaults(name, protocol string) *api.ServiceConfigEntry {
	return &api.ServiceConfigEntry{Kind: api.ServiceDefaults, Name: name, Protocol: protocol}
}

func resolver(name string, change func(*api.ServiceResolverConfigEntry)) *api.ServiceResolverConfigEntry {
	r := &api.ServiceResolverConfigEntry{Kind: api.ServiceResolver, Name: name}
	change(r)
	return r
}

func redirect(from, to string) *api.ServiceResolverConfigEntry {
	return resolver(from, func(r *api.ServiceResolverConfigEntry) { r.Redirect = &api.ServiceResolverRedirect{Service: to} })
}

func splitter(name string, to ...string) *api.ServiceSplitterConfigEntry {
	s := &api.ServiceSplitterConfigEntry{Kind: api.ServiceSplitter, Name: name}
	for _, service := range to {
		s.Splits = append(s.Splits, api.ServiceSplit{Service: service, Weight: 100 / float32(len(to))})
	}
	return s
}

var allHTTP = &api.ProxyConfigEntry{Kind: api.ProxyDefaults, Name: api.ProxyConfigGlobal, Config: map[string]any{"Protocol": "HTTP"}}

func TestCheck(t *testing.T) {
	router := &api.ServiceRouterConfigEntry{Kind: api.ServiceRouter, Name: "web", Routes: []api.ServiceRoute{{Destination: &api.ServiceRouteDestination{Service: "api"}}}}
	for name, tt := range map[string]struct {
		entries []wire.ConfigEntry
		want    string
	}{
		"no_entries": {nil, "tcp direct: web"},
		"redirect":   {[]wire.ConfigEntry{redirect("web", "api")}, "tcp direct: api"},
		"failover": {[]wire.ConfigEntry{resolver("web", func(r *api.ServiceResolverConfigEntry) {
			r.Failover = map[string]api.ServiceResolverFailover{"*": {Datacenters: []string{"dc2"}}}
		})}, "tcp direct: web"},
		"splitter":             {[]wire.ConfigEntry{allHTTP, splitter("web", "web", "api")}, "http: api, web"},
		"router_and_splitter":  {[]wire.ConfigEntry{allHTTP, router, splitter("api", "v1", "v2")}, "http: v1, v2, web"},
		"splitter_of_tcp":      {[]wire.ConfigEntry{splitter("web", "api")}, `discovery chain "web" uses a protocol "tcp" that does not permit advanced routing or splitting behavior`},
		"different_protocols":  {[]wire.ConfigEntry{redirect("web", "api"), defaults("api", "grpc")}, `discovery chain "web" uses inconsistent protocols; service "api" has "grpc" which is not "tcp"`},
		"redirects_in_circles": {[]wire.ConfigEntry{redirect("web", "api"), redirect("api", "web")}, "detected circular resolver redirect: [web.default.default.dc1 -> api.default.default.dc1 -> web.default.default.dc1]"},
		"splitters_in_circles": {[]wire.ConfigEntry{allHTTP, splitter("web", "api"), splitter("api", "web")}, "detected circular reference: [splitter:web.default.default -> splitter:api.default.default -> splitter:web.default.default]"},
		"no_such_subset": {[]wire.ConfigEntry{resolver("web", func(r *api.ServiceResolverConfigEntry) { r.DefaultSubset = "v1" })},
			`service "web" does not have a subset named "v1"`},
	} {
		t.Run(name, func(t *testing.T) {
			o, err := Check(entriesOf(tt.entries...), "web")
			got := fmt.Sprint(err)
			if err == nil {
				var names []string
				for _, target := range o.Targets {
					names = append(names, target.Service)
				}
				got = fmt.Sprintf("%s%s: %s", o.Protocol, map[bool]string{true: " direct"}[o.Direct], strings.Join(names, ", "))
			}
			if got != tt.want {
				t.Errorf("%s, want %s", got, tt.want)
			}
		})
	}
}

// TestCompile lists every path from the first node of web's chain to a target.
func TestCompile(t *testing.T) {
	web := func(change func(*api.ServiceResolverConfigEntry)) []wire.ConfigEntry {
		return []wire.ConfigEntry{resolver("web", change)}
	}
	subsets := map[string]api.ServiceResolverSubset{"v1": {}, "v2": {OnlyPassing: true}}
	for name, tt := range map[string]struct {
		entries   []wire.ConfigEntry
		overrides Overrides
		want      string
	}{
		"no_entries":     {nil, Overrides{}, "tcp default | web.default.default.dc2"},
		"empty_entry":    {web(func(*api.ServiceResolverConfigEntry) {}), Overrides{}, "tcp default | web.default.default.dc2"},
		"default_subset": {web(func(r *api.ServiceResolverConfigEntry) { r.Subsets, r.DefaultSubset = subsets, "v2" }), Overrides{}, "tcp | v2.web.default.default.dc2"},
		"failover": {web(func(r *api.ServiceResolverConfigEntry) {
			r.Subsets, r.Failover = subsets, map[string]api.ServiceResolverFailover{"*": {Targets: []api.ServiceResolverFailoverTarget{{ServiceSubset: "v1"}, {Datacenter: "dc2"}, {Datacenter: "dc3"}, {Peer: "east"}}}}
		}), Overrides{}, "tcp | web.default.default.dc2, else v1.web.default.default.dc2, else web.default.default.dc3, else web.default.default.external.east"},
		"redirect_after_failover": {append(web(func(r *api.ServiceResolverConfigEntry) {
			r.Failover = map[string]api.ServiceResolverFailover{"*": {Service: "old"}}
		}), redirect("old", "new")), Overrides{}, "tcp | web.default.default.dc2, else new.default.default.dc2"},
		"nested_splitters": {[]wire.ConfigEntry{allHTTP, splitter("web", "a", "b"), splitter("a", "c", "d", "e")}, Overrides{},
			"http | 16.66 c.default.default.dc2 | 16.67 d.default.default.dc2 | 16.67 e.default.default.dc2 | 50 b.default.default.dc2"},
		"splitter_for_tcp_only": {[]wire.ConfigEntry{allHTTP, splitter("web", "a", "b")}, Overrides{Protocol: "tcp"}, "tcp 96f2c150 default | web.default.default.dc2"},
		"same_protocol":         {nil, Overrides{Protocol: "tcp", ConnectTimeout: 5 * time.Second}, "tcp default | web.default.default.dc2"},
		"all_overrides":         {nil, Overrides{Protocol: "http2", ConnectTimeout: 33 * time.Second, MeshGateway: api.MeshGatewayModeRemote}, "http2 238d225d default | web.default.default.dc2"},
	} {
		t.Run(name, func(t *testing.T) {
			c, err := Compile(entriesOf(tt.entries...), Request{Service: "web", Datacenter: "dc2", TrustDomain: "x.consul", Overrides: tt.overrides})
			if err != nil {
				t.Fatal(err)
			}
			got := strings.Join(slices.DeleteFunc([]string{c.Protocol, c.CustomizationHash, map[bool]string{true: "default"}[c.Default]}, func(s string) bool { return s == "" }), " ")
			if got += ways(c, c.StartNode); got != tt.want {
				t.Errorf("%s\nwant %s", got, tt.want)
			}
		})
	}
}

func ways(c *wire.DiscoveryChain, node string) string {
	n := c.Nodes[node]
	if n.Resolver != nil {
		text := " | " + c.Targets[n.Resolver.Target].ID
		if n.Resolver.Failover != nil {
			text += ", else " + strings.Join(n.Resolver.Failover.Targets, ", else ")
		}
		return text
	}
	text := ""
	for _, route := range n.Routes {
		text += ways(c, route.NextNode)
	}
	for _, s := range n.Splits {
		text += fmt.Sprint(" | ", s.Weight, " ") + strings.TrimPrefix(ways(c, s.NextNode), " | ")
	}
	return text
}

// TestSplitHeaders merges splitters that change headers.
func TestSplitHeaders(t *testing.T) {
	outer, inner := splitter("web", "a"), splitter("a", "b")
	outer.Splits[0].RequestHeaders = &api.HTTPHeaderModifiers{Set: map[string]string{"by": "outer", "outer": "1"}, Remove: []string{"x"}}
	outer.Splits[0].ResponseHeaders = &api.HTTPHeaderModifiers{Set: map[string]string{"by": "outer"}}
	inner.Splits[0].RequestHeaders = &api.HTTPHeaderModifiers{Set: map[string]string{"by": "inner"}, Remove: []string{"x", "y"}}
	inner.Splits[0].ResponseHeaders = &api.HTTPHeaderModifiers{Set: map[string]string{"by": "inner"}}
	c, err := Compile(entriesOf(allHTTP, outer, inner), Request{Service: "web", Datacenter: "dc1"})
	if err != nil {
		t.Fatal(err)
	}
	got, _ := json.Marshal(c.Nodes[c.StartNode].Splits[0].Definition)
	const want = `{"Weight":100,"Service":"b","RequestHeaders":{"Set":{"by":"inner","outer":"1"},"Remove":["x","y"]},"ResponseHeaders":{"Set":{"by":"outer"}}}`
	if string(got) != want {
		t.Errorf("%s\nwant %s", got, want)
	}
}

// TestManySplits checks that a few entries cannot produce a chain that exhausts memory.
func TestManySplits(t *testing.T) {
	entries := map[string]wire.ConfigEntry{}
	for i := range 40 {
		for _, side := range "ab" {
			name := fmt.Sprint(string(side), i)
			entries[name] = splitter(name, fmt.Sprint("a", i+1), fmt.Sprint("b", i+1))
		}
	}
	find := entriesOf(append(slices.Collect(maps.Values(entries)), allHTTP)...)
	if o, err := Check(find, "a0"); err != nil || len(o.Targets) != 2 {
		t.Errorf("the check of an entry: %+v, %v", o, err)
	}
	if _, err := Compile(find, Request{Service: "a0", Datacenter: "dc1"}); err == nil || !strings.Contains(err.Error(), "more than 10000 destinations") {
		t.Errorf("the chain: %v", err)
	}
}

// TestPeakEWMA checks that the chain carries the choice without a policy name that Consul's agents would reject.
func TestPeakEWMA(t *testing.T) {
	byLatency := resolver("api", func(r *api.ServiceResolverConfigEntry) {
		r.LoadBalancer, r.Meta = &api.LoadBalancer{Policy: "least_request"}, map[string]string{wire.MetaLeastRequestCost: wire.PeakEWMA}
	})
	c, err := Compile(entriesOf(redirect("web", "api"), byLatency), Request{Service: "web", Datacenter: "dc1"})
	if err != nil {
		t.Fatal(err)
	}
	if node := c.Nodes[c.StartNode]; !node.PeakEWMA || node.LoadBalancer.Policy != "least_request" {
		t.Errorf("PeakEWMA is %t with the policy %q", node.PeakEWMA, node.LoadBalancer.Policy)
	}
}
