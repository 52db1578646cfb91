package ui

import (
	"cmp"
	"html"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/serf/coordinate"

	conditions "github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/rules/servicehealth"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/statusrpc"
	"github.com/actor-consul/consul/messages/wire"
)

// agents has what the pages about nodes and agents read, with a text in every field that others can fill in.
func agents(text string) *fakeAPI {
	api := cluster(text)
	at := func(x float64) *coordinate.Coordinate {
		c := coordinate.NewCoordinate(coordinate.DefaultConfig())
		c.Vec[0] = x
		return c
	}
	failed := messages.MemberFailed.Code()
	for path, answer := range map[string]any{
		"/v1/internal/ui/node/" + text: &wire.NodeInfo{
			Node: text, Address: "10.0.0.1", TaggedAddresses: map[string]string{text: text}, Meta: map[string]string{text: text},
			Services: []*wire.NodeService{{ID: "good", Service: "good"}, {ID: text, Service: text, Address: text, Port: 81, Tags: []string{text}}},
			Checks: wire.HealthChecks{
				{Node: text, CheckID: "serfHealth", Name: "Serf", Status: wire.HealthPassing, Output: text},
				{Node: text, CheckID: "c", Name: text, Status: wire.HealthCritical, ServiceID: text, Output: text},
			},
		},
		"/v1/session/node/" + text: wire.Sessions{{ID: "s1", Name: text, Node: text, TTL: "30s"}},
		"/v1/session/list": wire.Sessions{
			{ID: "s0", Name: "idle", Node: "web", NodeChecks: []string{"serfHealth"}},
			{ID: "s1", Name: text, Node: text, TTL: "30s", LockDelay: 15 * time.Second, Behavior: wire.SessionKeysDelete, NodeChecks: []string{text}},
		},
		"/v1/session/info/s1": wire.Sessions{{ID: "s1", Name: text, Node: text, TTL: "30s", LockDelay: 15 * time.Second, Behavior: wire.SessionKeysDelete}},
		"/v1/session/info/s2": wire.Sessions{},
		"/v1/session/locks":   []map[string]string{{"Key": "a/" + text, "Session": "s1"}, {"Key": "b", "Session": "s1"}},
		"/v1/operator/status": statusOf(conditions.ServerFailed, text, text),
		"/v1/operator/raft/configuration": wire.RaftConfigurationResponse{Servers: []*wire.RaftServer{
			{ID: "p2", Node: "(unknown)", Address: "10.0.0.1:8300", Voter: true}, {ID: "p1", Node: "lead", Address: "10.0.0.2:8300", Voter: true, Leader: true},
		}},
		"/v1/operator/autopilot/state": map[string]any{"FailureTolerance": 1, "Leader": "p1", "Servers": map[string]any{
			"p1": map[string]any{"LastIndex": 10, "Healthy": true}, "p2": map[string]any{"LastIndex": 3, "LastContact": "4s", "RedundancyZone": "east"},
		}},
		"/v1/operator/usage": map[string]any{"Usage": map[string]any{"dc1": wire.ServiceUsage{Nodes: 5}}},
		"/v1/agent/self": map[string]any{
			"Config":      map[string]any{"NodeName": text, "Version": "1.19.2", "Server": true},
			"DebugConfig": map[string]any{"HTTPAddrs": []string{"tcp://127.0.0.1:8500", text}, "ACLsEnabled": false},
		},
		"/v1/agent/checks":                     map[string]any{},
		"/v1/agent/actors":                     []messages.ActorInfo{{Name: "raft", State: "running", Restarts: 2, LastFailure: text}},
		"/v1/operator/autopilot/configuration": map[string]any{"MaxTrailingLogs": 250, "LastContactThreshold": "200ms"},
		"/v1/agent/members": []member{
			{Name: text, Addr: "10.0.0.1", Port: 8301, Status: failed, Tags: map[string]string{"role": "consul", "id": "p2", "build": "1.19.2:abc"}},
			{Name: "web.dc2", Addr: "10.2.0.1", Port: 8302, Status: 1, Tags: map[string]string{"role": "consul", "dc": "dc2"}},
		},
		"/v1/coordinate/nodes": wire.Coordinates{
			{Node: text, Coord: at(0)}, {Node: "far", Coord: at(0.2)}, {Node: "near", Coord: at(0.001)},
			{Node: "other segment", Segment: "x", Coord: at(0)}, {Node: "broken", Coord: &coordinate.Coordinate{}},
		},
	} {
		api.answers[path] = answer
	}
	return api
}

