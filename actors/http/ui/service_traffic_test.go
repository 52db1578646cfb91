package ui

import (
	"encoding/json"
	"fmt"
	"html"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/messages/telemetry"
	"github.com/actor-consul/consul/messages/telemetry/display"
	"github.com/actor-consul/consul/messages/wire"
)

// measuredAPI serves the traffic route for each window, and passes other requests to a fake API.
type measuredAPI struct {
	*fakeAPI
	summary func(window time.Duration) telemetry.Summary
}

func (m measuredAPI) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path != "/v1/connect/traffic" {
		m.fakeAPI.ServeHTTP(w, r)
		return
	}
	window, _ := time.ParseDuration(r.URL.Query().Get("window"))
	s := m.summary(window)
	s.Now, s.Since, s.Seconds = time.Now(), time.Now().Add(-time.Hour), window.Seconds()
	_ = json.NewEncoder(w).Encode(s)
}

func pairOf(caller, callee string, c telemetry.Counts) telemetry.Pair {
	return telemetry.Pair{
		Caller: telemetry.Service{Name: caller}, Callee: telemetry.Service{Name: callee}, Figures: telemetry.Figures{Counts: c},
		FirstSeen: time.Now().Add(-time.Hour), LastSeen: time.Now(), LastAllowed: time.Now(),
	}
}

// healthyShop returns an API in which all checks of a service pass, although its calls to "tax" began to fail ten seconds ago.
func healthyShop(name string) measuredAPI {
	api := withMesh(cluster(name), name)
	api.passAllChecks()
	api.answers["/v1/health/service/"+name] = api.answers["/v1/health/service/"+name].(wire.CheckServiceNodes)[:1]
	api.answers["/v1/status/leader"] = "403 Permission denied"
	api.answers["/v1/operator/usage"] = "403 Permission denied"
	api.answers["/v1/operator/raft/configuration"] = "403 Permission denied"
	return measuredAPI{api, func(window time.Duration) telemetry.Summary {
		n := uint64(window.Seconds())
		figures := func(requests, errors uint64, p50 float64) telemetry.Figures {
			return telemetry.Figures{Counts: telemetry.Counts{Requests: requests, Errors: errors}, P50: p50, P95: 2 * p50, P99: 3 * p50}
		}
		gate, cron, tax := pairOf("gate", name, telemetry.Counts{}), pairOf("cron", name, telemetry.Counts{}), pairOf(name, "tax", telemetry.Counts{})
		gate.Figures, cron.Figures, tax.Figures = figures(9*n, 0, 10), figures(n, 0, 100), figures(2*n, min(2*n, 20), 5)
		gate.Subsets = []telemetry.Subset{{Name: "v1", Figures: gate.Figures}}
		gate.Series = []telemetry.Point{{Time: time.Now().Add(-time.Minute), Seconds: 60, Figures: figures(540, 0, 10)}}
		tax.FailingSince = time.Now().Add(-10 * time.Second)
		return telemetry.Summary{
			Pairs:    []telemetry.Pair{gate, cron, tax, pairOf(name, "db", telemetry.Counts{Connections: n, BytesSent: 1000 * n, BytesReceived: 5000 * n})},
			Inbound:  &telemetry.Total{Figures: figures(10*n, 0, 11)},
			Coverage: []telemetry.Coverage{{Service: name, Proxies: 2, Reporting: 1, Since: time.Now().Add(-30 * time.Minute), Silent: []string{"oak/" + name}}},
		}
	}}
}

