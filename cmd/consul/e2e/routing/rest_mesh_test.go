package routing

import (
	"fmt"
	"net"
	"sync/atomic"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/meshtest"
)

// restClients is the number of concurrent clients on each path, besides its long stream.
const restClients = 8

// A restPath leads from a caller in dc1 to its own service in dc2.
type restPath struct {
	protocol string
	mode     api.MeshGatewayMode // without gateways, the upstream is a prepared query
	limit    int                 // the caller's max_connections
	accepted int                 // the service's max_inbound_connections

	service           string
	port, sidecarPort int
}

var restPaths = []restPath{
	{protocol: "http", mode: api.MeshGatewayModeRemote, limit: restClients + 1, accepted: restClients + 5},
	{protocol: "grpc", mode: api.MeshGatewayModeLocal, limit: 1, accepted: 5}, // the current one, three expired ones, and one that is closing
	{protocol: "tcp", mode: api.MeshGatewayModeRemote, limit: restClients + 5, accepted: restClients + 5},
	{protocol: "http", mode: api.MeshGatewayModeNone, limit: restClients + 1, accepted: restClients + 5},
}

// restMesh is the mesh of checkRest.
type restMesh struct {
	*mesh
	paths       []restPath
	admins      map[string]string        // Envoy's admin addresses, by proxy ID
	snapshots   map[string]*atomic.Int64 // by proxy ID
	brokenCalls atomic.Int64             // connections to the broken gateway
}

func startRestMesh(t *testing.T, planes []plane) *restMesh {
	m := &restMesh{admins: map[string]string{}, snapshots: map[string]*atomic.Int64{}}
	m.mesh = &mesh{t: t, planes: planes, tokens: map[tokenKey]string{}}
	m.startAgents("-hcl", `telemetry { prometheus_retention_time = "24h" }`)
	m.primary().WriteConfig(t, &api.ServiceIntentionsConfigEntry{
		Kind: api.ServiceIntentions, Name: "*", Sources: []*api.SourceIntention{{Name: "*", Action: api.IntentionActionAllow}},
	})
	m.startRestGateways()
	for i, p := range planes {
		var upstreams []api.Upstream
		for _, path := range restPaths {
			path.service, path.port, path.sidecarPort = p.service(fmt.Sprint(path.protocol, "-", path.mode)), agenttest.FreePort(t), agenttest.FreePort(t)
			m.startCallee(path, planes[len(planes)-1-i])
			m.paths, upstreams = append(m.paths, path), append(upstreams, m.upstreamOf(path))
		}
		m.startSidecar(m.agent, p, &api.AgentServiceRegistration{
			Port: agenttest.FreePort(t), Proxy: &api.AgentServiceConnectProxyConfig{DestinationServiceName: p.service("caller"), Upstreams: upstreams},
		})
	}
	return m
}

const meshGateway = string(api.ServiceKindMeshGateway)

func meshGatewayAt(id string, port int) *api.AgentServiceRegistration {
	return &api.AgentServiceRegistration{Kind: api.ServiceKindMeshGateway, ID: id, Name: meshGateway, Address: "127.0.0.1", Port: port}
}

func (m *restMesh) startRestGateways() {
	token := m.gatewayToken(m.primary(), meshGateway, meshGateway)
	for i, dc := range []string{dc1, dc2} {
		m.runProxy(m.datacenters[dc].Agent, m.planes[i%len(m.planes)], meshGatewayAt("gateway-"+dc, agenttest.FreePort(m.t)), token, "-gateway", "mesh")
	}
}

// addBrokenGateway adds a gateway to dc1 that closes all connections, and waits until the callers have ejected it. All paths must already
// work, or a caller could eject the other gateway.
func (m *restMesh) addBrokenGateway() {
	m.register(m.primary().Agent, meshGatewayAt("broken", meshtest.Serve(m.t, func(ln net.Listener) {
		for conn, err := ln.Accept(); err == nil; conn, err = ln.Accept() {
			m.brokenCalls.Add(1)
			conn.Close()
		}
	})), managementToken)
	for _, path := range filter(m.paths, func(p restPath) bool { return p.mode == api.MeshGatewayModeLocal }) {
		send, before := m.sender(path), m.brokenCalls.Load()
		m.agent.Await("send a request for "+path.service+" to the broken gateway", func() bool {
			_ = send()
			return m.brokenCalls.Load() > before
		})
	}
}

func (m *restMesh) startCallee(path restPath, p plane) {
	m.primary().WriteConfig(m.t, &api.ServiceConfigEntry{
		Kind: api.ServiceDefaults, Name: path.service, Protocol: path.protocol, MaxInboundConnections: path.accepted,
	})
	m.awaitReplication(api.ServiceDefaults)
	port := tcpPorts.main
	if path.protocol != "tcp" {
		port = meshtest.ServeHTTP(m.t, serveAtRest)
	}
	m.register(m.datacenters[dc2].Agent, &api.AgentServiceRegistration{Name: path.service, Port: port}, m.identityToken(m.primary(), path.service))
	m.startSidecar(m.datacenters[dc2].Agent, p, &api.AgentServiceRegistration{
		Port: path.sidecarPort, Proxy: &api.AgentServiceConnectProxyConfig{DestinationServiceName: path.service, LocalServicePort: port},
		Check: &api.AgentServiceCheck{TCP: meshtest.At(port), Interval: "2s"},
	})
}

func (m *restMesh) upstreamOf(path restPath) api.Upstream {
	u := api.Upstream{
		DestinationName: path.service, Datacenter: dc2, LocalBindPort: path.port, MeshGateway: api.MeshGatewayConfig{Mode: path.mode},
		Config: map[string]any{"protocol": path.protocol, "limits": map[string]any{"max_connections": path.limit}},
	}
	if path.mode == api.MeshGatewayModeLocal {
		u.Config["passive_health_check"] = map[string]any{"max_failures": 1, "max_ejection_percent": 50, "base_ejection_time": "24h"}
	}
	if path.mode == api.MeshGatewayModeNone {
		u.DestinationType = api.UpstreamDestTypePreparedQuery
		query := &api.PreparedQueryDefinition{Name: path.service, Service: api.ServiceQuery{Service: path.service}}
		_, _, err := m.datacenters[dc2].Manager().PreparedQuery().Create(query, nil)
		agenttest.Check(m.t, err)
	}
	return u
}

func (m *restMesh) startSidecar(agent *agenttest.Agent, p plane, r *api.AgentServiceRegistration) {
	service := r.Proxy.DestinationServiceName
	r.Kind, r.ID, r.Name, r.Address = api.ServiceKindConnectProxy, service+"-sidecar-proxy", service+"-sidecar-proxy", "127.0.0.1"
	m.runProxy(agent, p, r, m.identityToken(m.primary(), service))
}

// runProxy registers and starts a proxy, and waits until it listens.
func (m *restMesh) runProxy(agent *agenttest.Agent, p plane, r *api.AgentServiceRegistration, token string, args ...string) {
	m.register(agent, r, token)
	if p.name == meshtest.Envoy {
		m.admins[r.ID] = meshtest.At(agenttest.FreePort(m.t))
		args = append(args, "-admin-bind", m.admins[r.ID])
	} else {
		m.countSnapshots(agent, r.ID, token)
	}
	m.startProxy(agent, p.name, append(args, "-proxy-id", r.ID, "-token", token)...)
	agenttest.Retry(m.t, "connect to "+r.ID, func() error {
		conn, err := net.Dial("tcp", meshtest.At(r.Port))
		if err != nil {
			return err
		}
		return conn.Close()
	})
}