// inOrder checks that a page has these texts, separated by |, in this order.
func inOrder(t *testing.T, page, texts string) {
	t.Helper()
	rest := html.UnescapeString(page)
	for _, want := range strings.Split(texts, "|") {
		_, after, found := strings.Cut(rest, want)
		if !found {
			t.Fatalf("the page does not show %q there:\n%s", want, page)
		}
		rest = after
	}
}

// staysText checks that nothing that others have stored has become markup.
func staysText(t *testing.T, page string) {
	t.Helper()
	if strings.Contains(page, "<script>") || strings.Contains(page, "<img src=x") || strings.Contains(page, `"'>`) {
		t.Errorf("the page has markup of a user:\n%s", page)
	}
	if !strings.Contains(html.UnescapeString(page), hostile) {
		t.Errorf("the page does not show the text:\n%s", page)
	}
}

func TestNode(t *testing.T) {
	h := handler(agents("web"))
	inOrder(t, get(h, "/ui/dc1/nodes/web").Body.String(),
		`<h1>web|degraded|is not responding|consul force-leave web|failed, server at|Metadata|instances">web|web:81|instances">good|1 check|TTL 30s|longest |to far|near|far`)
	if got := get(h, "/ui/dc1/nodes/web").Body.String(); strings.Contains(got, "other segment") || strings.Contains(got, "broken") {
		t.Errorf("there are round-trip times to nodes that cannot be compared:\n%s", got)
	}
	inOrder(t, get(h, "/ui/dc2/nodes/web").Body.String(), "alive, server at|10.2.0.1:8302")
	inOrder(t, get(h, "/ui/dc1/nodes/none").Body.String(), "There is no node none")
	if got := get(h, "/ui/dc1/nodes/a%2Fb/rtt"); got.Header().Get("Location") != "/ui/dc1/nodes/a%2Fb#rtt" {
		t.Errorf("an address of Consul's interface leads to %q", got.Header().Get("Location"))
	}
	inOrder(t, get(h, "/ui/dc1/nodes/web/nope").Body.String(), "Page not found")
	staysText(t, get(handler(agents(hostile)), "/ui/dc1/nodes/"+url.PathEscape(hostile)).Body.String())
}

func TestLargeNodeShowsTheFirstOfEachList(t *testing.T) {
	node := &wire.NodeInfo{Node: "web"}
	sessions, coordinates := wire.Sessions{}, wire.Coordinates{{Node: "web", Coord: coordinate.NewCoordinate(coordinate.DefaultConfig())}}
	for i := range maxShown + 1 {
		name := "item" + strconv.Itoa(1000+i)
		node.Services = append(node.Services, &wire.NodeService{ID: name, Service: name})
		node.Checks = append(node.Checks, &wire.HealthCheck{CheckID: name, Name: name, Status: wire.HealthPassing})
		sessions = append(sessions, &wire.Session{ID: name})
		coordinates = append(coordinates, &wire.Coordinate{Node: name, Coord: coordinates[0].Coord})
	}
	api := agents("web")
	api.answers["/v1/internal/ui/node/web"], api.answers["/v1/session/node/web"], api.answers["/v1/coordinate/nodes"] = node, sessions, coordinates
	h := handler(api)
	page := get(h, "/ui/dc1/nodes/web").Body.String()
	inOrder(t, page, "The first 200 of 201|201 checks|The first 200 of 201|Sessions|The first 200 of 201|to item1200|The first 200 of 201")
	const last = `data-key="item1200"`
	if all := get(h, "/ui/dc1/nodes/web?all=1").Body.String(); strings.Contains(page, last) || !strings.Contains(all, last) {
		t.Error("the last entries must appear with ?all=1, and only then")
	}
}

