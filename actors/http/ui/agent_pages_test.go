package ui

import (
	"strings"
	"testing"
	"time"

	conditions "github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/statusrpc"
	"github.com/actor-consul/consul/messages/wire"
)

func TestAdviceIsNotAProblem(t *testing.T) {
	api, status := healthyNode(), statusOf(conditions.ServerFailed, "")
	if page := get(handler(api), "/ui/dc1/overview").Body.String(); strings.Contains(page, "Advice") {
		t.Errorf("the page has a section without advice:\n%s", page)
	}
	status.Advice = []statusrpc.Problem{{Cause: conditions.RiskySetting, Severity: statusrpc.Advice, Summary: "A risky setting", Count: 1, Entries: []statusrpc.Entry{
		{Node: "web", Detail: hostile, Remedy: []statusrpc.Step{{Text: "Change it."}}},
	}}}
	api.answers["/v1/operator/status"] = status
	page := get(handler(api), "/ui/dc1/overview").Body.String()
	inOrder(t, page, `<h1>All is well|>Advice<|nodes/web">web: A risky setting|`+hostile+"|Change it.")
	staysText(t, page)
}

func TestServersPage(t *testing.T) {
	api := healthyNode()
	follower := api.answers["/v1/operator/autopilot/state"].(map[string]any)["Servers"].(map[string]any)["p2"].(map[string]any)
	follower["Healthy"], follower["LastIndex"] = true, 9
	shown := func() string { return get(handler(api), "/ui/dc1/agent/servers").Body.String() }
	inOrder(t, shown(), `data-key="p2"><td><span class="status passing">|lacks 1 entry of`)

	api.answers["/v1/operator/status"] = statusrpc.Status{Servers: []statusrpc.Server{{Address: "10.0.0.1:8300"}, {Address: "10.0.0.2:8300", Working: true}}}
	inOrder(t, shown(), `data-key="p1"><td><span class="status passing">|data-key="p2"><td><span class="status critical">`)

	api.answers["/v1/operator/status"], api.answers["/v1/operator/autopilot/state"] = "500 timeout", "500 timeout"
	inOrder(t, shown(), `status cannot be read|data-key="p1"><td><span class="status unknown">|data-key="p2"><td><span class="status unknown">`)
	if strings.Contains(shown(), "no leader") {
		t.Error("the page says that there is no leader")
	}

	api.answers["/v1/operator/raft/configuration"] = wire.RaftConfigurationResponse{NoLeaderBecause: "one is missing", Servers: []*wire.RaftServer{{ID: "p1", Voter: true}}}
	inOrder(t, shown(), `no leader|one is missing|status unknown`)
}

func TestActorsHaveStartTimes(t *testing.T) {
	api := cluster("web")
	api.answers["/v1/agent/actors"] = []messages.ActorInfo{{Name: "agent", Since: time.Now().Add(-3 * time.Hour)}, {Name: "dns", Parent: "agent", Since: time.Now()}}
	inOrder(t, get(handler(api), "/ui/dc1/agent/actors").Body.String(), `class="dense actors"|>agent<|3 h ago|>dns<|just now`)
}
