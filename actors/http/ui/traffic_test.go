package ui

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/actor-consul/consul/messages/telemetry"
)

func TestTrafficNeverFailsThePage(t *testing.T) {
	for _, tt := range []struct {
		response any
		reason   string
		poll     time.Duration
	}{
		{telemetry.Summary{Coverage: []telemetry.Coverage{{Service: "web", Proxies: 1, Reporting: 1}}}, "", trafficRefresh},
		{"500 rpc: can't find method Traffic.Get", "runs HashiCorp Consul", maxWait},
		{"403 Endpoint is blocked by agent configuration", "This endpoint is blocked", maxWait},
		{"500 No cluster leader", "no leader", trafficRefresh},
	} {
		u := newUI(Config{API: &fakeAPI{answers: map[string]any{"/v1/connect/traffic": tt.response}}, Datacenter: "dc1"}, nil)
		r := u.newRequest(httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/ui/dc1/mesh", nil), &page{})
		got := r.traffic("web", time.Minute, true)
		if measured := tt.reason == ""; got.Measures("web") != measured || (got.Unmeasured == "") != measured || !strings.Contains(got.Unmeasured, tt.reason) {
			t.Errorf("%v: got the reason %q, want %q", tt.response, got.Unmeasured, tt.reason)
		}
		if r.every != tt.poll || r.reads[0].index != 0 {
			t.Errorf("%v: the page polls every %v and blocks on index %d, want %v and 0", tt.response, r.every, r.reads[0].index, tt.poll)
		}
	}
}