func TestSessions(t *testing.T) {
	api := agents("web")
	h := handler(api)
	inOrder(t, get(h, "/ui/dc1/sessions").Body.String(),
		`Sessions and locks|web|/ui/dc1/kv/a/web">a/web|and 1 more|>b<|nodes/web|1m after a renewal, or if web fails|deleted, delay 15s|idle|no keys|if serfHealth fails|released`)
	inOrder(t, get(h, "/ui/dc1/sessions?filter=b").Body.String(), `web|and 1 more`)
	inOrder(t, get(h, "/ui/dc1/sessions?filter=nope").Body.String(), `No session matches`)
	staysText(t, get(handler(agents(hostile)), "/ui/dc1/sessions").Body.String())
	staysText(t, get(handler(agents(hostile)), "/ui/dc1/sessions/s1/destroy").Body.String())

	question := get(h, "/ui/dc1/sessions/s1/destroy").Body.String()
	inOrder(t, question, `Destroy the session web?|deletes the keys|a/web|b|15s`)
	_, seen, _ := strings.Cut(question, `name="seen" value="`)
	seen, _, _ = strings.Cut(seen, `"`)
	if got := post(h, "/ui/dc1/sessions/s1/destroy", url.Values{"seen": {"other keys"}}); got.Code != http.StatusConflict || api.has("PUT", "/v1/session/destroy/s1") {
		t.Errorf("a session with other keys is destroyed: %d", got.Code)
	}
	api.answers["/v1/session/destroy/s1"] = true
	if got := post(h, "/ui/dc1/sessions/s1/destroy", url.Values{"seen": {seen}}); got.Header().Get("Location") != "/ui/dc1/sessions" || !api.has("PUT", "/v1/session/destroy/s1") {
		t.Errorf("the session is not destroyed: %d %s", got.Code, got.Body)
	}
	inOrder(t, get(h, "/ui/dc1/sessions/s2/destroy").Body.String(), `This session no longer exists`)

	delete(api.answers, "/v1/session/locks")
	inOrder(t, get(h, "/ui/dc1/sessions").Body.String(), `not known|web`)
	api.answers["/v1/session/list"] = wire.Sessions{}
	inOrder(t, get(h, "/ui/dc1/sessions").Body.String(), `consul lock`)
}

// has reports that the API was asked for something.
func (f *fakeAPI) has(method, path string) bool {
	return slices.ContainsFunc(f.asked, func(r *http.Request) bool { return r.Method == method && r.URL.Path == path })
}

func statusOf(cause statusrpc.Cause, detail string, nodes ...string) statusrpc.Status {
	snapshot := &statusrpc.Snapshot{Status: statusrpc.Status{Datacenter: "dc1", FailureTolerance: new(0)}}
	for _, node := range nodes {
		snapshot.Conditions = append(snapshot.Conditions, statusrpc.NodeCondition{Node: node, Condition: statusrpc.Condition{Cause: cause, Detail: detail}})
	}
	return conditions.Group(snapshot, func(statusrpc.NodeCondition) bool { return true }, nil)
}

func TestFindings(t *testing.T) {
	dead := servicehealth.NewFailing(wire.HealthChecks{{Node: "n", CheckID: wire.SerfCheckID, Status: wire.HealthCritical}})
	for name, tt := range map[string]struct {
		health health
		count  int
		last   string
	}{
		"a failed node":         {health{failing: dead, status: statusOf(conditions.ServerFailed, "", "n")}, 1, "n: A server is not responding"},
		"an ephemeral node":     {health{failing: dead, status: statusOf(conditions.EphemeralFailed, "", "n")}, 1, "n: An ephemeral agent has stopped without leaving"},
		"without operator:read": {health{failing: dead}, 1, "Node n is down"},
		"many":                  {health{status: statusOf(conditions.ActorHung, "", strings.Split("abcdefghi", "")...)}, maxFindings + 1, "3 more: An actor is hung"},
		"hidden":                {health{status: statusrpc.Status{Hidden: 2}}, 1, "2 problems hidden by ACLs"},
		"unknown":               {health{statusErr: wire.ErrNoServers}, 1, "The cluster's status cannot be read"},
	} {
		tt.health.failing = cmp.Or(tt.health.failing, servicehealth.NewFailing(nil))
		if got := tt.health.findings(); len(got) != tt.count || got[tt.count-1].Title != tt.last {
			t.Errorf("%s: %+v", name, got)
		}
	}
}

