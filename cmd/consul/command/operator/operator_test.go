package operator

import (
	"net/http/httptest"
	"strings"
	"testing"

	hcli "github.com/hashicorp/cli"

	"github.com/actor-consul/consul/cmd/consul/cli/clitest"
)

const (
	fakePeers = `{"Servers":[
		{"ID":"7d3a16c4","Node":"s1","Address":"10.0.0.1:8300","Leader":true,"ProtocolVersion":"3","Voter":true,"LastIndex":1167},
		{"ID":"9c8b2f7e","Node":"s2","Address":"10.0.0.2:8300","Leader":false,"ProtocolVersion":"3","Voter":true,"LastIndex":1166},
		{"ID":"b1","Node":"s\u001b[2J","Address":"10.0.0.3:8300","Leader":false,"ProtocolVersion":"3","Voter":false,"LastIndex":1170},
		{"ID":"b2","Node":"(unknown)","Address":"10.0.0.4:8300","Leader":false,"ProtocolVersion":"unknown","Voter":true,"LastIndex":0}],"Index":7}`
	fakeConfig = `{"CleanupDeadServers":true,"LastContactThreshold":"200ms","MaxTrailingLogs":250,"MinQuorum":0,"ServerStabilizationTime":"10s",
		"RedundancyZoneTag":"","DisableUpgradeMigration":false,"UpgradeVersionTag":"","CreateIndex":5,"ModifyIndex":9}`
	fakeUsage = `{"Usage":{"dc2":{"Services":1,"BillableServiceInstances":2},
		"dc1":{"Services":2,"BillableServiceInstances":3,"ConnectServiceInstances":{"ingress-gateway":0,"connect-proxy":1}}}}`
	fakeState = `{"Healthy":false,"FailureTolerance":0,"OptimisticFailureTolerance":0,"Leader":"b","Voters":["b","a"],"Servers":{
		"a":{"ID":"a","Name":"s1","Address":"10.0.0.1:8300","NodeStatus":"failed","Version":"1.19.2","LastContact":"1.5ms","LastTerm":2,"LastIndex":8,
			"Healthy":false,"UnhealthyReason":"it is not alive in the LAN pool","StableSince":"2026-01-02T03:04:05Z","ReadReplica":false,"Status":"voter","Meta":{"rack":"r1"},"NodeType":"voter"},
		"b":{"ID":"b","Name":"","Address":"10.0.0.2:8300","NodeStatus":"none","Version":"","LastContact":"0s","LastTerm":2,"LastIndex":9,
			"Healthy":true,"StableSince":"2026-01-02T03:04:05Z","ReadReplica":false,"Status":"leader","Meta":null,"NodeType":"voter"}}}`
	fakeZones = `{"Healthy":true,"FailureTolerance":1,"OptimisticFailureTolerance":2,"Leader":"a","Voters":["a"],"ReadReplicas":["r"],
		"RedundancyZones":{"east":{"Servers":["a","b"],"Voters":["a"],"FailureTolerance":1}},
		"Upgrade":{"Status":"await-new-voters","TargetVersion":"2","TargetVersionNonVoters":["b"],"OtherVersionVoters":["a"],"OtherVersionReadReplicas":["r"]},
		"Servers":{"b":{"ID":"b","Name":"s2","Address":"10.0.0.2:8300","NodeStatus":"alive","Version":"1.19.2","LastContact":"1ms","LastTerm":2,"LastIndex":8,
			"Healthy":true,"StableSince":"2026-01-02T03:04:05Z","RedundancyZone":"east","UpgradeVersion":"2","ReadReplica":false,"Status":"non-voter","Meta":null,"NodeType":"zone-standby"}}}`
)

// runOperator runs a command against a Agent, and returns its output.
func runOperator(t *testing.T, line string, answers map[string]string) (status int, stdout, stderr string, agent *clitest.Agent) {
	t.Helper()
	t.Setenv("CONSUL_HTTP_TOKEN", "")
	agent = &clitest.Agent{Answers: answers}
	server := httptest.NewServer(agent)
	defer server.Close()
	args := strings.Fields(line)
	n := 0
	for n < len(args) && !strings.HasPrefix(args[n], "-") {
		n++
	}
	ui := hcli.NewMockUi()
	command := Commands[strings.Join(args[:n], " ")](ui)
	status = command.Run(append([]string{"-http-addr=" + server.URL}, args[n:]...))
	return status, ui.OutputWriter.String(), ui.ErrorWriter.String(), agent
}

