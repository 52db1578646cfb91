package cluster

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/actor-consul/consul/actors/lib/rules/servicehealth"
	"github.com/actor-consul/consul/cmd/consul/cli/clitest"
)

const passingInstance = `{"Node":{"Node":"a"},"Service":{"ID":"web1"}}`

func TestHealthOfService(t *testing.T) {
	with := func(check string) string {
		return `{"Node":{"Node":"b"},"Service":{"ID":"web2"},"Checks":[{"Node":"b",` + check + `}]}`
	}
	critical := with(`"CheckID":"c\n","ServiceID":"web2","Status":"critical","Output":"no\u001b[2J\r\nsecond"`)
	warning, maintenance := with(`"CheckID":"disk","Status":"warning"`), with(`"CheckID":"_node_maintenance","Status":"critical","Notes":"kernel"`)
	for _, tt := range []struct {
		args, instances, want string
		exit                  int
	}{
		{"web", passingInstance, "web      healthy  1/1\n", 0},
		{"web", critical, "web      down    0/1      b: no\\x1b[2J\n\nCRITICAL: web2 on b [c\\n]\n  no\\x1b[2J\n  second\nweb is down.", 2},
		{"web", passingInstance + "," + critical, "degraded  1/2", 1},
		{"web", warning, "WARNING: all instances on b [disk]", 1},
		{"web", maintenance, "MAINTENANCE: all instances on b [_node_maintenance]\n  kernel", 1},
		{"web", "", "No instances are registered", 2},
		{"-passing=1 web", passingInstance + "," + critical, "degraded", 0},
		{"-passing=1 web", warning, "web has 0 passing instances, but needs 1.", 2},
		{"-passing=2 -wait=1ms web", passingInstance, "web has 1 passing instance, but needs 2.", 2},
		{"-format=json web", critical, `"Output": "no\u001b[2J\r\nsecond"`, 2},
		{"-format=json web", "", `"Health": "down"`, 2},
		{"web", "not JSON", "Error reading the health", 3},
		{"-passing=1", "", "-passing needs", 3},
		{"-passing=0 web", "", "-passing needs", 3},
		{"-tag=v2", "", "need a SERVICE", 3},
		{"-tag= web", "", "must not be empty", 3},
		{"-filter= web", "", "must not be empty", 3},
		{"-stable=10s web", "", "a longer -wait", 3},
		{"-stable=0s -wait=1s web", "", "above 0", 3},
		{"-wait=-1s", "", "must not be negative", 3},
	} {
		exit, stdout, stderr, _ := clitest.Run(t, Commands, "health "+tt.args, map[string]string{
			"GET /v1/health/service/web": "[" + tt.instances + "]", "GET /v1/health/connect/web": "[]", "GET /v1/config/service-defaults/web": "!404 not found", "GET /v1/agent/checks": "{}",
		})
		if exit != tt.exit || !strings.Contains(stdout+stderr, tt.want) {
			t.Errorf("%s exits with %d, want %d and %q:\n%s%s", tt.args, exit, tt.exit, tt.want, stdout, stderr)
		}
	}
}

func TestHiddenServiceIsUnknownInJSON(t *testing.T) {
	for want, report := range map[string]healthReport{"down": {}, "unknown": {filtered: true}} {
		report.named, report.services = true, []servicehealth.Service{servicehealth.NewService("web", nil)}
		if got := report.json().Services[0].Health; got != want {
			t.Errorf("without a visible instance, and filtered is %t: %s, want %s", report.filtered, got, want)
		}
	}
}

func TestHealthRequestsDoNotGrow(t *testing.T) {
	const failing = `{"Node":"a","ServiceID":"x7","Status":"critical","Output":"full"}`
	for _, tt := range []struct {
		listed   bool // Consul and earlier releases ignore ?health
		requests int
	}{{true, 1}, {false, 2}} {
		var summaries, instances []string
		for i := range 500 {
			summaries = append(summaries, fmt.Sprintf(`{"Name":"s%d","Listed":%t,"Nodes":["a","a"]}`, i, tt.listed))
			instances = append(instances, fmt.Sprintf(`{"Service":"s%d","ID":"x%[1]d"},{"Service":"s%[1]d","ID":"y%[1]d"}`, i))
		}
		if tt.listed {
			summaries[7] = `{"Failing":{"a":[[` + failing + `]]},` + summaries[7][1:]
		}
		exit, stdout, _, requests := clitest.Run(t, Commands, "health", map[string]string{
			"GET /v1/internal/ui/services": "[" + strings.Join(summaries, ",") + "]",
			"GET /v1/internal/ui/nodes":    `[{"Node":"a","Checks":[` + failing + `],"Services":[` + strings.Join(instances, ",") + "]}]",
		})
		if exit != 1 || len(requests) != tt.requests || !strings.Contains(stdout, "Reason\ns7       degraded  1/2      a: full\ns0 ") {
			t.Errorf("exit code %d after %q:\n%.200s", exit, requests, stdout)
		}
	}
}

