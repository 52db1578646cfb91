package ui

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/actor-consul/consul/actors/lib/rules/servicehealth"
	"github.com/actor-consul/consul/messages/wire"
)

// catalogOf returns instances from lines "SERVICE NODE STATE [OUTPUT] [#TAG]…". The states are those of lists. The first letter of a
// node is its zone.
func catalogOf(lines ...string) (all wire.CheckServiceNodes) {
	for i, line := range lines {
		parts := strings.Split(line, " #")
		f := strings.SplitN(parts[0]+" ", " ", 4)
		n := wire.CheckServiceNode{
			Node:    &wire.Node{Node: f[1], Address: "10.0.0.1", Meta: map[string]string{"zone": f[1][:1]}},
			Service: &wire.NodeService{ID: fmt.Sprint(f[0], "-", i), Service: f[0], Tags: parts[1:]},
		}
		c := &wire.HealthCheck{Node: f[1], CheckID: n.Service.ID, Status: f[2], Output: f[3], ServiceName: f[0], ServiceID: n.Service.ID}
		if f[2] == inMaintenance {
			c.CheckID, c.Status, c.Notes = wire.ServiceMaintPrefix+n.Service.ID, wire.HealthCritical, f[3]
		}
		if strings.HasSuffix(f[0], "-proxy") {
			n.Service.Kind, c.Type = wire.ServiceKindConnectProxy, strings.TrimSpace(f[3])
		}
		n.Checks = wire.HealthChecks{c}
		all = append(all, n)
	}
	return all
}

// judged returns what the overview judges for some instances, and some failing checks of nodes.
func judged(instances wire.CheckServiceNodes, ofNodes ...*wire.HealthCheck) *health {
	h := &health{peers: &peers{Refused: &Problem{}}, failing: servicehealth.NewFailing(ofNodes)}
	for i, n := range instances {
		instances[i].Checks = slices.Concat(h.failing.OfNode[n.Node.Node], n.Checks)
	}
	h.services = serviceRows(servicehealth.Summarize(instances, nil))
	return h
}

func TestServiceRows(t *testing.T) {
	h := judged(catalogOf(
		"fine a1 passing", "slow a1 warning", "resting a1 maintenance",
		"third a1 critical", "third a1 passing", "third a2 passing", // two on one node
		"half a1 critical", "half a2 passing",
		"lost x1 passing", "lost x1 critical", // their node is critical
		"small a1 critical", "outage a1 critical", "outage a2 maintenance",
		"alias-proxy a1 critical alias", "own-proxy a1 critical tcp", "own-proxy a2 passing", "node-proxy x1 passing",
	), &wire.HealthCheck{Node: "x1", CheckID: "disk", Status: wire.HealthCritical})
	var got []string
	for _, s := range h.services {
		got = append(got, fmt.Sprintf("%s %d/%d %s", s.Name, s.Share.Good(), s.Share.All(), s.Share.Word()))
	}
	const want = "lost 0/2 down, outage 0/2 down, small 0/1 down, half 1/2 degraded, own-proxy 1/2 degraded, third 2/3 degraded, " +
		"resting 0/1 degraded, slow 1/1 degraded, fine 1/1 healthy"
	if text := strings.Join(got, ", "); text != want || countDown(h.services) != 3 {
		t.Errorf("%d are down of %s\nwant %s", countDown(h.services), text, want)
	}
}

func TestFindingsOfServices(t *testing.T) {
	lines := []string{"zoo a1 critical", "zoo a2 maintenance", "web a1 critical", "web a2 passing", "slow a1 warning", "db m1 passing", "db a1 passing"}
	for i := range maxFindings + 2 {
		lines = append(lines, fmt.Sprintf("m%d a1 maintenance", i))
	}
	var got []string
	for _, f := range judged(catalogOf(lines...),
		&wire.HealthCheck{Node: "m1", CheckID: wire.NodeMaint, Status: wire.HealthCritical}, &wire.HealthCheck{Node: "x1", CheckID: "disk", Status: wire.HealthCritical},
	).findings() {
		got = append(got, fmt.Sprint(f.Down, " ", f.Title, ": ", f.Code))
	}
	inOrder(t, strings.Join(got, "\n"), "true zoo is down: \nfalse Node x1 is down: \nfalse web is degraded: \nfalse slow is degraded: \nfalse m0 is in maintenance: consul maint -disable -service=m0-7"+
		"|false 2 more services are in maintenance: \nfalse Node m1 is in maintenance: consul maint -disable")
	if len(got) != 4+maxFindings+2 {
		t.Errorf("there are other findings, too: %q", got)
	}
}