const (
	peersRoute    = "GET /v1/operator/raft/configuration"
	removeRoute   = "DELETE /v1/operator/raft/peer"
	transferRoute = "POST /v1/operator/raft/transfer-leader"
	getRoute      = "GET /v1/operator/autopilot/configuration"
	setRoute      = "PUT /v1/operator/autopilot/configuration"
	usageRoute    = "GET /v1/operator/usage"
	stateRoute    = "GET /v1/operator/autopilot/state"
)

func TestOperatorCommands(t *testing.T) {
	// casOf is the request that writes fakeConfig with one setting changed.
	casOf := func(old, changed string) string {
		config := strings.NewReplacer("\n", "", "\t", "").Replace(fakeConfig)
		return "PUT /v1/operator/autopilot/configuration?cas=9 " + strings.Replace(config, old, changed, 1)
	}
	tests := []struct {
		name    string
		line    string
		answers map[string]string
		output  string
		request string // the last one
	}{
		{name: "list_peers", line: "operator raft list-peers", answers: map[string]string{peersRoute: fakePeers}, request: peersRoute, output: `
Node       ID        Address        State     Voter  RaftProtocol  Commit Index  Trails Leader By
s1         7d3a16c4  10.0.0.1:8300  leader    true   3             1167          -
s2         9c8b2f7e  10.0.0.2:8300  follower  true   3             1166          1 commit
s\x1b[2J   b1        10.0.0.3:8300  follower  false  3             1170          0 commits
(unknown)  b2        10.0.0.4:8300  follower  true   unknown       -             -
`},
		{name: "list_peers_stale", line: "operator raft list-peers -stale -datacenter=dc2", answers: map[string]string{peersRoute: `{}`},
			request: peersRoute + "?dc=dc2&stale=", output: "\nNode  ID  Address  State  Voter  RaftProtocol  Commit Index  Trails Leader By\n"},
		{name: "remove_by_id", line: "operator raft remove-peer -id=b1", answers: map[string]string{removeRoute: ""},
			request: removeRoute + "?id=b1", output: "\nRemoved peer with id \"b1\"\n"},
		{name: "remove_by_address", line: "operator raft remove-peer -address=10.0.0.2:8300", answers: map[string]string{removeRoute: ""},
			request: removeRoute + "?address=10.0.0.2%3A8300", output: "\nRemoved peer with address \"10.0.0.2:8300\"\n"},
		{name: "transfer_leader", line: "operator raft transfer-leader", answers: map[string]string{transferRoute: `{"Success":true}`},
			request: transferRoute, output: "\nSuccess\n"},
		{name: "transfer_leader_to_one", line: "operator raft transfer-leader -id=b1", answers: map[string]string{transferRoute: `{"Success":true}`},
			request: transferRoute + "?id=b1", output: "\nSuccess\n"},
		{name: "get_config", line: "operator autopilot get-config", answers: map[string]string{getRoute: fakeConfig}, request: getRoute, output: `
CleanupDeadServers = true
LastContactThreshold = 200ms
MaxTrailingLogs = 250
MinQuorum = 0
ServerStabilizationTime = 10s
RedundancyZoneTag = ""
DisableUpgradeMigration = false
UpgradeVersionTag = ""
`},
		{name: "set_one", line: "operator autopilot set-config -cleanup-dead-servers=false", answers: map[string]string{getRoute: fakeConfig, setRoute: "true"},
			request: casOf(`"CleanupDeadServers":true`, `"CleanupDeadServers":false`), output: "\nConfiguration updated!\n"},
		{name: "set_durations", line: "operator autopilot set-config -server-stabilization-time=1m", answers: map[string]string{getRoute: fakeConfig, setRoute: "true"},
			request: casOf(`"10s"`, `"1m0s"`), output: "\nConfiguration updated!\n"},
		{name: "set_to_zero", line: "operator autopilot set-config -max-trailing-logs=0", answers: map[string]string{getRoute: fakeConfig, setRoute: "true"},
			request: casOf(`:250`, `:0`), output: "\nConfiguration updated!\n"},
		{name: "set_a_tag", line: "operator autopilot set-config -upgrade-version-tag=v", answers: map[string]string{getRoute: fakeConfig, setRoute: "true"},
			request: casOf(`"UpgradeVersionTag":""`, `"UpgradeVersionTag":"v"`), output: "\nConfiguration updated!\n"},
		{name: "usage", line: "operator usage instances -all-datacenters -stale", request: usageRoute + "?global=&stale=", output: `
Billable Service Instances Total: 5
dc1 Billable Service Instances: 3
dc2 Billable Service Instances: 2

Billable Services
Datacenter      Services      Service instances
dc1             2             3
dc2             1             2

Total           3             5

Connect Services
Datacenter      Type                 Service instances
dc1             connect-proxy        1
dc1             ingress-gateway      0

Total                                1
`, answers: map[string]string{usageRoute: fakeUsage}},
		{name: "usage_of_the_mesh", line: "operator usage instances -connect -datacenter=dc1", request: usageRoute + "?dc=dc1", output: `
Connect Services
Type                 Service instances
connect-proxy        1
ingress-gateway      0
`, answers: map[string]string{usageRoute: fakeUsage}},
		{name: "state", line: "operator autopilot state", answers: map[string]string{stateRoute: fakeState}, request: stateRoute, output: `
Healthy:                      false
Failure Tolerance:            0
Optimistic Failure Tolerance: 0
Leader:                       b
Voters:
   b
   a
Servers:
   a
      Name:         s1
      Address:      10.0.0.1:8300
      Version:      1.19.2
      Status:       voter
      Node Type:    voter
      Node Status:  failed
      Healthy:      false
      Reason:       it is not alive in the LAN pool
      Stable Since: 2026-01-02T03:04:05Z
      Last Contact: 1.5ms
      Last Term:    2
      Last Index:   8
      Meta
         "rack": "r1"
   b
      Name:
      Address:      10.0.0.2:8300
      Version:
      Status:       leader
      Node Type:    voter
      Node Status:  none
      Healthy:      true
      Stable Since: 2026-01-02T03:04:05Z
      Last Contact: 0s
      Last Term:    2
      Last Index:   9
`},
		{name: "zones", line: "operator autopilot state", answers: map[string]string{stateRoute: fakeZones}, request: stateRoute, output: `
Healthy:                      true
Failure Tolerance:            1
Optimistic Failure Tolerance: 2
Leader:                       a
Voters:
   a
Read Replicas:
   r
Redundancy Zones:
   east:
      Failure Tolerance: 1
      Voters:
         a
      Servers:
         a
         b
Upgrade:
   Status:         await-new-voters
   Target Version: 2
   Target Version Non-Voters:
      b
   Other Version Voters:
      a
   Other Version ReadReplicas:
      r
Servers:
   b
      Name:         s2
      Address:      10.0.0.2:8300
      Version:      1.19.2
      Status:       non-voter
      Node Type:    zone-standby
      Node Status:  alive
      Healthy:      true
      Stable Since: 2026-01-02T03:04:05Z
      Last Contact: 1ms
      Last Term:    2
      Last Index:   8
      Redundancy Zone: east
      Upgrade Version: 2
`},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			status, stdout, stderr, agent := runOperator(t, tt.line, tt.answers)
			if status != 0 || "\n"+stdout != tt.output || stderr != "" {
				t.Errorf("%d, %q, output:\n%s\nwant:%s", status, stderr, stdout, tt.output)
			}
			if got := agent.Requests[len(agent.Requests)-1]; got != tt.request {
				t.Errorf("request %s\nwant %s", got, tt.request)
			}
		})
	}
}

