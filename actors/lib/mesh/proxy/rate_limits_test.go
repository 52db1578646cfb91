package proxy

import (
	"fmt"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/wire"
)

func TestRateLimitsWithoutEffect(t *testing.T) {
	limits := &api.RateLimits{InstanceLevel: api.InstanceLevelRateLimits{RequestsPerSecond: 3, Routes: []api.InstanceLevelRouteRateLimits{
		{PathRegex: "(", RequestsPerSecond: 1}, {PathPrefix: "/a", RequestsPerSecond: 2},
	}}}
	for _, c := range []struct {
		config  map[string]any
		behind  *LinkedService
		rules   int
		problem string
	}{
		{map[string]any{"protocol": "http"}, nil, 2, "Routes[0] has no effect"},
		{nil, nil, 0, "the service's protocol is tcp"},
		{map[string]any{"protocol": "http", "envoy_public_listener_json": "{}"}, nil, 0, "envoy_public_listener_json replaces the listener"},
		{nil, &LinkedService{}, 0, "behind a terminating gateway"},
	} {
		snap := &Snapshot{Service: &wire.NodeService{Proxy: wire.ConnectProxyConfig{Config: c.config}}, Inbound: []*Inbound{{RateLimits: limits, Behind: c.behind}}}
		if got := snap.RateLimits(); len(got.Rules) != c.rules || !strings.Contains(fmt.Sprint(got.Problems), c.problem) {
			t.Errorf("got %+v, want %d rules and the problem %q", got, c.rules, c.problem)
		}
		if snap.SidecarNormalization().InsecureDisablePathNormalization {
			t.Error("a route has a limit, but paths are not normalized")
		}
	}
}
