package proxy

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/wire"
)

func TestBuiltInReportsHeaderVariables(t *testing.T) {
	set := func(name string) *api.HTTPHeaderModifiers {
		return &api.HTTPHeaderModifiers{Set: map[string]string{name: "%TRACE_ID%", "Supported": "%PROTOCOL%"}}
	}
	filters := api.HTTPFilters{Headers: []api.HTTPHeaderFilter{{Add: set("Rule").Set}}}
	snap := &Snapshot{
		Node: &wire.Node{}, Service: &wire.NodeService{Kind: wire.ServiceKindIngressGateway},
		Upstreams: []*Upstream{{ID: "db", Chain: &Chain{DiscoveryChain: &wire.DiscoveryChain{Nodes: map[string]*wire.DiscoveryNode{"": {
			Routes: []*wire.DiscoveryRoute{{Definition: &api.ServiceRoute{Destination: &api.ServiceRouteDestination{RequestHeaders: set("Route")}}}},
			Splits: []*wire.DiscoverySplit{{Definition: &api.ServiceSplit{ResponseHeaders: set("Split")}}},
		}}}}}},
		Ingress: &Ingress{Services: []IngressService{{Name: "web", IngressService: &api.IngressService{RequestHeaders: set("Ingress")}}}},
		API:     &API{Listeners: []*APIListener{{HTTPRoutes: []*api.HTTPRouteConfigEntry{{Name: "r", Rules: []api.HTTPRouteRule{{Filters: filters}}}}}}},
	}
	got := fmt.Sprint(errors.Join(snap.BuiltIn().Problems...))
	for _, want := range []string{"Route of upstream db", "Split of upstream db", "Ingress of service web", "Rule of route r is omitted, because it uses %TRACE_ID%"} {
		if !strings.Contains(got, want) || strings.Contains(got, "Supported") {
			t.Errorf("want %q, and nothing about the supported variable, in:\n%s", want, got)
		}
	}
}
