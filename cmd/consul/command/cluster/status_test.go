package cluster

import (
	"strings"
	"testing"

	"github.com/actor-consul/consul/cmd/consul/cli/clitest"
)

func TestStatus(t *testing.T) {
	const broken = `{"Datacenter":"dc1","Health":"critical","Source":"s1","Leader":"s1","FailureTolerance":0,"Hidden":2,
		"Servers":[{"Name":"s1","Voter":true,"Working":true},{"Name":"s2","Voter":true}],"Agents":5,"Versions":[{"Version":"1.0","Agents":5}],
		"Problems":[{"Cause":"x","Severity":"critical","Summary":"Broken","Count":3,"Entries":[
			{"Node":"c\n1","Service":"web","Subject":"web","Detail":"why\u001b[2J","Remedy":[{"Text":"Run:","Command":"one\ntwo"}]},
			{"Node":"10.0.0.9","ReportedBy":"s1","Remedy":[{"Text":"Second remedy."}]}]}]}`
	for _, tt := range []struct {
		line, response, want string
		exit                 int
	}{
		{"status", broken, `Datacenter:         dc1
Health:             critical
Leader:             s1
Servers:            s1, s2 (not working)
Failure tolerance:  0
Versions:           1.0 (5 of 5 agents)
Last backup:        unknown
Services:           unknown; run ` + "`consul health`" + `

CRITICAL: Broken [x]
  c\n1, web: why\x1b[2J
  10.0.0.9 (reported by s1)
  and 1 more
  Remedy for the first entry (-detailed shows the others):
    Run:
        one
        two

Hidden by ACLs: 2.`, 2},
		{"status -detailed", broken, "(reported by s1)\n    Second remedy.", 2},
		{"status -format=json", broken, `"Cause": "x"`, 2},
		{"status", `{"Health":"warning","Source":"c1"}`, "warning, as far as c1 knows", 1},
		{"status", `{"Health":"passing"}`, "No problems.", 0},
		{"status", `{"Health":"passing","LastBackup":"2020-01-01T00:00:00Z"}`, "unknown; a snapshot was downloaded", 0},
		{"status", `{"Health":"passing","LastStored":"2020-01-01T00:00:00Z","LastBackup":"2020-01-01T00:00:01Z"}`, " ago\n", 0},
		{"status", `{"Health":"passing","LastStored":"2020-01-01T00:00:00Z","LastBackup":"2020-01-01T01:00:00Z"}`, " ago; a snapshot was downloaded", 0},
		{"status", `not JSON`, "reading the status", 3},
		{"status -format=xml", broken, "pretty", 3},
	} {
		exit, stdout, stderr, _ := clitest.Run(t, Commands, tt.line, map[string]string{"GET /v1/operator/status": tt.response})
		if exit != tt.exit || !strings.Contains(stdout+stderr, tt.want) {
			t.Errorf("%s exits with %d, want %d and %q:\n%s%s", tt.line, exit, tt.exit, tt.want, stdout, stderr)
		}
	}
}

func TestStatusKeepsItsExitCodeIfAServiceIsDown(t *testing.T) {
	exit, stdout, _, _ := clitest.Run(t, Commands, "status", map[string]string{
		"GET /v1/operator/status":      `{"Health":"passing","Leader":"a"}`,
		"GET /v1/internal/ui/services": `[{"Name":"web","Listed":true,"Nodes":["a"],"Failing":{"a":[[{"Status":"critical"}]]}}]`,
	})
	if exit != 0 || !strings.Contains(stdout, "1 of 1 down\n\nRun `consul health`") {
		t.Errorf("exit code %d:\n%s", exit, stdout)
	}
}