func TestTrafficPages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // the time is midnight
		pages := map[string]string{
			"overview":                `✗ 1 failing|1 connection is failing|1 degraded|<li class="down"|services/tax/traffic">web → tax: 100% errors since 23:59 UTC</a>|10 of 10 requests failed in the last 5`,
			"services?status=warning": `>web</a>|status calls critical|web → tax: 100% errors<`,
			"services/NAME/instances": `<h1>web|1 of 1|services/web/traffic">web → tax: 100% errors<|>Traffic</a>`,
			"services/NAME/traffic": `aria-current="page">Traffic|since 23:59 UTC|aria-current="true">1 hour|1 of 2 proxies</b> reporting since 23:30 UTC|Not reporting: oak/web|began at 23:00 UTC` +
				`|Inbound requests|in total|<dd>10</dd>|total from 9 to 9, highest at 23:59 UTC|<dd>11 ms|>cron</a>|1 req/s|3,600|100 ms|>gate</a>|32,400|Total|36,000|11 ms|22 ms|33 ms` +
				`|Outbound requests|to tax|17% failed|7,200|20 <small>(0.3%)|Outbound TCP connections|1 conn/s|3.6 MB|18 MB`,
			"services/NAME/traffic?period=5m&caller=gate&values=1": `aria-current="true">5 minutes|from gate|<dd>9</dd>|<dd>10 ms|2,700|23:59:00|9 req/s|540`,
			"services/NAME/routing":                                `Traffic and weights|>db</th>|>v1</th>|90%|10%|Share of requests|10%|90%|1 conn/s|9 req/s|p99|–|30 ms|id="weight-0"`,
		}
		for target, want := range pages {
			shows(t, get(handler(healthyShop("web")), "/ui/dc1/"+strings.ReplaceAll(target, "NAME", "web")).Body.String(), target, want)

			text := get(handler(healthyShop(hostile)), "/ui/dc1/"+strings.ReplaceAll(target, "NAME", url.PathEscape(hostile))).Body.String()
			if strings.Contains(text, "<script>") || strings.Contains(text, `"'>`) || !strings.Contains(html.UnescapeString(text), hostile) {
				t.Errorf("%s does not show a hostile name as text:\n%s", target, text)
			}
		}
		if got := get(handler(healthyShop("web")), "/ui/dc1/alarm").Body.String(); got != "1 failing" {
			t.Errorf("the alarm is %q", got)
		}
	})
}

func TestUnmeasuredTrafficIsNotZero(t *testing.T) {
	covered := func(reporting int, pairs ...telemetry.Pair) http.Handler {
		return measuredAPI{withMesh(cluster("web"), "web"), func(time.Duration) telemetry.Summary {
			return telemetry.Summary{Pairs: pairs, Coverage: []telemetry.Coverage{{Service: "web", Proxies: 1, Reporting: reporting}}}
		}}
	}
	idle := pairOf("gate", "web", telemetry.Counts{})
	silentCaller := idle
	idle.Source, silentCaller.Source = telemetry.SourceCallee, telemetry.SourceCaller
	onlyDenials := idle
	onlyDenials.LastAllowed = time.Time{}
	for _, tt := range []struct {
		api        http.Handler
		page, want string
	}{
		{cluster("web"), "traffic", "Not measured.|HashiCorp Consul"},
		{withMesh(cluster("web"), "web"), "routing", `Traffic is not measured.|id="weight-0"`},
		{measuredAPI{cluster("web"), func(time.Duration) telemetry.Summary { return telemetry.Summary{} }}, "traffic", "Not measured.|web has no proxy"},
		{covered(0), "traffic", "0 of 1 proxy|Not measured."},
		{covered(1), "traffic", "1 of 1 proxy|No traffic"},
		{covered(0, idle), "traffic", "<dd>–</dd>|>gate</a>|not measured"},
		{covered(1, silentCaller), "traffic", "<dd>–</dd>|>gate</a>|not measured"},
		{covered(1, onlyDenials), "traffic", "<dd>–</dd>|>gate</a>|not measured"},
		{covered(1, idle), "traffic", "<dd>0</dd>|>gate</a>|no traffic"},
		{covered(1, pairOf("gate", "web", telemetry.Counts{Requests: 9})), "routing", "Rate|no traffic</td><td>not measured"}, // only gate knows the subset
	} {
		shows(t, get(handler(tt.api), "/ui/dc1/services/web/"+tt.page).Body.String(), tt.page, tt.want)
	}
}