func TestOverview(t *testing.T) {
	api := agents("web")
	h := handler(api)
	inOrder(t, get(h, "/ui/dc1/overview").Body.String(),
		`<title>Overview|This needs attention|Services|>1<|1 degraded|Nodes|>5<|Servers|can lose none|nodes/web">web: A server is not responding|consul force-leave web|1 of 2|web is degraded`+
			`|Servers|lead|leader|, zone east|lacks 7 entries`)
	staysText(t, get(handler(agents(hostile)), "/ui/dc1/overview").Body.String())

	api.answers["/v1/operator/raft/configuration"] = "403 Permission denied: token with AccessorID 'a' lacks permission 'operator:read'"
	api.answers["/v1/operator/usage"] = "403 Permission denied"
	inOrder(t, get(h, "/ui/dc1/overview").Body.String(), `web is degraded|The servers are not shown`)
	inOrder(t, get(h, "/ui/dc1/agent/servers").Body.String(), `Not allowed|operator = "read"`)

	api.answers["/v1/operator/raft/configuration"] = wire.RaftConfigurationResponse{NoLeaderBecause: "two of three are missing", Servers: []*wire.RaftServer{{ID: "p1", Node: "lead", Voter: true}}}
	api.answers["/v1/operator/status"] = statusOf(conditions.NoLeader, "two of three are missing", "")
	api.answers["/v1/operator/usage"] = "500 No cluster leader"
	inOrder(t, get(h, "/ui/dc1/overview").Body.String(), `no leader|There is no leader|two of three are missing|<details open>|any missing servers`)
	if strings.Contains(get(h, "/ui/dc1/overview").Body.String(), "can lose") {
		t.Error("without a leader, the page says how many servers may fail")
	}
	api.answers["/v1/operator/raft/configuration"] = "500 Cannot reach the servers: this agent reports ca-mismatch"
	inOrder(t, get(h, "/ui/dc1/overview").Body.String(), `This agent cannot reach the servers|ca-mismatch|consul status`)
}

// TestOverviewWithoutRights shows the page to a user who may read nothing, with and without a leader.
func TestOverviewWithoutRights(t *testing.T) {
	const refused = "403 Permission denied: token with AccessorID 'a' lacks permission 'operator:read'"
	api := &fakeAPI{answers: map[string]any{
		"/v1/operator/raft/configuration": refused, "/v1/operator/usage": refused, "/v1/operator/status": refused,
		"/v1/health/state/critical": wire.HealthChecks{}, "/v1/health/state/warning": wire.HealthChecks{},
		summariesPath: []any{}, "/v1/acl/token/self": map[string]string{"AccessorID": "a1"},
	}}
	inOrder(t, get(handler(api), "/ui/dc1/overview").Body.String(), `<h1>Log in|value="/ui/dc1/overview"|type="password"|acls/bootstrap`)
	inOrder(t, get(handler(api), "/ui/dc1/overview", "Cookie", loginWith("x")).Body.String(), `<h1>No problems in what your token can read`)
	leaderless := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("X-Consul-KnownLeader", "false")
		api.ServeHTTP(w, r)
	})
	inOrder(t, get(handler(leaderless), "/ui/dc1/overview").Body.String(), `No leader.|<h1>There is no leader`)
}

func TestAgent(t *testing.T) {
	api := agents("web")
	h := handler(api)
	inOrder(t, get(h, "/ui/dc1/agent").Body.String(),
		`<h1>web|server|1.19.2|HTTP|tcp://127.0.0.1:8500, web|ACLs|off|All settings|2 restarts of its actors|Begin the maintenance`)
	inOrder(t, get(h, "/ui/dc1/agent/members").Body.String(), `aria-current="page">Members|failed|>web<|server|10.0.0.1:8301|1.19.2|alive`)
	inOrder(t, get(h, "/ui/dc1/agent/members?filter=client").Body.String(), `No member matches`)
	inOrder(t, get(h, "/ui/dc1/agent/servers").Body.String(), `2 voters|failure tolerance none|>lead<|>web<|Autopilot|200ms`)
	staysText(t, get(handler(agents(hostile)), "/ui/dc1/agent/members").Body.String())
	staysText(t, get(handler(agents(hostile)), "/ui/dc1/agent").Body.String())
	if got := get(h, "/ui/dc2/agent"); got.Header().Get("Location") != "/ui/dc2/overview" {
		t.Errorf("the agent in another datacenter leads to %q", got.Header().Get("Location"))
	}

	api.answers["/v1/agent/maintenance"] = true
	if got := post(h, "/ui/dc1/agent", url.Values{"index": {"none"}, "enable": {"true"}, "reason": {"new disks"}}); got.Header().Get("Location") != "/ui/dc1/agent" {
		t.Errorf("beginning the maintenance: %d %s", got.Code, got.Body)
	}
	if last := api.asked[len(api.asked)-1].URL.Query(); last.Get("enable") != "true" || last.Get("reason") != "new disks" {
		t.Errorf("the API was asked for the maintenance %v", last)
	}
	api.answers["/v1/agent/checks"] = map[string]*wire.HealthCheck{wire.NodeMaint: wire.MaintenanceCheck("", "new disks")}
	inOrder(t, get(h, "/ui/dc1/agent").Body.String(), `In maintenance|new disks|End the maintenance`)
}

