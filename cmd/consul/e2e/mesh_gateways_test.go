package e2e

import (
	"encoding/json"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/certs/agentca"
	"github.com/actor-consul/consul/actors/certs/agentca/catest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

// farSide is a datacenter with one server, which others reach through its mesh gateways.
type farSide struct {
	*mesh
	name    string
	toOther int // the port of its upstream in the other datacenter
}

// newFarSide starts the server of a datacenter. Its address in the WAN pool has no listener, and is the same in all datacenters.
func newFarSide(t *testing.T, ca *catest.CA, name string, ports []int, more map[string]any) *farSide {
	m := &mesh{t: t, ports: ports, client: &http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}}
	m.grpc = m.port()
	cert := ca.Issue(agentca.Template{Role: agentca.Server, Datacenter: name, Domain: "consul", Node: "s"})
	config := map[string]any{
		"datacenter": name, "primary_datacenter": "dc1", "advertise_addr_wan": "127.0.0.254",
		"connect": map[string]any{"enable_mesh_gateway_wan_federation": true},
		"tls": map[string]any{"internal_rpc": map[string]any{
			"ca_file": ca.File, "cert_file": cert.Cert, "key_file": cert.Key, "verify_incoming": true, "verify_outgoing": true, "verify_server_hostname": true,
		}},
	}
	maps.Copy(config, more)
	text, err := json.Marshal(config)
	m.must(err)
	file := filepath.Join(t.TempDir(), "server.json")
	m.must(os.WriteFile(file, text, 0o600))
	m.agent = agenttest.Start(t, agenttest.Options{Name: "s", Args: agenttest.Bootstrap("-config-file", file, "-grpc-port", strconv.Itoa(m.grpc), "-grpc-tls-port", "-1")})
	m.agent.AwaitLeader()
	return &farSide{mesh: m, name: name, toOther: m.port()}
}

// gateway registers a mesh gateway without a check, so that it is healthy at once, and stays so when it is killed.
func (s *farSide) gateway(id string, port int) (pid int) {
	s.must(s.agent.Client().Agent().ServiceRegister(&api.AgentServiceRegistration{
		Kind: api.ServiceKindMeshGateway, ID: id, Name: "gateway", Address: "127.0.0.1", Port: port, Meta: map[string]string{"consul-wan-federation": "1"},
	}))
	return s.run("proxy", "-gateway", "mesh", "-proxy-id", id, "-grpc-addr", at(s.grpc))
}

// web runs a service that answers with the name of its datacenter, and has an upstream.
func (s *farSide) web(upstream api.Upstream) {
	upstream.DestinationName, upstream.LocalBindPort = "web", s.toOther
	port := s.instance(s.name)
	s.must(s.agent.Client().Agent().ServiceRegister(&api.AgentServiceRegistration{Name: "web", Port: port}))
	s.must(s.agent.Client().Agent().ServiceRegister(&api.AgentServiceRegistration{
		Kind: api.ServiceKindConnectProxy, Name: "web-proxy", Address: "127.0.0.1", Port: s.port(),
		Proxy: &api.AgentServiceConnectProxyConfig{DestinationServiceName: "web", LocalServicePort: port, Upstreams: []api.Upstream{upstream}},
	}))
	s.run("proxy", "-proxy-id", "web-proxy", "-grpc-addr", at(s.grpc))
}

// reads waits until the server reads from the other datacenter.
func (s *farSide) reads(other *farSide) {
	s.t.Helper()
	s.agent.Await("read from "+other.name, func() bool {
		nodes, _, err := s.agent.Client().Catalog().Nodes(&api.QueryOptions{Datacenter: other.name})
		return err == nil && len(nodes) == 1 && nodes[0].Datacenter == other.name
	})
}

// calls waits until the service gets an answer from the other side.
func (s *farSide) calls(other *farSide) {
	s.t.Helper()
	s.agent.Await("pass on a request to "+other.name, func() bool { return s.get(s.toOther, "/") == other.name+"/" })
}

// TestFederationThroughGateways has two datacenters reach each other through built-in mesh gateways only, also after one is replaced.
func TestFederationThroughGateways(t *testing.T) {
	t.Parallel()
	ca, ports := catest.New(t, "agents"), freePorts(t, 9)
	one := newFarSide(t, ca, "dc1", ports[3:6], nil)
	two := newFarSide(t, ca, "dc2", ports[6:], map[string]any{"primary_gateways": []string{at(ports[0])}})
	one.gateway("a", ports[0])
	two.reads(one) // it has no gateway of its own yet
	pid := two.gateway("b", ports[1])
	one.reads(two)
	for _, s := range []*farSide{one, two} {
		s.agent.Await("list both servers as alive", func() bool {
			out, _, _ := s.agent.Consul("members", "-wan")
			return strings.Count(out, "alive") == 2
		})
	}
	if err := one.agent.Client().Agent().Join(two.agent.WANAddr, true); err == nil || !strings.Contains(err.Error(), "WAN join is disabled") {
		t.Errorf("a join by address: %v", err)
	}

	one.web(api.Upstream{Datacenter: "dc2", MeshGateway: api.MeshGatewayConfig{Mode: api.MeshGatewayModeLocal}})
	two.web(api.Upstream{Datacenter: "dc1", MeshGateway: api.MeshGatewayConfig{Mode: api.MeshGatewayModeRemote}})
	one.calls(two)
	two.calls(one)

	first, err := os.FindProcess(pid)
	two.must(err)
	two.must(first.Kill()) // dc1 can learn of the next gateway only from the federation state
	two.must(two.agent.Client().Agent().ServiceDeregister("b"))
	two.gateway("c", ports[2])
	one.reads(two)
	one.calls(two)
}
