package e2e

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/pki/agentca"
	"github.com/actor-consul/consul/actors/lib/pki/agentca/catest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

// farSide is a datacenter with one server, which others reach through its mesh gateways.
type farSide struct {
	*mesh
	name    string
	toOther int // the port of its upstream in the other datacenter
}

// newFarSide starts the server of a datacenter.
func newFarSide(t *testing.T, name string, config map[string]any) *farSide {
	text, err := json.Marshal(config)
	check(t, err)
	file := filepath.Join(t.TempDir(), "server.json")
	check(t, os.WriteFile(file, text, 0o600))
	server := agenttest.StartServer(t, agenttest.Options{Name: "s", GRPC: true, Peering: true, Args: []string{"-config-file", file}})
	return &farSide{mesh: newMesh(t, server), name: name}
}

// federated returns the configuration of a server behind gateways. Its address in the WAN pool has no listener, and is the same in all
// datacenters.
func federated(ca *catest.CA, name string, primaryGateways ...string) map[string]any {
	cert := ca.Issue(agentca.Template{Role: agentca.Server, Datacenter: name, Node: "s"})
	return map[string]any{
		"datacenter": name, "primary_datacenter": "dc1", "primary_gateways": append([]string{}, primaryGateways...), "advertise_addr_wan": "127.0.0.254",
		"connect": map[string]any{"enable_mesh_gateway_wan_federation": true},
		"tls": map[string]any{"internal_rpc": map[string]any{
			"ca_file": ca.File, "cert_file": cert.Cert, "key_file": cert.Key, "verify_incoming": true, "verify_outgoing": true, "verify_server_hostname": true,
		}},
	}
}

// gateway registers a mesh gateway without a check, so that it is healthy at once, and stays so when it is killed.
func (s *farSide) gateway(id string, port int) (pid int) {
	s.must(s.agent.Client().Agent().ServiceRegister(&api.AgentServiceRegistration{
		Kind: api.ServiceKindMeshGateway, ID: id, Name: "gateway", Address: "127.0.0.1", Port: port, Meta: map[string]string{"consul-wan-federation": "1"},
	}))
	return s.proxies().Start(s.t, builtIn, "-gateway", "mesh", "-proxy-id", id)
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
	last := ""
	s.agent.Await("pass on a request to "+other.name, func() bool {
		got := s.get(s.toOther, "/")
		if got != last {
			s.t.Logf("%s gets %q", s.name, got)
		}
		last = got
		return got == other.name+"/"
	})
}

// TestFederationThroughGateways has two datacenters reach each other through built-in mesh gateways only, also after one is replaced.
func TestFederationThroughGateways(t *testing.T) {
	t.Parallel()
	ca, ports := catest.New(t, "agents"), agenttest.FreePorts(t, 3)
	one := newFarSide(t, "dc1", federated(ca, "dc1"))
	two := newFarSide(t, "dc2", federated(ca, "dc2", at(ports[0])))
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

	one.toOther = one.startWeb(builtIn, one.name, api.Upstream{Datacenter: "dc2", MeshGateway: api.MeshGatewayConfig{Mode: api.MeshGatewayModeLocal}})
	two.toOther = two.startWeb(builtIn, two.name, api.Upstream{Datacenter: "dc1", MeshGateway: api.MeshGatewayConfig{Mode: api.MeshGatewayModeRemote}})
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

// TestPeersThroughGateways has the servers and the services of two peered clusters reach each other through built-in mesh gateways. One
// service has requests, the other one only connections. Both clusters have the same name for their datacenter.
func TestPeersThroughGateways(t *testing.T) {
	t.Parallel()
	ports, config := agenttest.FreePorts(t, 2), map[string]any{"default_intention_policy": "deny"}
	east, west := newFarSide(t, "east", config), newFarSide(t, "west", config)
	east.write(&api.ServiceConfigEntry{Kind: api.ServiceDefaults, Name: "web", Protocol: "http"})
	allow := func(s, from *farSide, action api.IntentionAction) {
		s.write(&api.ServiceIntentionsConfigEntry{Kind: api.ServiceIntentions, Name: "web", Sources: []*api.SourceIntention{{Name: "web", Peer: from.name, Action: action}}})
	}
	for i, s := range []*farSide{east, west} {
		other := []*farSide{west, east}[i]
		s.write(&api.MeshConfigEntry{Peering: &api.PeeringMeshConfig{PeerThroughMeshGateways: true}})
		s.write(&api.ExportedServicesConfigEntry{Name: "default", Services: []api.ExportedService{{Name: "web", Consumers: []api.ServiceConsumer{{Peer: other.name}}}}})
		allow(s, other, api.IntentionActionAllow)
		s.gateway("a", ports[i])
	}
	east.toOther = east.startWeb(builtIn, east.name, api.Upstream{DestinationPeer: "west", MeshGateway: api.MeshGatewayConfig{Mode: api.MeshGatewayModeLocal}})
	west.toOther = west.startWeb(builtIn, west.name, api.Upstream{DestinationPeer: "east"})
	agenttest.Peer(west.agent, "west", east.agent, "east")
	east.calls(west)
	west.calls(east)
	peering, _, err := west.agent.Client().Peerings().Read(t.Context(), "east", nil)
	if err != nil || !slices.Equal(peering.PeerServerAddresses, []string{at(ports[0])}) {
		t.Errorf("the peering is %+v, %v; want the address of the gateway", peering, err)
	}

	allow(east, west, api.IntentionActionDeny)
	allow(west, east, api.IntentionActionDeny)
	west.agent.Await("refuse a request", func() bool { return strings.HasPrefix(west.get(west.toOther, "/"), "403") })
	east.agent.Await("refuse a connection", func() bool { return east.get(east.toOther, "/") != "west/" })
}