func TestLog(t *testing.T) {
	lines := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/v1/agent/monitor" {
			w.WriteHeader(http.StatusNotFound)
			return
		}
		w.Header().Set("Content-Type", "text/plain; charset=utf-8")
		for _, part := range []string{"[INFO] raft: one\n[INFO] se", "rf: two\n", "[WARN] Raft: " + r.URL.Query().Get("loglevel") + "\nunfinished raft"} {
			_, _ = w.Write([]byte(part))
			_ = http.NewResponseController(w).Flush()
		}
	})
	for query, want := range map[string]string{
		"":                           "[INFO] raft: one\n[INFO] serf: two\n[WARN] Raft: info\nunfinished raft",
		"?level=debug&filter=raft":   "[INFO] raft: one\n[WARN] Raft: debug\n",
		"?level=odd&filter=raft+one": "[INFO] raft: one\n",
	} {
		if got := get(handler(lines), "/ui/dc1/agent/log/text"+query); got.Body.String() != want || !strings.HasPrefix(got.Header().Get("Content-Type"), "text/plain") {
			t.Errorf("%s: %q, want %q", query, got.Body, want)
		}
	}
	page := get(handler(cluster("web")), "/ui/dc1/agent/log?level=warn&filter="+url.QueryEscape(hostile)).Body.String()
	inOrder(t, page, `<option selected>warn|log.js`)
	staysText(t, page)
	if strings.Contains(page, "data-live") {
		t.Error("live updates would replace the lines of the log")
	}
}

func TestLeave(t *testing.T) {
	api := agents("web")
	h := handler(api)
	for _, tt := range []struct {
		name, self string // the ID of this agent
		tell       map[string]any
		want       string
	}{
		{"client", "none", nil, `Should web leave|removed from the catalog, with 1 service.|Leave the cluster`},
		{"leader", "p1", nil, `transfers leadership|This would lose quorum: 1 of the 1 other voters must be alive and healthy, and 1 is not`},
		{"voter", "p2", nil, `1 voter remains|None of them may fail`},
		{"only server", "p1", map[string]any{"/v1/operator/raft/configuration": wire.RaftConfigurationResponse{Servers: []*wire.RaftServer{{ID: "p1", Voter: true}}}}, `the only server`},
	} {
		maps.Copy(api.answers, tt.tell)
		api.answers["/v1/agent/self"] = map[string]any{"Config": map[string]any{"NodeName": "web", "NodeID": tt.self}}
		api.answers["/v1/agent/services"] = map[string]any{"a": nil}
		t.Run(tt.name, func(t *testing.T) { inOrder(t, get(h, "/ui/dc1/agent/leave").Body.String(), tt.want) })
	}

	api.answers["/v1/agent/leave"] = "500 leaving would cost the datacenter its quorum"
	if got := post(h, "/ui/dc1/agent/leave", nil); got.Code != http.StatusConflict || !strings.Contains(got.Body.String(), "its quorum") || !strings.Contains(got.Body.String(), "Should web leave") {
		t.Errorf("a leave that is refused: %d %s", got.Code, got.Body)
	}
	api.answers["/v1/agent/leave"] = []messages.LeaveProgress{{Step: "hand over", Note: "to oak"}, {Step: "say goodbye", Err: hostile}}
	got := post(h, "/ui/dc1/agent/leave", nil).Body.String()
	inOrder(t, got, `has left the cluster|hand over: to oak|say goodbye`)
	staysText(t, got)
}
