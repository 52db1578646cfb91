package http

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	consul "github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// operatorAgent is a testAgent whose fake raft actor can change the peers, and which has an
// autopilot state.
type operatorAgent struct {
	*testAgent
	autopilot messages.Published[wire.AutopilotState]
	raftCalls []string // the operations that the raft actor received
	raftErr   error    // its reply to them
}

var since = time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)

func newOperatorAgent(t *testing.T) *operatorAgent {
	t.Helper()
	b := &operatorAgent{testAgent: newTestAgent(t)}
	raft := actortest.NewProbeFunc(t, b.sys, "peers", func(ctx actor.Context) bool {
		switch msg := ctx.Message().(type) {
		case *messages.RemovePeer:
			b.raftCalls = append(b.raftCalls, "remove "+msg.ID)
			msg.Settle(messages.Unit{}, b.raftErr)
		case *messages.TransferLeadership:
			b.raftCalls = append(b.raftCalls, "hand over to "+msg.ID)
			msg.Settle(messages.Unit{}, b.raftErr)
		default:
			return b.raft(ctx)
		}
		return true
	}).Address[messages.Raft](b.sys)
	b.cfg.Invoker = dispatch.New(dispatch.Config{
		Datacenter: "dc1", View: b.fsm.View, Status: &b.status, Raft: raft, Autopilot: &b.autopilot, QueryConfig: messages.QueryConfig{Hold: 50 * time.Millisecond},
	})
	return b
}

// publishAutopilot publishes the state of two servers. healthy is the health of the second one.
func (b *operatorAgent) publishAutopilot(healthy bool) {
	status := "failed"
	if healthy {
		status = "alive"
	}
	b.autopilot.Publish(&wire.AutopilotState{
		Healthy: healthy, Leader: nodeID, Voters: []string{nodeID},
		Servers: map[string]*wire.AutopilotServerState{
			nodeID: {
				Server: wire.AutopilotServer{ID: nodeID, Name: nodeName, Address: "127.0.0.1:8300", NodeStatus: "alive", Version: "1.19.2", RaftVersion: 3, IsLeader: true, NodeType: "voter", Meta: map[string]string{"rack": "r1"}},
				State:  wire.RaftLeader,
				Stats:  wire.AutopilotServerStats{LastTerm: 2, LastIndex: 7},
				Health: wire.AutopilotServerHealth{Healthy: true, StableSince: since},
			},
			"other": {
				Server: wire.AutopilotServer{ID: "other", Name: "o", Address: "127.0.0.2:8300", NodeStatus: status, Version: "1.19.2", RaftVersion: 3, NodeType: "read-replica"},
				State:  wire.RaftNonVoter,
				Stats:  wire.AutopilotServerStats{LastContact: 1500 * time.Microsecond, LastTerm: 2, LastIndex: 6},
				Health: wire.AutopilotServerHealth{Healthy: healthy, StableSince: since},
			},
		},
	})
}

// TestAutopilotHealth compares with the answer of Consul, to which a second server was added.
func TestAutopilotHealth(t *testing.T) {
	const answer = `{"Healthy":%t,"FailureTolerance":0,"Servers":[` +
		`{"ID":"11111111-2222-3333-4444-555555555555","Name":"n1","Address":"127.0.0.1:8300","SerfStatus":"alive","Version":"1.19.2","Leader":true,` +
		`"LastContact":"0s","LastTerm":2,"LastIndex":7,"Healthy":true,"Voter":true,"StableSince":"2026-01-02T03:04:05Z"},` +
		`{"ID":"other","Name":"o","Address":"127.0.0.2:8300","SerfStatus":"%s","Version":"1.19.2","Leader":false,` +
		`"LastContact":"1.5ms","LastTerm":2,"LastIndex":6,"Healthy":%[1]t,"Voter":false,"StableSince":"2026-01-02T03:04:05Z"}]}`
	tests := []struct {
		healthy bool
		status  int
		serf    string
	}{
		{healthy: true, status: http.StatusOK, serf: "alive"},
		{healthy: false, status: http.StatusTooManyRequests, serf: "failed"},
	}
	for _, tt := range tests {
		t.Run(fmt.Sprintf("healthy_%t", tt.healthy), func(t *testing.T) {
			b := newOperatorAgent(t)
			b.publishAutopilot(tt.healthy)
			got := call(b.api(t), "GET", "/v1/operator/autopilot/health", "")
			if want := fmt.Sprintf(answer, tt.healthy, tt.serf); got.Code != tt.status || got.Body.String() != want {
				t.Errorf("%d %s\nwant %d %s", got.Code, got.Body, tt.status, want)
			}
		})
	}
}

