package envoy

import (
	"errors"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

// Earlier releases stored routes that Envoy rejects. They must not affect the service's other routes.
func TestStoredRoutesThatEnvoyRejects(t *testing.T) {
	u := upstreamTo("db", 9191)
	snap, chain := httpSidecar(u), u.Chain.DiscoveryChain
	target := chain.StartNode
	route := func(match api.ServiceRouteHTTPMatch, next, name, value string) *wire.DiscoveryRoute {
		return &wire.DiscoveryRoute{NextNode: next, Definition: &api.ServiceRoute{
			Match:       &api.ServiceRouteMatch{HTTP: &match},
			Destination: &api.ServiceRouteDestination{RequestHeaders: &api.HTTPHeaderModifiers{Set: map[string]string{name: value}, Remove: []string{"host"}}},
		}}
	}
	chain.Nodes["negative"] = &wire.DiscoveryNode{Splits: []*wire.DiscoverySplit{{Weight: 150, NextNode: target}, {Weight: -50, NextNode: target}}}
	chain.Nodes["router"] = &wire.DiscoveryNode{Routes: []*wire.DiscoveryRoute{
		route(api.ServiceRouteHTTPMatch{PathPrefix: "/host"}, target, "Host", "a.test"),
		route(api.ServiceRouteHTTPMatch{PathPrefix: "/line"}, target, "x", "a\n"),
		route(api.ServiceRouteHTTPMatch{PathRegex: "("}, target, "x", "a"),
		route(api.ServiceRouteHTTPMatch{PathPrefix: "/split"}, "negative", "x", "a"),
		route(api.ServiceRouteHTTPMatch{PathPrefix: "/"}, target, "x", "100%"),
	}}
	chain.StartNode, chain.Default = "router", false
	u.Chain = proxy.NewChain(chain)
	built, err := new(Builder).Build(snap)
	for _, err := range []error{err, errors.Join(snap.BuiltIn().Problems...)} {
		for _, want := range []string{`route 1 of the service "db" refuses traffic`, `route 2 of the service "db" matches no request`, "split 1: Weight"} {
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("the problems are %v, want %q", err, want)
			}
		}
	}
	const unavailable = `"directResponse":{"status":503,"body":{"inlineString":"nohealthyupstream"}}}`
	want := `"routes":[{"match":{"prefix":"/host"},"route":{"cluster":"` + dbCluster + `","hostRewriteLiteral":"a.test"`
	got := plain(t, built.Of[Route]["db"])
	for _, want := range []string{want, `{"match":{"prefix":"/line"},` + unavailable + `,{"match":{"prefix":"/split"},` + unavailable, `"value":"100%%"`} {
		if !strings.Contains(got, want) || strings.Contains(got, "ToRemove") {
			t.Errorf("the routes are\n%s\nwant\n%s", got, want)
		}
	}
	if len(chain.Nodes["router"].Routes) != 5 || chain.StartNode != "router" {
		t.Error("the compiled chain was modified")
	}
}