func TestGist(t *testing.T) {
	for output, want := range map[string]string{
		`Get "http://10.0.0.1:80/health": dial tcp 10.0.0.1:80: connect: connection refused`: "connection refused",
		"dial tcp [::1]:80: i/o timeout":                                       "i/o timeout",
		"HTTP GET http://10.0.0.1/: 503 Service Unavailable Output: red\nmore": "503 Service Unavailable: red",
		"HTTP GET http://10.0.0.1/: 500 Internal Server Error Output: ":        "500 Internal Server Error",
		"TTL expired (last output before timeout follows): fine":               "TTL expired",
		"\n  replication lags by 94 s\n":                                       "replication lags by 94 s",
		"":                                                                     "disk: no output",
	} {
		if got := servicehealth.Gist(&wire.HealthCheck{CheckID: "disk", Output: output}); got != want {
			t.Errorf("%q: %q, want %q", output, got, want)
		}
	}
}

func TestTroubles(t *testing.T) {
	healthy := []string{"s b1 passing #old", "s b2 passing #old", "s c1 passing #old", "s c2 passing #old"}
	for name, tt := range map[string]struct {
		lines []string
		want  string
	}{
		"one fails":        {append(healthy, "s a1 critical #new"), ""},
		"all fail":         {[]string{"s a1 critical lag 5 #new", "s a2 critical lag 17 #new"}, "2 lag 5 []"},
		"a version":        {append(healthy, "s b3 critical x #new", "s c3 critical x #new"), "2 x [{{tag new} 0}]"},
		"a zone":           {append(healthy, "s a1 critical x #old", "s a2 critical x #old", "s a3 critical x #old"), "3 x [{{node metadata zone=a} 0}]"},
		"two in a zone":    {append(healthy, "s a1 critical x #old", "s a2 critical x #old"), "2 x []"},
		"a node":           {append(healthy, "s b3 warning x #old", "s b3 warning x #old"), "2 x [{{node b3} 0}]"},
		"by chance":        {append(healthy, "s b3 critical x", "s b4 critical x", "s b5 critical x"), "3 x []"},
		"several reasons":  {append(healthy, "s b3 critical x #new", "s c3 critical y #new"), "2 - [{{tag new} 0}]"},
		"the worst first":  {append(healthy, "s b3 warning w", "s c3 warning w", "s c4 warning w", "s b4 critical x", "s c5 critical x"), "2 x [], 3 w []"},
		"one healthy, too": {append(healthy, "s b3 passing #new", "s b4 passing", "s b5 passing", "s a1 critical x #new", "s b6 critical x #new", "s c3 critical x #new", "s c4 critical x #new"), "4 x [{{tag new} 1}]"},
	} {
		var rows []InstanceRow
		for _, n := range catalogOf(tt.lines...) {
			rows = append(rows, newInstanceRow(&n, nil))
		}
		var got []string
		for _, trouble := range troubles(rows) {
			why := "-"
			if trouble.Check != nil {
				why = servicehealth.Gist(trouble.Check)
			}
			got = append(got, fmt.Sprint(trouble.Count, " ", why, " ", trouble.Suspect))
		}
		if text := strings.Join(got, ", "); text != tt.want {
			t.Errorf("%s: %s, want %s", name, text, tt.want)
		}
	}
}

func TestBar(t *testing.T) {
	for s, want := range map[share]string{
		{}:                                 `"true"></svg>`,
		{servicehealth.Counts{Passing: 1}}: `"true"><path class="p" d="M0 0h72"/></svg>`,
		{servicehealth.Counts{Passing: 3, Critical: 1}}:   `stroke-dasharray="17.25 1"><path class="p" d="M0 0h53.75"/><path class="c" d="M54.75 0h17.25"/></svg>`,
		{servicehealth.Counts{Passing: 999, Critical: 1}}: `<path class="c" d="M68.93 0h3.066"/></svg>`,
	} {
		if got := string(s.Bar()); !strings.HasSuffix(got, want) {
			t.Errorf("%+v: %s, want %s", s, got, want)
		}
	}
}

func TestLatest(t *testing.T) {
	var changes []wire.StatusChange
	now := time.Now()
	change := func(service, node string, to int) {
		now = now.Add(-10 * time.Second)
		changes = append(changes, wire.StatusChange{Time: now, Node: node, CheckID: service, ServiceName: service, From: servicehealth.Statuses[2-to], To: servicehealth.Statuses[to]})
	}
	for i := range 20 {
		change("flaps", "n", i%2*2)
	}
	for i := range 15 {
		change("search", fmt.Sprint("n", i), 0)
	}
	change("", "n1", 0)
	change("", "n2", 0)
	var got []string
	for _, c := range latest(changes) {
		got = append(got, fmt.Sprint(c.ServiceName, "@", c.Node, " ", c.Times, "×", c.Checks, " ", c.Within()))
	}
	if text, want := strings.Join(got, ", "), "flaps@n 20×1 3 min, search@n0 1×15 1 min, @n1 1×1 1 min, @n2 1×1 1 min"; text != want {
		t.Errorf("%s, want %s", text, want)
	}
}

