package e2e

import (
	"context"
	"flag"
	"fmt"
	"net/http"
	"os"
	"sync/atomic"
	"time"

	"github.com/hashicorp/consul/api"
	"go.yaml.in/yaml/v4"

	"github.com/actor-consul/consul/actors/lib/util/wallclock"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/meshtest"
)

var monitoringEnvoy = flag.String("monitoring-envoy", "", "run this Envoy instead of the built-in proxy in TestMonitoring")

// monitoredMesh is the part of a monitoredCluster in which web calls api over HTTP, and db over TCP.
type monitoredMesh struct {
	metricsPorts map[string]int // by service
	pids         map[string]int
	startProxy   func(service string)
	broken       atomic.Bool // api fails, and web also makes calls that intentions deny
}

// startMesh starts the proxies at the client agent, and keeps calling through them.
func (m *monitoredCluster) startMesh(token string) {
	t, mesh := m.t, &m.mesh
	m.Servers[0].WriteConfig(t,
		&api.ServiceConfigEntry{Kind: api.ServiceDefaults, Name: "api", Protocol: "http"},
		&api.ServiceIntentionsConfigEntry{Kind: api.ServiceIntentions, Name: "api", Sources: []*api.SourceIntention{{Name: "web", Permissions: []*api.IntentionPermission{
			{Action: api.IntentionActionAllow, HTTP: &api.IntentionHTTPPermission{PathExact: "/"}},
		}}}},
	)
	service := meshtest.ServeHTTP(t, func(w http.ResponseWriter, _ *http.Request) {
		if mesh.broken.Load() {
			w.WriteHeader(http.StatusInternalServerError)
		}
	})
	proxies, planes := meshtest.Proxies{Agent: m.client, Envoy: *monitoringEnvoy}, meshtest.Planes(*monitoringEnvoy)
	mesh.metricsPorts, mesh.pids = map[string]int{}, map[string]int{}
	mesh.startProxy = func(service string) {
		mesh.pids[service] = proxies.Start(t, planes[len(planes)-1], "-proxy-id", service, "-token", token)
	}
	toAPI, toDB := agenttest.FreePort(t), agenttest.FreePort(t)
	for name, upstreams := range map[string][]api.Upstream{"api": nil, "db": nil, "web": {{DestinationName: "api", LocalBindPort: toAPI}, {DestinationName: "db", LocalBindPort: toDB}}} {
		mesh.metricsPorts[name] = agenttest.FreePort(t)
		proxies.Register(t, name, api.AgentServiceConnectProxyConfig{
			LocalServicePort: service, Upstreams: upstreams, Config: map[string]any{"envoy_prometheus_bind_addr": meshtest.At(mesh.metricsPorts[name])},
		})
		mesh.startProxy(name)
	}
	go m.callMesh(t.Context(), toAPI, toDB)
}

func (m *monitoredCluster) callMesh(ctx context.Context, toAPI, toDB int) {
	for wallclock.Pause(ctx, 100*time.Millisecond) {
		addresses := []string{meshtest.At(toAPI)}
		if m.mesh.broken.Load() {
			addresses = append(addresses, meshtest.At(toAPI)+"/admin", meshtest.At(toDB))
		}
		for _, address := range addresses {
			if resp, err := m.http.Get("http://" + address); err == nil {
				resp.Body.Close()
			}
		}
	}
}

// proxyJob returns the manual's scrape configuration for proxies, with the targets that service discovery would find.
func (m *monitoredCluster) proxyJob() map[string]any {
	var jobs []map[string]any
	check(m.t, yaml.Unmarshal([]byte(fenced(m.page, "yaml")[2]), &jobs))
	var targets []any
	for service, port := range m.mesh.metricsPorts {
		targets = append(targets, map[string]any{"targets": []string{meshtest.At(1)}, "labels": map[string]string{
			"__meta_consul_dc": "dc1", "__meta_consul_node": m.client.Name, "__meta_consul_address": "127.0.0.1", "__meta_consul_service_id": service,
			"__meta_consul_service": service + "-sidecar-proxy", "__meta_consul_service_metadata_metrics_port": fmt.Sprint(port),
		}})
	}
	delete(jobs[0], "consul_sd_configs")
	jobs[0]["static_configs"] = targets
	return jobs[0]
}

// breakMesh causes errors and denials, and then kills a proxy. The alerts must fire, and end afterwards.
func (m *monitoredCluster) breakMesh() {
	m.mesh.broken.Store(true)
	m.awaitAlerts("ConsulMeshDenials", "ConsulMeshErrors")
	for _, service := range []string{"api", "db"} {
		m.hasData("denials", fmt.Sprintf(`ALERTS{alertname="ConsulMeshDenials",consul_source_service=%q}`, service))
	}
	m.mesh.broken.Store(false)
	proxy, err := os.FindProcess(m.mesh.pids["db"])
	check(m.t, err)
	check(m.t, proxy.Kill())
	m.awaitAlerts("ConsulProxyDown")
	m.hasData("a dead proxy", `ALERTS{alertname="ConsulProxyDown",service="db"}`)
	m.mesh.startProxy("db")
	m.awaitAlerts()
}
