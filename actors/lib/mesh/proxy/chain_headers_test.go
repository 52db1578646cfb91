package proxy

import (
	"reflect"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/routecheck"
	"github.com/actor-consul/consul/messages/wire"
)

func TestChainsCannotReadCallers(t *testing.T) {
	for _, value := range []string{
		"%ENVIRONMENT(CONSUL_HTTP_TOKEN)%", "a %PROTOCOL% %ENVIRONMENT(A):4%", "%DYNAMIC_METADATA(envoy.filters.http.jwt_authn)%", "%FILTER_STATE(a)%",
		"%UPSTREAM_FILTER_STATE(a)%", "%PER_REQUEST_STATE(a)%", "%CLUSTER_METADATA(a)%", `%%UPSTREAM_METADATA(["\u0025ENVIRONMENT(A"])%%`,
	} {
		m := &api.HTTPHeaderModifiers{Add: map[string]string{"a": value}, Set: map[string]string{"b": value, "c": "%PROTOCOL%"}}
		to, split := &api.ServiceRouteDestination{RequestHeaders: m, ResponseHeaders: m}, &api.ServiceSplit{RequestHeaders: m, ResponseHeaders: m}
		if routecheck.Written.Destination(to) == nil || routecheck.Written.Split(split) == nil {
			t.Errorf("%s can be written", value)
		}
		if err := routecheck.Written.Headers(m, m); err != nil {
			t.Errorf("%s is rejected at a gateway: %v", value, err)
		}
		chain := NewChain(&wire.DiscoveryChain{StartNode: "router", Nodes: map[string]*wire.DiscoveryNode{
			"router":   {Routes: []*wire.DiscoveryRoute{{Definition: &api.ServiceRoute{Destination: to}, NextNode: "splitter"}}},
			"splitter": {Splits: []*wire.DiscoverySplit{{Definition: split, Weight: 100}}},
		}})
		var got []*api.HTTPHeaderModifiers
		chain.eachHeaderChange("", func(_ string, changes ...*api.HTTPHeaderModifiers) { got = append(got, changes...) })
		want := &api.HTTPHeaderModifiers{Add: map[string]string{}, Set: map[string]string{"c": "%PROTOCOL%"}, Remove: []string{"b"}}
		if !reflect.DeepEqual(got, []*api.HTTPHeaderModifiers{want, want, want, want}) || len(chain.Problems) != 8 {
			t.Errorf("%s: a stored chain has the changes %+v and the problems %q", value, got, chain.Problems)
		}
		if to.RequestHeaders != m || split.RequestHeaders != m || m.Set["b"] != value {
			t.Errorf("%s: the stored entry was modified", value)
		}
	}
}