func TestAutopilotState(t *testing.T) {
	b := newOperatorAgent(t)
	b.publishAutopilot(true)
	got := call(b.api(t), "GET", "/v1/operator/autopilot/state", "")
	want := `{"Healthy":true,"FailureTolerance":0,"OptimisticFailureTolerance":0,"Servers":{` +
		`"11111111-2222-3333-4444-555555555555":{"ID":"11111111-2222-3333-4444-555555555555","Name":"n1","Address":"127.0.0.1:8300","NodeStatus":"alive","Version":"1.19.2",` +
		`"LastContact":"0s","LastTerm":2,"LastIndex":7,"Healthy":true,"StableSince":"2026-01-02T03:04:05Z","ReadReplica":false,"Status":"leader","Meta":{"rack":"r1"},"NodeType":"voter"},` +
		`"other":{"ID":"other","Name":"o","Address":"127.0.0.2:8300","NodeStatus":"alive","Version":"1.19.2",` +
		`"LastContact":"1.5ms","LastTerm":2,"LastIndex":6,"Healthy":true,"StableSince":"2026-01-02T03:04:05Z","ReadReplica":true,"Status":"non-voter","Meta":null,"NodeType":"read-replica"}},` +
		`"Leader":"11111111-2222-3333-4444-555555555555","Voters":["11111111-2222-3333-4444-555555555555"]}`
	if got.Code != http.StatusOK || got.Body.String() != want {
		t.Errorf("%d %s\nwant %s", got.Code, got.Body, want)
	}
}

// TestAutopilotRoles checks that the official client finds read replicas, zones and upgrades in the answer.
func TestAutopilotRoles(t *testing.T) {
	b := newOperatorAgent(t)
	b.publishAutopilot(true)
	state := *b.autopilot.Load()
	state.OptimisticFailureTolerance, state.ReadReplicas = 2, []string{"other"}
	state.RedundancyZones = map[string]*wire.AutopilotZone{"east": {Servers: []string{nodeID}, Voters: []string{nodeID}}}
	state.Upgrade = &wire.AutopilotUpgrade{Status: wire.UpgradeAwaitVoters, TargetVersion: "2"}
	state.Servers["other"].Health = wire.AutopilotServerHealth{Reason: "its log is 300 entries behind"}
	state.Servers[nodeID].Server.RedundancyZone, state.Servers[nodeID].Server.UpgradeVersion = "east", "1"
	b.autopilot.Publish(&state)
	var got consul.AutopilotState
	body := call(b.api(t), "GET", "/v1/operator/autopilot/state", "").Body.String()
	if err := json.Unmarshal([]byte(body), &got); err != nil {
		t.Fatal(err)
	}
	if strings.Count(body, `"UnhealthyReason":"its log is 300 entries behind"`) != 1 {
		t.Errorf("%s\nwant the reason why one server is not healthy", body)
	}
	server := got.Servers[nodeID]
	if got.OptimisticFailureTolerance != 2 || len(got.ReadReplicas) != 1 || got.RedundancyZones["east"].Voters[0] != nodeID || got.Upgrade.Status != consul.AutopilotUpgradeAwaitNewVoters ||
		server.RedundancyZone != "east" || server.UpgradeVersion != "1" || !got.Servers["other"].ReadReplica {
		t.Errorf("%+v", got)
	}
}

// TestAutopilotOfTheLeader checks that a follower asks the leader, also for a stale answer: it has none.
func TestAutopilotOfTheLeader(t *testing.T) {
	b := newOperatorAgent(t)
	if got := call(b.api(t), "PUT", "/v1/kv/k", "v"); got.Code != http.StatusOK {
		t.Fatalf("%d %s", got.Code, got.Body) // an agent without a state always asks another one
	}
	b.status.Publish(&messages.RaftStatus{State: messages.Follower, LeaderAddr: "10.0.0.9:8300"})
	b.cfg.Invoker = dispatch.New(dispatch.Config{
		Datacenter: "dc1", View: b.fsm.View, Status: &b.status, Autopilot: &b.autopilot, QueryConfig: messages.QueryConfig{Hold: 50 * time.Millisecond},
		Call: func(_ context.Context, address, method string, _ wire.Request, reply any) error {
			if state, ok := reply.(*wire.AutopilotState); ok && address == "10.0.0.9:8300" && method == "Operator.AutopilotState" {
				state.Leader = "other"
			}
			return nil
		},
	})
	for _, target := range []string{"/v1/operator/autopilot/state", "/v1/operator/autopilot/state?stale"} {
		if got := call(b.api(t), "GET", target, ""); !strings.Contains(got.Body.String(), `"Leader":"other"`) {
			t.Errorf("%s: %d %s", target, got.Code, got.Body)
		}
	}
}

