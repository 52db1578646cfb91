package ui

import (
	"strings"
	"testing"
	"time"

	conditions "github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/messages/wire"
)

// healthyNode has the node web, whose checks all pass.
func healthyNode() *fakeAPI {
	api := agents("web")
	api.passAllChecks()
	api.answers["/v1/internal/ui/node/web"] = &wire.NodeInfo{Node: "web"}
	api.answers["/v1/agent/members"] = []member{{Name: "web", Status: 1, Tags: map[string]string{"build": "2.0.4:abc", "actor_consul": "0.5.0"}}}
	api.answers["/v1/operator/status"] = statusOf(conditions.ServerFailed, "")
	return api
}

func TestNodesAgreeWithOverview(t *testing.T) {
	api := healthyNode()
	h := handler(api)
	for _, status := range []any{api.answers["/v1/operator/status"], statusOf(conditions.ServerFailed, "", "other", ""), "403 Permission denied"} {
		api.answers["/v1/operator/status"] = status
		inOrder(t, get(h, "/ui/dc1/nodes").Body.String(), `data-key="web"><td><span class="status passing">healthy`)
		inOrder(t, get(h, "/ui/dc1/nodes/web").Body.String(), `<h1>web|>healthy<`)
	}
	api.answers["/v1/operator/status"] = statusOf(conditions.ServerFailed, hostile, "web")
	for page, want := range map[string]string{
		"overview":  `web: A server is not responding`,
		"nodes":     `degraded</span> <b>1<|data-key="web"><td><span class="status warning">degraded|A server is not responding`,
		"nodes/web": `<h1>web|>degraded<|A server is not responding|` + hostile,
	} {
		inOrder(t, get(h, "/ui/dc1/"+page).Body.String(), want)
	}
	staysText(t, get(h, "/ui/dc1/nodes/web").Body.String())

	api.answers["/v1/operator/status"] = "500 timeout"
	for _, page := range []string{"nodes", "nodes/web"} {
		inOrder(t, get(h, "/ui/dc1/"+page).Body.String(), "status cannot be read|timeout")
	}
}

func TestNodeVersion(t *testing.T) {
	api := healthyNode()
	api.answers["/v1/catalog/nodes"] = wire.Nodes{
		{Node: "far", Meta: map[string]string{wire.MetaConsulVersion: "2.0.4"}}, {Node: "web", Meta: map[string]string{wire.MetaConsulVersion: "2.0.4"}},
	}
	inOrder(t, get(handler(api), "/ui/dc1/nodes/web").Body.String(), "<dt>Version</dt><dd>0.5.0<")
	if text := get(handler(api), "/ui/dc1/nodes").Body.String(); !strings.Contains(text, ">0.5.0<") || strings.Contains(text, "2.0.4") {
		t.Errorf("the list shows the compatible version of Consul:\n%s", text)
	}
}

func TestOverviewShowsHowLongAProblemHasLasted(t *testing.T) {
	api, status := healthyNode(), statusOf(conditions.ServerFailed, "", "unknown", "web")
	status.Problems[0].Entries[1].Since = time.Now().Add(-5 * time.Hour)
	api.answers["/v1/operator/status"] = status
	text := get(handler(api), "/ui/dc1/overview").Body.String()
	if inOrder(t, text, "unknown: A server|for 5 h|web: A server"); strings.Count(text, "<time") != 1 {
		t.Errorf("a problem without a start has a duration:\n%s", text)
	}
}

// TestRecentChangesOfReplacedChecks covers checks that were deleted or registered again, which the servers do not list as changes.
func TestRecentChangesOfReplacedChecks(t *testing.T) {
	api := healthyNode()
	api.answers["/v1/health/state/critical"] = wire.HealthChecks{{Node: "down", CheckID: "c", Status: "critical"}, {Node: "relapsed", CheckID: "c", Status: "critical"}}
	api.answers["/v1/health/changes"] = []wire.StatusChange{
		{Node: "rebuilt", CheckID: "c", From: "passing", To: "critical"}, {Node: "rebuilt", CheckID: "c", From: "critical", To: "passing"},
		{Node: "relapsed", CheckID: "c", From: "critical", To: "passing"},
		{Node: "down", CheckID: "c", From: "passing", To: "critical"}, {Node: "recovered", CheckID: "c", From: "critical", To: "passing"},
	}
	_, text, _ := strings.Cut(get(handler(api), "/ui/dc1/overview").Body.String(), "Recent changes")
	if inOrder(t, text, ">down<|>recovered<"); strings.Contains(text, "rebuilt") || strings.Contains(text, "relapsed") {
		t.Errorf("the page shows a status that the check no longer has:\n%s", text)
	}
}