func TestOnlyMeshPagesPoll(t *testing.T) {
	empty := measuredAPI{cluster("web"), func(time.Duration) telemetry.Summary { return telemetry.Summary{} }}
	busy := cluster("web")
	busy.answers["/v1/connect/traffic"] = "500 timed out"
	disabled := cluster("web")
	disabled.answers["/v1/connect/traffic"] = "500 the leader does not collect traffic figures: set connect.enabled on the servers"
	for name, tt := range map[string]struct {
		api  http.Handler
		want time.Duration
	}{
		"no mesh": {empty, 0}, "mesh disabled": {disabled, 0}, "no such route": {cluster("web"), 0},
		"a mesh": {healthyShop("web"), faultRefresh}, "a transient error": {busy, faultRefresh},
	} {
		for _, service := range []string{"", "web"} {
			u := &ui{cfg: Config{API: tt.api, Datacenter: "dc1"}}
			r := &pageRequest{ui: u, http: httptest.NewRequest(http.MethodGet, "/", nil)}
			if service == "" {
				r.currentFaults(nil, faultRefresh)
			} else {
				r.currentTraffic(service, faultRefresh)
			}
			if r.every != tt.want {
				t.Errorf("%s, service %q: the page polls every %v, want %v", name, service, r.every, tt.want)
			}
		}
	}
}

func TestCallFaults(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		earlier := time.Now().Add(-5 * time.Minute)
		failing := func(p *telemetry.Pair) { p.FailingSince = earlier }
		for _, tt := range []struct {
			counts telemetry.Counts
			edit   func(*telemetry.Pair)
			want   string
		}{
			{telemetry.Counts{}, nil, ""},
			{telemetry.Counts{Requests: 1000, Errors: 9}, failing, ""},
			{telemetry.Counts{Requests: 5, Errors: 1}, failing, ""},
			{telemetry.Counts{Requests: 100, Denied: 9}, nil, ""},
			{telemetry.Counts{Requests: 1, Errors: 1}, failing, "critical a → b: 100% errors since 23:55 UTC"},
			{telemetry.Counts{Requests: 100, Errors: 5}, failing, "warning a → b: 5% errors since 23:55 UTC"},
			{telemetry.Counts{Requests: 100, Errors: 50}, nil, "warning a → b: 50% errors in the last minute"},
			{telemetry.Counts{Connections: 4, FailedConnections: 4}, failing, "critical a → b: 100% failed connections since 23:55 UTC"},
			{telemetry.Counts{Requests: 100, Denied: 20}, nil, "warning a → b: 20% denied in the last minute"},
			{telemetry.Counts{Requests: 36, Denied: 15}, func(p *telemetry.Pair) { p.LastAllowed = earlier }, "warning a → b: 42% denied in the last minute"},
			{telemetry.Counts{Connections: 4, Denied: 4}, func(p *telemetry.Pair) { p.LastAllowed = earlier }, "critical a → b: 100% denied since 23:55 UTC"},
			{telemetry.Counts{Connections: 4, Denied: 4}, func(p *telemetry.Pair) {
				p.LastAllowed, p.Caller = time.Time{}, telemetry.Service{Name: "a", Peer: "east"}
			}, "critical a of east → b: 100% denied since 23:00 UTC"},
		} {
			p, got := pairOf("a", "b", tt.counts), ""
			if tt.edit != nil {
				tt.edit(&p)
			}
			figures := &trafficFigures{Summary: telemetry.Summary{Now: time.Now(), Seconds: 60, Pairs: []telemetry.Pair{p}}}
			for _, f := range figures.faults(nil) {
				got += f.Status + " " + f.Title()
			}
			if got != tt.want {
				t.Errorf("%+v: got %q, want %q", tt.counts, got, tt.want)
			}
		}
	})
}

