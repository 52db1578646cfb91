package ui

import (
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/actor-consul/consul/actors/lib/rules/servicehealth"
	"github.com/actor-consul/consul/messages/telemetry"
)

func TestOnlyTheMapReadsAllPairs(t *testing.T) {
	for _, page := range []string{"overview", "services", "alarm", "services/web/instances"} {
		api, queries := healthyShop("web"), make(chan string, 100)
		get(handler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if q := r.URL.Query(); r.URL.Path == "/v1/connect/traffic" {
				if queries <- r.URL.RawQuery; !q.Has("failing") && !q.Has("service") {
					t.Errorf("%s reads %s", page, r.URL)
				}
			}
			api.ServeHTTP(w, r)
		})), "/ui/dc1/"+page)
		if len(queries) == 0 {
			t.Errorf("%s does not read the traffic", page)
		}
	}
}

func TestHealthyMeshIsPolled(t *testing.T) {
	u := &ui{cfg: Config{API: measuredAPI{cluster("web"), func(time.Duration) telemetry.Summary { return telemetry.Summary{} }}, Datacenter: "dc1"}}
	r := &pageRequest{ui: u, http: httptest.NewRequest(http.MethodGet, "/", nil)}
	if r.currentFaults(servicehealth.Summarize(catalogOf("web-proxy n passing"), nil), faultRefresh); r.every != faultRefresh {
		t.Errorf("the page polls every %v", r.every)
	}
}

func TestConnectionsShowCallFaults(t *testing.T) {
	api := cluster("web")
	api.answers["/v1/internal/ui/mesh"] = meshOf("gate>web web>good web>flaky web>tax")
	text := get(handler(measuredAPI{api, func(time.Duration) telemetry.Summary {
		s := telemetry.Summary{Inbound: &telemetry.Total{Figures: telemetry.Figures{Counts: telemetry.Counts{Requests: 100, Errors: 50}}}}
		s.Pairs = []telemetry.Pair{
			pairOf("web", "tax", telemetry.Counts{Requests: 100, Errors: 100}), pairOf("gate", "web", s.Inbound.Counts),
			pairOf("web", "flaky", telemetry.Counts{Requests: 100, Errors: 4}), pairOf("web", "good", telemetry.Counts{Requests: 100}),
		}
		s.Pairs[0].FailingSince, s.Pairs[1].FailingSince = time.Now().Add(-time.Hour), time.Now().Add(-time.Hour)
		return s
	}}), "/ui/dc1/services/web/topology").Body.String()
	var got []string
	for _, box := range regexp.MustCompile(`(?s)(?:link|chosen) is-(\w+).*?<b>(?:<a[^>]*>)?(\w+)`).FindAllStringSubmatch(text, -1) {
		got = append(got, box[2]+" "+box[1])
	}
	if want := []string{"gate passing", "web critical", "tax critical", "flaky warning", "good passing"}; !slices.Equal(got, want) {
		t.Errorf("got the boxes %q, want %q", got, want)
	}
	shows(t, text, "topology", "Called by|gate → web: 50% errors|>tax</a>|web → tax: 100% errors|>flaky</a>|web → flaky: 4% errors")
}
