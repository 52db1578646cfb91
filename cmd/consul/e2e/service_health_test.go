package e2e

import (
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

const (
	healthTelemetry = `telemetry { prometheus_retention_time = "1h", enable_service_health_metrics = true }`
	healthMetric    = "consul_health_service_instances"
	scrapePath      = "/v1/agent/metrics?format=prometheus"
)

// bodyWithStatus requests a path, and checks the response's status.
func bodyWithStatus(t *testing.T, a *agenttest.Agent, path string, status int) string {
	t.Helper()
	response, err := a.HTTPClient().Get("http://" + a.HTTPAddr + path)
	check(t, err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	check(t, err)
	if response.StatusCode != status {
		t.Errorf("%s: status %d, want %d: %s", path, response.StatusCode, status, body)
	}
	return string(body)
}

func wantExit(t *testing.T, a *agenttest.Agent, exit int, expr string, args ...string) {
	t.Helper()
	stdout, stderr, got := a.Consul(args...)
	if got != exit || !regexp.MustCompile(expr).MatchString(stdout+stderr) {
		t.Errorf("%q exits with %d, want %d and %q:\n%s%s", args, got, exit, expr, stdout, stderr)
	}
}

func registerHealthFixture(t *testing.T, a *agenttest.Agent) {
	t.Helper()
	for _, s := range []struct{ node, name, proxyFor, checkID, checkFor, status string }{
		{node: "a", name: "unchecked"},
		{node: "a", name: "web"},
		{node: "a", name: "api"},
		{"a", "web-sidecar-proxy", "web", "p1", "web-sidecar-proxy", "critical"},
		{"a", "custom", "api", "p2", "custom", "critical"},
		{"a", "slow", "", "latency", "slow", "warning"},
		{"b", "db", "", "disk", "", "critical"},
		{"c", "batch", "", "_node_maintenance", "", "critical"},
	} {
		r := &api.CatalogRegistration{Node: s.node, Address: "127.0.0.1", Service: &api.AgentService{ID: s.name, Service: s.name, Port: 1}}
		if s.proxyFor != "" {
			r.Service.Kind = api.ServiceKindConnectProxy
			r.Service.Proxy = &api.AgentServiceConnectProxyConfig{DestinationServiceName: s.proxyFor, DestinationServiceID: s.proxyFor}
		}
		if s.checkID != "" {
			r.Check = &api.AgentCheck{CheckID: s.checkID, Name: s.checkID, ServiceID: s.checkFor, Status: s.status, Output: "broken"}
		}
		agenttest.Retry(t, "register "+s.name, func() error { _, err := a.Manager().Catalog().Register(r, nil); return err })
	}
}

// TestServiceHealthAgrees compares the command, the status, the web interface and the metric.
func TestServiceHealthAgrees(t *testing.T) {
	t.Parallel()
	a := agenttest.Start(t, agenttest.Options{Args: agenttest.Bootstrap("-ui", "-hcl", healthTelemetry)})
	registerHealthFixture(t, a)
	wantExit(t, a, 0, "healthy", "health", "-wait=1m", "consul")
	wantExit(t, a, 2, `Reason
api +down +0/1 +a: the proxy is down: broken
db +down +0/1 +b: broken
web +down +0/1 +a: the proxy is down: broken
batch +degraded +0/1 +c: maintenance: no reason given
slow +degraded +0/1 +a: broken
consul +healthy +1/1
unchecked +healthy +1/1
3 services are down`, "health")
	wantExit(t, a, 3, "name is empty", "health", "")
	stdout, _, _ := a.Consul("status")
	if !strings.Contains(stdout, " 3 of 7 down\n") || strings.Contains(stdout, "No problems") {
		t.Errorf("status:\n%s", stdout)
	}
	if page := bodyWithStatus(t, a, "/ui/dc1", http.StatusOK); !strings.Contains(page, "3 services are down") {
		t.Errorf("overview:\n%s", page)
	}
	scrape := bodyWithStatus(t, a, scrapePath, http.StatusOK)
	for service, status := range map[string]string{"api": "critical", "db": "critical", "web": "critical", "batch": "maintenance", "slow": "warning", "unchecked": "passing"} {
		wantExit(t, a, map[string]int{"critical": 2, "maintenance": 1, "warning": 1}[status], service, "health", service)
		if want := fmt.Sprintf("%s{datacenter=\"dc1\",service=%q,status=%q} 1\n", healthMetric, service, status); !strings.Contains(scrape, want) {
			t.Errorf("the scrape lacks %s", want)
		}
	}
	_, err := a.Client().Catalog().Deregister(&api.CatalogDeregistration{Node: "b"}, nil)
	check(t, err)
	if n := strings.Count(bodyWithStatus(t, a, scrapePath, http.StatusOK), healthMetric+"{"); n != 6*4 {
		t.Errorf("%d series after a deregistration, want 24", n)
	}
	if strings.Contains(a.Output(), "has no effect") {
		t.Error(a.Output())
	}
}

func TestServiceHealthWithACLs(t *testing.T) {
	t.Parallel()
	const management = "0b0e7d1c-6a0c-4c52-8f5e-0d1b6d2f3a11"
	args := append(agenttest.ACLs(management, "agent"), "-hcl", `telemetry { prometheus_retention_time = "1h" }`)
	a := agenttest.Start(t, agenttest.Options{Args: agenttest.Bootstrap(args...)})
	a.SetManagementToken(management)
	registerHealthFixture(t, a)
	token := func(name, rules string) string {
		_, _, err := a.Manager().ACL().PolicyCreate(&api.ACLPolicy{Name: name, Rules: "operator = \"read\"\nnode_prefix \"\" { policy = \"read\" }\n" + rules}, nil)
		check(t, err)
		created, _, err := a.Manager().ACL().TokenCreate(&api.ACLToken{Policies: []*api.ACLLink{{Name: name}}}, nil)
		check(t, err)
		return created.SecretID
	}
	nodes, team := token("nodes", ""), token("team", "service \"web\" { policy = \"read\" }\nservice \"unchecked\" { policy = \"read\" }")
	wantExit(t, a, 3, "No instances are visible", "health")
	wantExit(t, a, 3, "No instances are visible", "health", "unchecked")
	wantExit(t, a, 3, "No instances are visible", "health", "-token", team, "db")
	wantExit(t, a, 3, "incomplete", "health", "-token", team)
	wantExit(t, a, 3, "unchecked +healthy.*\nweb +unknown", "health", "-token", team)
	wantExit(t, a, 3, "web +unknown", "health", "-token", team, "web") // its failing proxy is hidden
	wantExit(t, a, 0, "1/1\n$", "health", "-token", team, "unchecked")
	for secret, want := range map[string]string{nodes: "unknown; the token needs", team: "0 of 2 down, as far as the token can read"} {
		stdout, stderr, _ := a.Consul("status", "-token", secret)
		if !strings.Contains(stdout, want) {
			t.Errorf("the status lacks %q:\n%s%s", want, stdout, stderr)
		}
	}
	bodyWithStatus(t, a, "/v1/agent/health/node", http.StatusForbidden)
	bodyWithStatus(t, a, "/v1/agent/health/node?token="+nodes, http.StatusOK)
	if strings.Contains(bodyWithStatus(t, a, scrapePath+"&token="+management, http.StatusOK), "health_service_instances") {
		t.Error("the metric is on by default")
	}
}

func TestServiceHealthWithoutLeader(t *testing.T) {
	t.Parallel()
	c := agenttest.StartCluster(t, agenttest.Spec{Servers: 2, Clients: 1, Options: agenttest.Options{
		Args: []string{"-hcl", healthTelemetry, "-hcl", `discovery_max_stale = "1h", performance { rpc_hold_timeout = "100ms" }`},
	}})
	client := c.Clients[0]
	wantExit(t, client, 0, "2/2", "health", "-passing=2", "-wait=1m", "consul")
	exports := func(a *agenttest.Agent) bool {
		return strings.Contains(bodyWithStatus(t, a, scrapePath, http.StatusOK), healthMetric)
	}
	var leader *agenttest.Agent
	client.Await("get the metric from the leader only", func() bool { leader = c.Leader(); return exports(leader) && !exports(c.Others(leader)[0]) })
	follower := c.Others(leader)[0]
	follower.Kill()
	leader.Await("drop the metric with its leadership", func() bool { return !exports(leader) })
	wantExit(t, client, 3, "^Error reading the health", "health", "consul")
	wantExit(t, client, 3, "^Error reading the health", "health")
	bodyWithStatus(t, client, "/v1/agent/health/node", http.StatusOK)
	client.Kill()
	client.Relaunch()
	follower.Relaunch()
	wantExit(t, client, 0, "2/2", "health", "-passing=2", "-wait=1m", "consul")
}
