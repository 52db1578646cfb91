package e2e

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"
	"github.com/miekg/dns"
	"go.yaml.in/yaml/v4"

	"github.com/actor-consul/consul/actors/lib/pki/agentca/catest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

var runMonitoring = flag.Bool("monitoring", false, "run TestMonitoring, which needs prometheus")

// onlyWhenBad has the series that exist only after something has gone wrong, or with something that this cluster lacks, and what that is.
var onlyWhenBad = map[string]string{
	`consul_rpc_rate_limit_exceeded{job="consul",mode="enforcing"}`: "requests beyond limits.request_limits, which are off by default",
}

// monitoredCluster is a cluster that a Prometheus watches as docs/guides/monitoring.md says.
type monitoredCluster struct {
	*cluster
	page  string // with the HTTPS port of this test
	dir   string // of Prometheus
	https int
	url   string // of Prometheus
	http  *http.Client

	mesh monitoredMesh
}

// unsteady has the alerts that also depend on how busy this machine is.
var unsteady = []string{"ConsulCommitSlow", "ConsulDiskFull", "ConsulDiskSlow", "ConsulFollowerBehind", "ConsulLeaderChanges", "ConsulMemoryFull", "ConsulRequestsFail"}

// TestMonitoring sets up Prometheus, with the configuration in docs/guides/monitoring.md, for three servers and a client agent
// with TLS and access control. Every query of the dashboard and of the alerts must have data. Then a server is killed,
// and another one: the alerts fire, and end when the servers are back.
func TestMonitoring(t *testing.T) {
	if !*runMonitoring {
		t.Skip("needs Prometheus: make monitoring")
	}
	m := newMonitoredCluster(t)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	go m.use(ctx)
	m.dashboardHasData()
	m.alertsHaveData()
	m.awaitAlerts("ConsulBackupMissing")
	archive, _, err := m.client.Client().Snapshot().Save(nil)
	check(t, err)
	_, err = io.Copy(io.Discard, archive)
	check(t, err)
	m.awaitAlerts()
	m.breakMesh()
	services := m.client.Client().Agent()
	check(t, services.ServiceRegister(&api.AgentServiceRegistration{Name: "down", Check: &api.AgentServiceCheck{TTL: "1h"}}))
	m.awaitAlerts("ConsulServiceDown")
	check(t, services.ServiceDeregister("down"))
	m.awaitAlerts()

	leader := m.Leader()
	first := m.Others(leader)[0]
	first.Kill()
	m.awaitAlerts("ConsulAgentDown", "ConsulNoServerMayFail", "ConsulProblem", "ConsulServerGone", "ConsulUnhealthy")
	leader.Kill()
	m.awaitAlerts("ConsulAgentDown", "ConsulNoLeader", "ConsulProblem", "ConsulServerGone")
	first.Restart()
	leader.Restart()
	m.awaitAlerts()
}

func newMonitoredCluster(t *testing.T) *monitoredCluster {
	t.Helper()
	const first = 111
	text, err := os.ReadFile(filepath.Join("..", "..", "..", "docs", "guides", "monitoring.md"))
	check(t, err)
	m := &monitoredCluster{dir: t.TempDir(), https: agenttest.FreePortOn(t, loopback(first)), http: &http.Client{Timeout: 10 * time.Second}}
	const management = "0b0e7d1c-6a0c-4c52-8f5e-0d1b6d2f3a10"
	m.page = strings.NewReplacer("8501", fmt.Sprint(m.https), "SERVICE-TOKEN", management,
		`addresses { https = "0.0.0.0" }`, "", // all agents of the test are on this machine
	).Replace(string(text))
	ca := catest.New(t, "monitored")
	catest.Copy(t, filepath.Join(m.dir, "consul-ca.pem"), ca.File)
	files, telemetry := ca.Server(), filepath.Join(t.TempDir(), "metrics.hcl")
	check(t, os.WriteFile(telemetry, []byte(fenced(m.page, "hcl")[1]), 0o600))
	args := append(agenttest.ACLs(management, "agent", "default"), "-config-file", telemetry, "-hcl", fenced(m.page, "hcl")[3], "-hcl", fmt.Sprintf(`
		ports { https = %d }
		performance { raft_multiplier = 5 } # so that the leader stays, however busy the machine is
		tls {
			defaults { ca_file = %q, cert_file = %q, key_file = %q, verify_incoming = true, verify_outgoing = true }
			https { verify_incoming = false }
		}`, m.https, ca.File, files.Cert, files.Key))
	m.cluster = startCluster(t, agenttest.Spec{Servers: 3, Clients: 1, Options: agenttest.Options{Addr: loopback(first), GRPC: true, Peering: true, Args: args}})
	m.createToken()
	m.startMesh(management)
	m.startPrometheus()
	return m
}

