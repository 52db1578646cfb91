package envoy

import (
	"bytes"
	"encoding/json"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"
	"google.golang.org/protobuf/proto"

	"github.com/actor-consul/consul/actors/lib/mesh/envoytype"
	"github.com/actor-consul/consul/messages/wire"
)

// text returns a message as compact JSON.
func text(t *testing.T, m proto.Message) string {
	t.Helper()
	spaced, err := envoytype.Text(m)
	if err != nil {
		t.Fatal(err)
	}
	var compact bytes.Buffer
	if err := json.Compact(&compact, []byte(spaced)); err != nil {
		t.Fatal(err)
	}
	return compact.String()
}

func resolver(target string, requestTimeout time.Duration) *wire.DiscoveryNode {
	return &wire.DiscoveryNode{Type: "resolver", Resolver: &wire.DiscoveryResolver{Target: target, RequestTimeout: requestTimeout}}
}

func TestChainRoutes(t *testing.T) {
	http := func(m api.ServiceRouteHTTPMatch) *api.ServiceRouteMatch { return &api.ServiceRouteMatch{HTTP: &m} }
	nodes := map[string]*wire.DiscoveryNode{
		"a": resolver("a", 0), "slow": resolver("slow", time.Minute), "quick": resolver("quick", time.Second), "gone": resolver("gone", 0),
		"thirds": {Type: "splitter", Splits: []*wire.DiscoverySplit{{Weight: 33.33, NextNode: "a"}, {Weight: 33.33, NextNode: "slow"}, {Weight: 33.33, NextNode: "quick"}}},
		"quick or not": {Type: "splitter", Splits: []*wire.DiscoverySplit{{Weight: 60, NextNode: "quick"}, {Weight: 40, NextNode: "a", Definition: &api.ServiceSplit{
			RequestHeaders: &api.HTTPHeaderModifiers{Set: map[string]string{"z": "1", "b": "2"}, Remove: []string{"c"}},
		}}}},
		"half gone": {Type: "splitter", Splits: []*wire.DiscoverySplit{{Weight: 50, NextNode: "gone"}, {Weight: 50, NextNode: "a"}}},
		"hash": {Type: "resolver", Resolver: &wire.DiscoveryResolver{Target: "a"}, LoadBalancer: &api.LoadBalancer{Policy: "maglev", HashPolicies: []api.HashPolicy{
			{Field: "cookie", FieldValue: "c", CookieConfig: &api.CookieConfig{Session: true}, Terminal: true}, {Field: "moon"}, {SourceIP: true},
		}}},
	}
	tests := []struct {
		name, start string
		routes      []*wire.DiscoveryRoute
		want        []string
	}{
		{name: "a resolver", start: "a", want: []string{`{"match":{"prefix":"/"},"route":{"cluster":"to a"}}`}},
		{name: "a time limit", start: "slow", want: []string{`{"match":{"prefix":"/"},"route":{"cluster":"to slow","timeout":"60s"}}`}},
		{name: "a target without a cluster", start: "gone"},
		{name: "an unknown node", start: "?"},
		{
			name: "weights that rounding has left short, and the longest of several time limits", start: "thirds",
			want: []string{`{"match":{"prefix":"/"},"route":{"weightedClusters":{"clusters":[{"name":"to a","weight":3334},{"name":"to slow","weight":3333},{"name":"to quick","weight":3333}]},"timeout":"60s"}}`},
		},
		{
			name: "a split without a time limit keeps Envoy's", start: "quick or not",
			want: []string{`{"match":{"prefix":"/"},"route":{"weightedClusters":{"clusters":[{"name":"to quick","weight":6000},{"name":"to a","weight":4000,"requestHeadersToAdd":[{"header":{"key":"b","value":"2"},"appendAction":"OVERWRITE_IF_EXISTS_OR_ADD"},{"header":{"key":"z","value":"1"},"appendAction":"OVERWRITE_IF_EXISTS_OR_ADD"}],"requestHeadersToRemove":["c"]}]}}}`},
		},
		{
			name: "a split without a cluster leaves its share to the first one", start: "half gone",
			want: []string{`{"match":{"prefix":"/"},"route":{"weightedClusters":{"clusters":[{"name":"to a","weight":10000}]}}}`},
		},
		{
			name: "hash policies", start: "hash",
			want: []string{`{"match":{"prefix":"/"},"route":{"cluster":"to a","hashPolicy":[{"cookie":{"name":"c","ttl":"0s"},"terminal":true},{"connectionProperties":{"sourceIp":true}}]}}`},
		},
		{
			name: "a router", start: "router",
			routes: []*wire.DiscoveryRoute{
				{Definition: &api.ServiceRoute{Match: http(api.ServiceRouteHTTPMatch{PathExact: "/x", CaseInsensitive: true})}, NextNode: "slow"},
				{Definition: &api.ServiceRoute{
					Match:       http(api.ServiceRouteHTTPMatch{PathRegex: "/x+", Methods: []string{"GET", "PUT"}, Header: []api.ServiceRouteHTTPMatchHeader{{Name: "h", Suffix: "s", Invert: true}, {Name: "empty"}}}),
					Destination: &api.ServiceRouteDestination{RequestTimeout: time.Second, PrefixRewrite: "/", RetryOn: []string{"connect-failure"}, RetryOnConnectFailure: true, RetryOnStatusCodes: []uint32{503}},
				}, NextNode: "slow"},
				{Definition: &api.ServiceRoute{}, NextNode: "gone"},
				{Definition: &api.ServiceRoute{Match: http(api.ServiceRouteHTTPMatch{QueryParam: []api.ServiceRouteHTTPMatchQueryParam{{Name: "q", Present: true}}})}, NextNode: "a"},
			},
			want: []string{
				`{"match":{"path":"/x","caseSensitive":false},"route":{"cluster":"to slow","timeout":"60s"}}`,
				`{"match":{"safeRegex":{"regex":"/x+"},"headers":[{"name":"h","stringMatch":{"suffix":"s"},"invertMatch":true},{"name":":method","stringMatch":{"safeRegex":{"regex":"GET|PUT"}}}]},` +
					`"route":{"cluster":"to slow","prefixRewrite":"/","timeout":"1s","retryPolicy":{"retryOn":"connect-failure,retriable-status-codes","retriableStatusCodes":[503]}}}`,
				`{"match":{"prefix":"/"},"directResponse":{"status":503,"body":{"inlineString":"no healthy upstream"}}}`,
				`{"match":{"prefix":"/","queryParameters":[{"name":"q","presentMatch":true}]},"route":{"cluster":"to a"}}`,
			},
		},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			nodes["router"] = &wire.DiscoveryNode{Type: "router", Routes: tt.routes}
			got := chainRoutes(&wire.DiscoveryChain{StartNode: tt.start, Nodes: nodes}, func(r *wire.DiscoveryResolver) string {
				if r.Target == "gone" {
					return ""
				}
				return "to " + r.Target
			})
			if len(got) != len(tt.want) {
				t.Fatalf("%d routes, want %d: %v", len(got), len(tt.want), got)
			}
			for i, r := range got {
				if text(t, r) != tt.want[i] {
					t.Errorf("route %d\n got %s\nwant %s", i, text(t, r), tt.want[i])
				}
			}
		})
	}
}
