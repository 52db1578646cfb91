package ui

import (
	"strings"
	"testing"

	"github.com/actor-consul/consul/messages/telemetry"
	"github.com/actor-consul/consul/messages/trafficrpc"
)

func TestHiddenTrafficIsNotIdle(t *testing.T) {
	const failing = "web: failing calls from or to services that your token cannot read"
	for _, tt := range []struct {
		page, want string
		pairs      []telemetry.Pair
	}{
		{"overview", failing, nil},
		{"services/web/traffic", failing + "|web has traffic with services that your token cannot read", nil},
		{"services/web/traffic", "web also has traffic with|>gate</a>", []telemetry.Pair{pairOf("gate", "web", telemetry.Counts{Requests: 1})}},
		{"mesh", "hidden traffic", nil},
	} {
		api := healthyShop("web").fakeAPI
		api.answers["/v1/connect/traffic"] = trafficrpc.Traffic{
			Summary: telemetry.Summary{Seconds: 60, Pairs: tt.pairs, Coverage: []telemetry.Coverage{{Service: "web", Proxies: 1, Reporting: 1}}},
			Hidden:  trafficrpc.Hidden{"web": {Failing: true}},
		}
		page := get(handler(api), "/ui/dc1/"+tt.page).Body.String()
		if shows(t, page, tt.page, tt.want); strings.Contains(page, "No traffic") || strings.Contains(page, "No problems") {
			t.Errorf("%s says that nothing is happening:\n%s", tt.page, page)
		}
	}
}
