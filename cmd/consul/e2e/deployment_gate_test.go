package e2e

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
)

// fakeMachines lets a deployment script run on one host. A restart creates a file with the machine's name.
const fakeMachines = `
ssh() (machine=$1; export CONSUL_HTTP_ADDR=${!1}; eval "$2")
sudo() { touch "$machine"; }
consul() { command consul "$@" $MORE; }
`

// documentedDeployment returns the guide's script, which must use the help's example.
func documentedDeployment(t *testing.T, a *agenttest.Agent) string {
	t.Helper()
	guide, err := os.ReadFile("../../../docs/guides/services.md")
	check(t, err)
	script := regexp.MustCompile("(?s)### Wait for a deployment.*?```sh\n(.*?)```").FindStringSubmatch(string(guide))
	stdout, stderr, _ := a.Consul("health", "-h")
	example := regexp.MustCompile(`\$ (consul health.*-wait.*)`).FindStringSubmatch(stdout + stderr)
	if script == nil || example == nil || !strings.Contains(script[1], example[1]) {
		t.Fatalf("the guide's script %q lacks the help's example %q", script, example)
	}
	return script[1]
}

func TestDocumentedGate(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	const giveUp = "-wait=25s" // well after the gate would accept the version
	for _, tt := range []struct {
		name, more      string
		worksFor        time.Duration
		restarted, exit int
	}{{"good", "", time.Hour, 3, 0}, {"broken", giveUp, -time.Hour, 1, 1}, {"fails later", giveUp, 8 * time.Second, 1, 1}} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			c, dir := agenttest.StartCluster(t, agenttest.Spec{Servers: 1, Clients: 2}), t.TempDir()
			apps := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				restart, err := os.Stat(filepath.Join(dir, r.URL.Path))
				if err == nil && time.Since(restart.ModTime()) > tt.worksFor {
					w.WriteHeader(http.StatusInternalServerError)
				}
			}))
			defer apps.Close()
			deploy := exec.CommandContext(t.Context(), "bash", "-c", fakeMachines+documentedDeployment(t, c.Servers[0]))
			deploy.Dir, deploy.Env = dir, append(os.Environ(), "MORE="+tt.more)
			for i, a := range c.Agents() {
				machine := fmt.Sprint("web", i+1)
				deploy.Env = append(deploy.Env, machine+"="+a.HTTPAddr)
				wantExit(t, a, 0, "Registered", "services", "register", "-name=web", "-check-http="+apps.URL+"/"+machine, "-check-interval=2s", "-check-timeout=2s")
			}
			wantExit(t, c.Servers[0], 0, "3/3", "health", "-passing=3", "-wait=1m", "web")
			output, _ := deploy.CombinedOutput()
			restarted, err := os.ReadDir(dir)
			check(t, err)
			if exit := deploy.ProcessState.ExitCode(); exit != tt.exit || len(restarted) != tt.restarted ||
				strings.Contains(string(output), "WARNING") || strings.Contains(string(output), "500 Internal") != (exit != 0) {
				t.Errorf("exit code %d after %d restarts:\n%s", exit, len(restarted), output)
			}
		})
	}
}

func TestGateCoversDetectionTime(t *testing.T) {
	t.Parallel()
	c := agenttest.StartCluster(t, agenttest.Spec{Servers: 1, Clients: 1})
	a := c.Clients[0]
	for detection, probe := range map[string]*api.AgentServiceCheck{
		"1h0m2s": {TTL: "1h"},
		"5m12s":  {TCP: a.HTTPAddr, Interval: "5m"},
		"1m42s":  {TCP: a.HTTPAddr, Interval: "10s", FailuresBeforeCritical: 5},
		"42s":    {TCP: a.HTTPAddr, Interval: "10s", FailuresBeforeCritical: 5, FailuresBeforeWarning: 2},
	} {
		probe.Status = api.HealthPassing
		check(t, a.Client().Agent().ServiceRegister(&api.AgentServiceRegistration{Name: detection, Check: probe}))
		awaitHealthy(a, detection)
		wantExit(t, a, 2, "plus "+detection, "health", "-stable=1ms", "-wait=2ms", detection)
	}
	wantExit(t, c.Servers[0], 2, "(?s)reports no timing.*plus 5m12s", "health", "-stable=1ms", "-wait=2ms", "5m12s")
}

func TestHealthOfOneVersion(t *testing.T) {
	t.Parallel()
	a := agenttest.StartServer(t, agenttest.Options{})
	wantExit(t, a, 0, "Registered", "services", "register", "-name=web", "-id=new", "-tag=v2", "-meta=version=2", "-check-ttl=1h")
	wantExit(t, a, 0, "Registered", "services", "register", "-name=web", "-id=old", "-tag=v1", "-check-tcp="+a.HTTPAddr, "-check-interval=1s")
	wantExit(t, a, 0, "1/1", "health", "-tag=v1", "-wait=1m", "web")
	wantExit(t, a, 2, "0/1", "health", "-tag=v2", "-passing=1", "web")
	wantExit(t, a, 2, "No instances match", "health", "-tag=v1", "-tag=v2", "web")
	wantExit(t, a, 3, "Nope", "health", "-filter=Nope == 1", "-wait=1h", "web")
	check(t, a.Client().Agent().UpdateTTL("service:new", "", api.HealthPassing))
	awaitHealthy(a, `-filter=Service.Meta.version == "2"`, "web")
	wantExit(t, a, 2, "no result since", "health", "-tag=v2", "-wait=1ms", "web")
	check(t, a.Client().Agent().ServiceRegister(&api.AgentServiceRegistration{ // the selection must not hide a proxy without the tag
		Kind: api.ServiceKindConnectProxy, Name: "envoy", Port: 1, Check: &api.AgentServiceCheck{TTL: "1h"},
		Proxy: &api.AgentServiceConnectProxyConfig{DestinationServiceName: "web", DestinationServiceID: "new"},
	}))
	a.Await("count the proxy", func() bool {
		stdout, _, _ := a.Consul("health", "-tag=v2", `-filter=Service.Meta.version == "2"`, "web")
		return strings.Contains(stdout, "the proxy is down")
	})
}

// awaitHealthy differs from -wait in that it accepts earlier results.
func awaitHealthy(a *agenttest.Agent, args ...string) {
	a.Await("report a healthy instance", func() bool {
		stdout, _, _ := a.Consul(append([]string{"health"}, args...)...)
		return strings.Contains(stdout, "1/1")
	})
}