func TestCallFindingsAreBounded(t *testing.T) {
	var figures trafficFigures
	for i := range 100 {
		figures.Pairs = append(figures.Pairs, pairOf(fmt.Sprint("caller", i), "b", telemetry.Counts{Requests: 200, Errors: uint64(101 + i)}))
	}
	found := figures.faults(func() *trafficFigures { return &figures }).findings()
	if len(found) != maxFindings+1 || !strings.HasPrefix(found[0].Title, "caller99 → b: 100%") || !strings.HasPrefix(found[maxFindings].Title, "94 more connections") {
		t.Errorf("got %+v", found)
	}
}

func TestPercentilesAreNotCombined(t *testing.T) {
	flow := func(requests uint64, p99 float64) display.Flow {
		return display.Flow{Figures: telemetry.Figures{Counts: telemetry.Counts{Requests: requests}, P99: p99}}
	}
	for name, tt := range map[string]struct{ other, merged, want display.Flow }{
		"merged by the leader":      {flow(30, 90), flow(40, 85), flow(40, 85)},
		"not merged":                {flow(30, 90), flow(0, 0), flow(40, 0)},
		"merged from other traffic": {flow(30, 90), flow(30, 90), flow(40, 0)},
		"one active flow":           {flow(0, 0), flow(0, 0), flow(10, 5)},
	} {
		if got := sumFlows([]display.Flow{tt.other, flow(10, 5)}, tt.merged.Figures); got != tt.want {
			t.Errorf("%s: got %+v, want %+v", name, got, tt.want)
		}
	}
}

func TestChartsHaveGaps(t *testing.T) {
	from := time.Date(2000, 1, 1, 12, 0, 0, 0, time.UTC)
	step := func(minute int, requests uint64, p50 float64) timeStep {
		return timeStep{from.Add(time.Duration(minute) * time.Minute), display.Flow{Figures: telemetry.Figures{Counts: telemetry.Counts{Requests: requests}, P50: p50}, Seconds: 60}}
	}
	line := timeline{from: from, to: from.Add(6 * time.Minute), Steps: []timeStep{step(1, 240, 8), step(2, 0, 0), step(4, 120, 4)}}
	rate, latency := requestCharts[0].draw(line, display.Flow{}), requestCharts[2].draw(line, display.Flow{})
	for _, tt := range [][2]string{
		{rate.Lines[0].Path, "M100 0.0L150 0.0L250 100.0H300M400 50.0L450 50.0H500"}, // an idle step has the rate zero
		{latency.Lines[0].Path, "M100 0.0L150 0.0H200M400 50.0L450 50.0H500"},        // but no latency
		{rate.Gaps, "M0 0H100V100H0zM300 0H400V100H300zM500 0H600V100H500z"},
		{strings.Join(latency.Values, ", "), "8 ms, 4 ms, 0"},
		{strings.Join(requestCharts[2].draw(timeline{from: line.from, to: line.to}, display.Flow{}).Values, ", "), "no data"},
		{latency.Times[1], "12:03"},
	} {
		if tt[0] != tt[1] {
			t.Errorf("got %q, want %q", tt[0], tt[1])
		}
	}
}

func TestDefaultPeriodFitsTheTraffic(t *testing.T) {
	for age, want := range map[time.Duration]string{time.Minute: "5 minutes", 6 * time.Minute: "15 minutes", 2 * time.Hour: "1 hour"} {
		pair := pairOf("gate", "web", telemetry.Counts{Requests: 9})
		pair.FirstSeen = time.Now().Add(-age)
		h := handler(measuredAPI{cluster("web"), func(time.Duration) telemetry.Summary { return telemetry.Summary{Pairs: []telemetry.Pair{pair}} }})
		shows(t, get(h, "/ui/dc1/services/web/traffic").Body.String(), "the default", `aria-current="true">`+want)
		shows(t, get(h, "/ui/dc1/services/web/traffic?period=1h").Body.String(), "a choice", `aria-current="true">1 hour`)
	}
}