// TestPeersWithoutALeader checks that list-peers shows the peer set and why it has no leader.
func TestPeersWithoutALeader(t *testing.T) {
	answers := map[string]string{peersRoute: `{"Servers":[],"NoLeaderBecause":"2 of 3 are gone"}`}
	status, stdout, stderr, _ := runOperator(t, "operator raft list-peers", answers)
	if status != 0 || !strings.HasPrefix(stdout, "Node ") || stderr != "No cluster leader: 2 of 3 are gone\n" {
		t.Errorf("%d, %q, output:\n%s", status, stderr, stdout)
	}
}

func TestOperatorErrors(t *testing.T) {
	refused := "!no"
	tests := []struct {
		name    string
		line    string
		answers map[string]string
		err     string // the beginning of the error output
	}{
		{name: "list_peers", line: "operator raft list-peers", err: "Error getting peers: Unexpected response code: 500 (no such route)"},
		{name: "remove_neither", line: "operator raft remove-peer", err: "consul operator raft remove-peer: needs exactly one of -id and -address\n"},
		{name: "remove_both", line: "operator raft remove-peer -id=a -address=b", err: "consul operator raft remove-peer: needs exactly one of -id and -address\n"},
		{name: "remove", line: "operator raft remove-peer -id=a", answers: map[string]string{removeRoute: refused}, err: "Error removing peer: Unexpected response code: 500 (no)"},
		{name: "transfer_leader", line: "operator raft transfer-leader", answers: map[string]string{transferRoute: refused}, err: "Error transferring leadership: Unexpected response code: 500 (no)"},
		{name: "transfer_leader_fails", line: "operator raft transfer-leader", answers: map[string]string{transferRoute: `{"Success":false}`}, err: "Error transferring leadership: the leader has not changed"},
		{name: "get_config", line: "operator autopilot get-config", answers: map[string]string{getRoute: refused}, err: "Error querying Autopilot configuration: Unexpected response code: 500 (no)"},
		{name: "set_nothing", line: "operator autopilot set-config", err: "consul operator autopilot set-config: needs at least one setting to change\n"},
		{name: "set_invalid", line: "operator autopilot set-config -last-contact-threshold=soon", err: "consul operator autopilot set-config: invalid value \"soon\" for flag -last-contact-threshold"},
		{name: "set_negative", line: "operator autopilot set-config -last-contact-threshold=-1s", err: "consul operator autopilot set-config: invalid value \"-1s\" for flag -last-contact-threshold: must not be negative"},
		{name: "set_without_the_old_config", line: "operator autopilot set-config -min-quorum=3", answers: map[string]string{getRoute: refused}, err: "Error querying Autopilot configuration: Unexpected response code: 500 (no)"},
		{name: "set", line: "operator autopilot set-config -min-quorum=3", answers: map[string]string{getRoute: fakeConfig, setRoute: refused}, err: "Error setting Autopilot configuration: Unexpected response code: 500 (no)"},
		{name: "set_after_another_change", line: "operator autopilot set-config -min-quorum=3", answers: map[string]string{getRoute: fakeConfig, setRoute: "false"}, err: "Configuration could not be atomically updated, please try again"},
		{name: "state", line: "operator autopilot state", answers: map[string]string{stateRoute: "!No cluster leader"}, err: "Error querying Autopilot state: Unexpected response code: 500 (No cluster leader)"},
		{name: "operands", line: "operator autopilot set-config -- x", err: `consul operator autopilot set-config: takes no arguments, but was given "x"`},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			status, stdout, stderr, _ := runOperator(t, tt.line, tt.answers)
			if status != 1 || stdout != "" || !strings.HasPrefix(stderr, tt.err) {
				t.Errorf("%d, %q, error output:\n%s\nwant it to begin with:\n%s", status, stdout, stderr, tt.err)
			}
		})
	}
}

func TestAutopilotStateAsJSON(t *testing.T) {
	_, stdout, stderr, _ := runOperator(t, "operator autopilot state -format=json", map[string]string{stateRoute: fakeState})
	if !strings.HasPrefix(stdout, "{\n   \"Healthy\": false,\n") || !strings.Contains(stdout, `"LastContact": "1.5ms"`) {
		t.Errorf("%q, output:\n%s", stderr, stdout)
	}
}

func TestOperatorWithoutAnAgent(t *testing.T) {
	ui := hcli.NewMockUi()
	if status := newListPeersCommand(ui).Run([]string{"-http-addr=127.0.0.1:1"}); status != 1 {
		t.Errorf("status %d, want 1", status)
	}
	if got := ui.ErrorWriter.String(); !strings.HasPrefix(got, "Error getting peers: nothing listens at 127.0.0.1:1") {
		t.Errorf("error output: %s", got)
	}
}