// createToken creates the token for Prometheus, with the rules in the manual.
func (m *monitoredCluster) createToken() {
	m.t.Helper()
	acl := m.Servers[0].Client().ACL()
	m.Servers[0].Await("know the management token", func() bool {
		_, _, err := acl.TokenReadSelf(nil)
		return err == nil
	})
	_, _, err := acl.PolicyCreate(&api.ACLPolicy{Name: "metrics", Rules: fenced(m.page, "hcl")[0]}, nil)
	check(m.t, err)
	token, _, err := acl.TokenCreate(&api.ACLToken{Policies: []*api.ACLLink{{Name: "metrics"}}}, nil)
	check(m.t, err)
	check(m.t, os.WriteFile(filepath.Join(m.dir, "consul-token"), []byte(token.SecretID), 0o600))
	m.Servers[0].Await("know the service by which Prometheus finds the agents, on each of them", func() bool {
		found, _, err := m.Servers[0].Client().Catalog().Service("consul-metrics", "", nil)
		return err == nil && len(found) == len(m.Servers)+1
	})
}

// startPrometheus starts Prometheus with the configuration in the manual. The targets are listed, because Debian's
// Prometheus does not find them by way of Consul. They have the labels that it would give them.
func (m *monitoredCluster) startPrometheus() {
	m.t.Helper()
	var config map[string]any
	check(m.t, yaml.Unmarshal([]byte(fenced(m.page, "yaml")[0]), &config))
	job := config["scrape_configs"].([]any)[0].(map[string]any)
	delete(job, "consul_sd_configs")
	var targets []any
	for _, a := range m.Agents() {
		targets = append(targets, map[string]any{
			"targets": []string{net.JoinHostPort(a.Addr, fmt.Sprint(m.https))},
			"labels":  map[string]string{"__meta_consul_dc": "dc1", "__meta_consul_node": a.Name},
		})
	}
	job["static_configs"] = targets
	config["scrape_configs"] = []any{job, m.proxyJob()}
	config["global"] = map[string]string{"scrape_interval": "1s", "evaluation_interval": "1s"}
	text, err := yaml.Marshal(config)
	check(m.t, err)
	check(m.t, os.WriteFile(filepath.Join(m.dir, "prometheus.yml"), text, 0o600))
	check(m.t, os.WriteFile(filepath.Join(m.dir, "consul-rules.yml"), quickRules(m.t), 0o600))

	addr := net.JoinHostPort(m.Servers[0].Addr, fmt.Sprint(agenttest.FreePortOn(m.t, m.Servers[0].Addr)))
	m.url = "http://" + addr
	cmd := exec.CommandContext(m.t.Context(), "prometheus", "--config.file=prometheus.yml", "--storage.tsdb.path=data", "--web.listen-address="+addr)
	cmd.Dir = m.dir
	log, err := os.Create(filepath.Join(m.dir, "log"))
	check(m.t, err)
	cmd.Stdout, cmd.Stderr = log, log
	check(m.t, cmd.Start())
	m.t.Cleanup(func() {
		_ = cmd.Wait() // the context has ended it
		_ = log.Close()
		if text, err := os.ReadFile(log.Name()); err == nil && m.t.Failed() {
			m.t.Logf("the log of Prometheus:\n%s", text)
		}
	})
}

// quickRules returns the alerts, with short times in the place of minutes.
func quickRules(t *testing.T) []byte {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("..", "..", "..", "docs", "monitoring", "rules.yml"))
	check(t, err)
	text = regexp.MustCompile(`for: \d+[mh]`).ReplaceAll(text, []byte("for: 2s"))
	return regexp.MustCompile(`\[\d+m\]`).ReplaceAll(text, []byte("[10s]"))
}