func TestFew(t *testing.T) {
	api := cluster("web")
	tags := " #" + strings.Repeat("x", 90)
	for i := range 40 {
		tags += fmt.Sprintf(" #tag-%02d", i)
	}
	api.answers[summariesPath] = servicehealth.Summarize(catalogOf("web n passing"+tags), nil)
	for query, want := range map[string]string{
		"":                   `>tag-00, tag-01, tag-02 +38<`,
		"?filter=we+tag-3":   `instances?filter=tag-3&from=we+tag-3"|>tag-30, tag-31, tag-32 +38<`,
		"?filter=xx":         `>` + strings.Repeat("x", 25) + `… +40<`,
		"?filter=web":        `instances?from=web"`,
		"?status=a,critical": `No service matches`,
	} {
		inOrder(t, get(handler(api), "/ui/dc1/services"+query).Body.String(), want)
	}
}

func TestAlarmWithoutAFailingCheck(t *testing.T) {
	whole := catalogOf("web-proxy n passing", "web n passing")
	whole[0].Service.Proxy.DestinationServiceName = "web"
	for _, c := range []struct {
		name, healthy string
		summaries     servicehealth.Summaries
		alarm, index  string
		readsCatalog  bool
	}{
		{"first poll", "", servicehealth.Summarize(whole, nil), "", "7", true},
		{"at rest", "7", servicehealth.Summarize(whole, nil), "", "7", false},
		{"only the proxy remains", "6", servicehealth.Summarize(whole[:1], nil), "1 down", "", true},
	} {
		api := cluster("web")
		api.passAllChecks()
		api.answers[summariesPath] = c.summaries
		got := get(handler(api), "/ui/dc1/alarm?healthy="+c.healthy)
		read := slices.ContainsFunc(api.asked, func(r *http.Request) bool { return r.URL.Path == summariesPath })
		if index := got.Header().Get("X-Healthy-Index"); got.Body.String() != c.alarm || index != c.index || read != c.readsCatalog {
			t.Errorf("%s: alarm %q, index %q, read the catalog: %t", c.name, got.Body, index, read)
		}
	}
}

func TestAlarm(t *testing.T) {
	api := cluster("web")
	h := handler(api)
	if got := get(h, "/ui/dc1/alarm").Body.String(); got != "" {
		t.Errorf("while an instance works, the alarm is %q", got)
	}
	api.answers[summariesPath] = servicehealth.Summarize(catalogOf("web web critical"), nil)
	if got := get(h, "/ui/dc1/alarm").Body.String(); got != "1 down" {
		t.Errorf("the alarm is %q", got)
	}
	inOrder(t, get(h, "/ui/dc1/services").Body.String(), `<title>✗ 1 down · Services|rel="icon" href="/ui/~/icon-down.svg|>1 down</a>|data-alarm="1 down"`)
	notice := post(h, "/ui/~/logout", nil).Result().Cookies()
	r := httptest.NewRequest(http.MethodGet, "/ui/dc1/alarm", nil)
	r.AddCookie(notice[len(notice)-1])
	if got := send(h, r).Result().Cookies(); len(got) > 0 {
		t.Errorf("the alarm uses up the text for the next page: %v", got)
	}
	api.answers["/v1/health/state/critical"] = "403 ACL not found"
	if got := get(h, "/ui/dc1/alarm"); got.Code != http.StatusOK || got.Body.Len() > 0 {
		t.Errorf("without a right, the alarm is %d %q", got.Code, got.Body)
	}
}

// TestBookmarks follows the addresses of Consul's interface that have no page here.
func TestBookmarks(t *testing.T) {
	h := handler(cluster("web"))
	for from, want := range map[string]string{
		"settings":                              "dc1/overview",
		"dc2/overview/server-status":            "dc2/overview",
		"dc1/namespaces":                        "dc1/overview",
		"dc1/services/?filter=a":                "dc1/services?filter=a",
		"_default/~default/dc1/nodes":           "dc1/nodes",
		"~default/dc1/services/a%2Fb/tags":      "dc1/services/a%2Fb/tags",
		":east/dc1/services/web/instances":      "dc1/peers/east",
		"dc1/services/gate/upstreams":           "dc1/services/gate/topology",
		"dc1/services/gate/services":            "dc1/services/gate/topology",
		"dc1/services/$1/other":                 "dc1/services/$1/instances",
		"dc1/services/web/oak/web-1":            "dc1/services/web/instances/oak/web-1",
		"dc1/nodes/oak/round-trip-time":         "dc1/nodes/oak#rtt",
		"dc1/acls":                              "dc1/acls/tokens",
		"dc1/acls/auth-methods/ci/auth-method":  "dc1/acls/auth-methods/ci",
		"dc1/acls/auth-methods/ci/nspace-rules": "dc1/acls/auth-methods/ci",
	} {
		if got := get(h, "/ui/"+from).Header().Get("Location"); got != "/ui/"+want {
			t.Errorf("%s leads to %q, want %s", from, got, want)
		}
	}
}