func TestRaftPeers(t *testing.T) {
	tests := []struct {
		name, request string
		err           error
		answer, calls string
	}{
		{name: "remove_by_id", request: "DELETE /v1/operator/raft/peer?id=other", answer: "200 ", calls: "remove other"},
		{name: "remove_by_address", request: "DELETE /v1/operator/raft/peer?address=127.0.0.2:8300", answer: "200 ", calls: "remove other"},
		{name: "remove_unknown", request: "DELETE /v1/operator/raft/peer?id=x", answer: `500 id "x" was not found in the Raft configuration`},
		{name: "remove_without_parameter", request: "DELETE /v1/operator/raft/peer", answer: "400 Must specify either ?id with the server's ID or ?address with IP:port of peer to remove"},
		{name: "remove_both", request: "DELETE /v1/operator/raft/peer?id=a&address=b", answer: "400 Must specify only one of ?id or ?address"},
		{name: "remove_unknown_datacenter", request: "DELETE /v1/operator/raft/peer?id=a&dc=nope", answer: "500 No path to datacenter"},
		{name: "remove_fails", request: "DELETE /v1/operator/raft/peer?id=other", err: errors.New("no"), answer: "500 no", calls: "remove other"},
		{name: "get_a_peer", request: "GET /v1/operator/raft/peer", answer: "405 method GET not allowed"},
		{name: "transfer", request: "POST /v1/operator/raft/transfer-leader", answer: `200 {"Success":true}`, calls: "hand over to "},
		{name: "transfer_to_unknown", request: "POST /v1/operator/raft/transfer-leader?id=x", answer: "500 Could not find address for server id x"},
		{name: "transfer_to_one_without_a_vote", request: "POST /v1/operator/raft/transfer-leader?id=other", answer: "500 server other (127.0.0.2:8300) is a non-voter and cannot become leader"},
		{name: "state_unknown_datacenter", request: "GET /v1/operator/autopilot/state?dc=nope", answer: "500 No path to datacenter"},
		{name: "health_with_invalid_option", request: "GET /v1/operator/autopilot/health?stale&consistent", answer: "400 Cannot specify ?stale with ?consistent, conflicting semantics."},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			b := newOperatorAgent(t)
			b.publishAutopilot(true)
			b.raftErr = tt.err
			method, target, _ := strings.Cut(tt.request, " ")
			got := call(b.api(t), method, target, "")
			if have := fmt.Sprintf("%d %s", got.Code, got.Body); have != tt.answer || strings.Join(b.raftCalls, ", ") != tt.calls {
				t.Errorf("%s, raft received %q; want %s, %q", have, b.raftCalls, tt.answer, tt.calls)
			}
		})
	}
}

// TestOperatorWithoutLeader checks that the raft configuration can be read without a leader. An
// operator needs it most then. The other routes fail.
func TestOperatorWithoutLeader(t *testing.T) {
	b := newOperatorAgent(t)
	b.status.Publish(&messages.RaftStatus{State: messages.Candidate})
	a := b.api(t)
	if got := call(a, "GET", "/v1/operator/raft/configuration", ""); got.Code != http.StatusOK {
		t.Errorf("raft configuration: %d %s", got.Code, got.Body)
	}
	for _, request := range []string{
		"GET /v1/operator/autopilot/state", "GET /v1/operator/autopilot/health",
		"DELETE /v1/operator/raft/peer?id=other", "POST /v1/operator/raft/transfer-leader",
	} {
		method, target, _ := strings.Cut(request, " ")
		if got := call(a, method, target, ""); got.Code != http.StatusInternalServerError || got.Body.String() != "No cluster leader" {
			t.Errorf("%s: %d %s, want 500 No cluster leader", request, got.Code, got.Body)
		}
	}
}

func TestFailedServersHaveNames(t *testing.T) {
	b := newOperatorAgent(t)
	view := *b.lan.Load()
	view.Members = append(view.Members, messages.Member{Name: "o", Status: messages.MemberFailed, Tags: map[string]string{"role": "consul", "id": "other", "raft_vsn": "3"}})
	b.lan.Publish(&view)
	got := call(b.api(t), "GET", "/v1/operator/raft/configuration", "").Body.String()
	if !strings.Contains(got, `{"ID":"other","Node":"o","Address":"127.0.0.2:8300","Leader":false,"ProtocolVersion":"3","Voter":false,"LastIndex":0}`) {
		t.Errorf("raft configuration %s", got)
	}
}

func TestOfficialOperatorClient(t *testing.T) {
	b := newOperatorAgent(t)
	b.publishAutopilot(false)
	c := officialClient(t, b.testAgent).Operator()
	if health, err := c.AutopilotServerHealth(nil); err != nil || health.Healthy || len(health.Servers) != 2 || !health.Servers[0].StableSince.Equal(since) {
		t.Errorf("health: %+v, %v", health, err)
	}
	state, err := c.AutopilotState(nil)
	if err != nil {
		t.Fatal(err)
	}
	if other := state.Servers["other"]; state.Healthy || state.Leader != nodeID || other.Status != consul.AutopilotServerNonVoter || other.LastContact.Duration() != 1500*time.Microsecond {
		t.Errorf("state: %+v", state)
	}
	if err := c.RaftRemovePeerByID("other", nil); err != nil {
		t.Error(err)
	}
	if err := c.RaftRemovePeerByAddress("127.0.0.2:8300", nil); err != nil {
		t.Error(err)
	}
	if done, err := c.RaftLeaderTransfer("", nil); err != nil || !done.Success {
		t.Errorf("transfer: %+v, %v", done, err)
	}
	if got := strings.Join(b.raftCalls, ", "); got != "remove other, remove other, hand over to " {
		t.Errorf("raft received %q", got)
	}
}