// use writes and reads until ctx ends, so that there is something to measure.
func (m *monitoredCluster) use(ctx context.Context) {
	clients := []*api.Client{m.Servers[0].Client(), m.Servers[1].Client(), m.Servers[2].Client()}
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	for i := 0; ctx.Err() == nil; i++ {
		options := (&api.WriteOptions{}).WithContext(ctx)
		_, _ = clients[i%len(clients)].KV().Put(&api.KVPair{Key: fmt.Sprint("k", i%100)}, options) // fails while a server is down
		_, _ = dns.Exchange(new(dns.Msg).SetQuestion("consul.service.consul.", dns.TypeA), m.client.DNSAddr)
		select {
		case <-ctx.Done():
		case <-tick.C:
		}
	}
}

// sample is a result of a query.
type sample struct {
	Metric map[string]string
	Value  [2]any // time, and value as text
}

// query asks Prometheus, and returns the results that are numbers.
func (m *monitoredCluster) query(expr string) (found []sample) {
	answer, err := m.http.Get(m.url + "/api/v1/query?query=" + url.QueryEscape(expr))
	if err != nil {
		return nil // it does not listen yet
	}
	defer answer.Body.Close()
	if answer.StatusCode == http.StatusServiceUnavailable {
		return nil // it still starts
	}
	var body struct {
		Error string
		Data  struct{ Result []sample }
	}
	if err := json.NewDecoder(answer.Body).Decode(&body); err != nil || body.Error != "" {
		m.t.Fatalf("%s: %s, %v", expr, body.Error, err)
	}
	return slices.DeleteFunc(body.Data.Result, func(s sample) bool { return s.Value[1] == "NaN" })
}

// dashboardHasData runs the queries of the dashboard.
func (m *monitoredCluster) dashboardHasData() {
	m.t.Helper()
	text, err := os.ReadFile(filepath.Join("..", "..", "..", "docs", "monitoring", "dashboard.json"))
	check(m.t, err)
	var dashboard struct {
		Panels []struct {
			Title   string
			Targets []struct{ Expr string }
		}
	}
	check(m.t, json.Unmarshal(text, &dashboard))
	values := strings.NewReplacer("$job", "consul", "$dc", ".*", "$instance", ".*", "$__rate_interval", "10s")
	for _, p := range dashboard.Panels {
		for _, target := range p.Targets {
			m.hasData(p.Title, values.Replace(target.Expr))
		}
	}
}

// alertsHaveData asks for each series that the alerts use.
func (m *monitoredCluster) alertsHaveData() {
	m.t.Helper()
	series := map[string]bool{}
	for _, s := range regexp.MustCompile(`\w+\{job="consul[^}]*\}`).FindAllString(string(quickRules(m.t)), -1) {
		series[s] = true
	}
	for _, s := range slices.Sorted(maps.Keys(series)) {
		if why, bad := onlyWhenBad[s]; bad {
			m.t.Logf("%s has no data without %s", s, why)
			continue
		}
		m.hasData("an alert", s)
	}
}

func (m *monitoredCluster) hasData(who, expr string) {
	m.t.Helper()
	m.client.Await(fmt.Sprintf("have data for %s: %s", who, expr), func() bool { return len(m.query(expr)) > 0 })
}

// awaitAlerts waits until exactly these alerts fire, apart from unsteady ones.
func (m *monitoredCluster) awaitAlerts(names ...string) {
	m.t.Helper()
	began := time.Now()
	var firing []string
	defer func() {
		if m.t.Failed() {
			m.t.Logf("the alerts that fire: %q", firing)
		}
	}()
	m.client.Await(fmt.Sprintf("make the alerts %q fire, and no others", names), func() bool {
		firing = nil
		for _, s := range m.query(`count by (alertname) (ALERTS{alertstate="firing"})`) {
			if name := s.Metric["alertname"]; !slices.Contains(unsteady, name) {
				firing = append(firing, name)
			}
		}
		slices.Sort(firing)
		return slices.Equal(firing, names)
	})
	m.t.Logf("%q after %v", names, rounded(time.Since(began)))
}