func TestHealthWaitsThroughErrors(t *testing.T) {
	var requests atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/agent/checks" || r.URL.Path == "/v1/config/service-defaults/web" {
			fmt.Fprint(w, "{}")
			return
		}
		if requests.Add(1) == 1 {
			http.Error(w, "No cluster leader", http.StatusInternalServerError)
			return
		}
		fmt.Fprint(w, "["+passingInstance+"]")
	}))
	defer server.Close()
	exit, _, stderr, _ := clitest.Run(t, Commands, "health -wait=1h -http-addr="+server.URL+" web", nil)
	if exit != 0 || stderr != "Waiting: Unexpected response code: 500 (No cluster leader)\n" {
		t.Errorf("exit code %d: %s", exit, stderr)
	}
}

func TestHealthListWithHiddenProxy(t *testing.T) {
	var summaries []string
	for i := range 30 {
		summaries = append(summaries, fmt.Sprintf(`{"Name":"s%02d","Listed":true,"Nodes":["a"]}`, i))
	}
	for _, tt := range []struct {
		hiddenProxy, first string
		unknown, requests  int
	}{{"s00", "unknown", 7, 49}, {"other", "healthy", 6, 49}} {
		var requests atomic.Int32
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			requests.Add(1)
			w.Header().Set("X-Consul-LastContact", "0") // the client parses no other header without it
			switch path := r.URL.Path; {
			case path == "/v1/internal/ui/services":
				w.Header().Set("X-Consul-Results-Filtered-By-ACLs", "true")
				fmt.Fprint(w, "["+strings.Join(summaries, ",")+"]")
			case path == "/v1/health/connect/"+tt.hiddenProxy:
				w.Header().Set("X-Consul-Results-Filtered-By-ACLs", "true")
				fmt.Fprint(w, "[]")
			case strings.HasPrefix(path, "/v1/health/service/"):
				fmt.Fprint(w, "["+passingInstance+"]")
			default:
				fmt.Fprint(w, "[]")
			}
		}))
		exit, stdout, _, _ := clitest.Run(t, Commands, "health -http-addr="+server.URL, nil)
		server.Close()
		if exit != 3 || !strings.Contains(stdout, "s00      "+tt.first) || strings.Count(stdout, "unknown") != tt.unknown || int(requests.Load()) != tt.requests {
			t.Errorf("%+v: exit code %d after %d requests:\n%s", tt, exit, requests.Load(), stdout)
		}
		if got := strings.Count(stdout, "ACLs may hide a failing instance"); got != tt.unknown {
			t.Errorf("%+v: %d rows give the reason:\n%s", tt, got, stdout)
		}
	}
}

func TestHealthListWithOnlyAProxy(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `[{"Name":"consul","Listed":true,"Nodes":["a"]},{"Name":"web","Listed":true}]`)
	}))
	defer server.Close()
	exit, stdout, _, _ := clitest.Run(t, Commands, "health -http-addr="+server.URL, nil)
	if exit != 2 || !strings.Contains(stdout, "only its proxy is registered") {
		t.Errorf("exit code %d:\n%s", exit, stdout)
	}
}

func TestHealthPrintsCurrentOutput(t *testing.T) {
	check := func(node, status, output string) string {
		return fmt.Sprintf(`{"Node":%q,"CheckID":"c","ServiceID":"web","Status":%q,"Output":%q}`, node, status, output)
	}
	local := func(node, status, output string) string { return `{"c":` + check(node, status, output) + "}" }
	for _, tt := range []struct{ flags, local, want string }{
		{"-stable=1ms -wait=2ms", local("a", "critical", "new"), "new"},
		{"", local("a", "critical", "new"), "new"},
		{"", local("b", "critical", "new"), "old"},
		{"", local("a", "passing", "new"), "old"},
		{"", local("a", "critical", ""), "old"},
		{"", "!403 blocked", "old"},
		{"-datacenter=dc2", local("a", "critical", "new"), "old"},
	} {
		exit, stdout, stderr, _ := clitest.Run(t, Commands, "health "+tt.flags+" web", map[string]string{
			"GET /v1/health/service/web": `[{"Node":{"Node":"a"},"Service":{"ID":"web"},"Checks":[` + check("a", "critical", "old") + "]}]",
			"GET /v1/health/connect/web": "[]", "GET /v1/config/service-defaults/web": "!404 not found", "GET /v1/agent/checks": tt.local,
		})
		if exit != 2 || !strings.Contains(stdout, "a: "+tt.want+"\n") || !strings.HasSuffix(stdout, "  "+tt.want+"\n") {
			t.Errorf("%q with %s exits with %d, want 2 and the %s output:\n%s%s", tt.flags, tt.local, exit, tt.want, stdout, stderr)
		}
	}
}
