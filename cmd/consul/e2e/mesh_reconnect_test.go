package e2e

import (
	"context"
	"maps"
	"slices"
	"testing"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	xds "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"github.com/hashicorp/consul/api"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/meshtest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/realtime"
)

// TestProxyKeepsEndpoints restarts the agent of a proxy while the server is away, and then the server. The proxy comes back with what it
// has. Nothing is taken from it, and it gets its endpoints again.
func TestProxyKeepsEndpoints(t *testing.T) {
	t.Parallel()
	c := startCluster(t, agenttest.Spec{Servers: 1, Clients: 1, Options: agenttest.Options{GRPC: true, Args: []string{"-hcl", "connect { enabled = true }"}}})
	server, agent := c.Servers[0], c.client
	_, err := server.Client().Catalog().Register(&api.CatalogRegistration{Node: "n", Address: "10.0.0.1", Service: &api.AgentService{
		ID: "db", Service: "db", Port: 5432, Connect: &api.AgentServiceConnect{Native: true},
	}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	agent.Await("the registration of the proxy", func() bool {
		return agent.Client().Agent().ServiceRegister(&api.AgentServiceRegistration{Name: "web", Port: 80, Connect: &api.AgentServiceConnect{
			SidecarService: &api.AgentServiceRegistration{Proxy: &api.AgentServiceConnectProxyConfig{Upstreams: []api.Upstream{{DestinationName: "db", LocalBindPort: 9000}}}},
		}}) == nil
	})

	p := &keptProxy{t: t, address: agent.GRPCAddr, has: map[string]map[string]string{}}
	p.awaitEndpoints()
	before := p.names()
	server.Kill()
	agent.Restart()
	done := make(chan struct{})
	go func() {
		defer close(done)
		p.awaitEndpoints()
	}()
	server.Restart()
	<-done
	if after := p.names(); !slices.Equal(before, after) {
		t.Errorf("the proxy had %v, and has %v", before, after)
	}
}

// keptProxy is a proxy that keeps what it has when its stream ends.
type keptProxy struct {
	t       *testing.T
	address string
	has     map[string]map[string]string // versions by type and name
}

func (p *keptProxy) names() (all []string) {
	for _, of := range p.has {
		all = slices.AppendSeq(all, maps.Keys(of))
	}
	slices.Sort(all)
	return all
}

// awaitEndpoints connects, again if need be, until the proxy gets instances of its upstream.
func (p *keptProxy) awaitEndpoints() {
	ctx, cancel := context.WithTimeout(p.t.Context(), agenttest.Patience)
	defer cancel()
	conn, err := grpc.NewClient(p.address, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		p.t.Error(err)
		return
	}
	defer conn.Close()
	for ctx.Err() == nil {
		stream, err := xds.NewAggregatedDiscoveryServiceClient(conn).DeltaAggregatedResources(ctx, grpc.WaitForReady(true))
		if err == nil && p.follow(stream) {
			return
		}
		realtime.Sleep(100 * time.Millisecond) // the proxy's reconnect delay
	}
	p.t.Error("the proxy gets no instances")
}

// follow acknowledges what comes until the proxy has both listeners, and got instances over this stream, or until the stream ends.
func (p *keptProxy) follow(stream xds.AggregatedDiscoveryService_DeltaAggregatedResourcesClient) bool {
	for _, kind := range []string{meshtest.ClusterType, meshtest.EndpointType, meshtest.ListenerType} {
		r := &xds.DeltaDiscoveryRequest{Node: &corev3.Node{Id: "web-sidecar-proxy"}, TypeUrl: kind, InitialResourceVersions: p.has[kind]}
		if kind == meshtest.EndpointType {
			if r.ResourceNamesSubscribe = slices.Collect(maps.Keys(p.has[kind])); len(r.ResourceNamesSubscribe) == 0 {
				continue
			}
		}
		if stream.Send(r) != nil {
			return false
		}
	}
	for found := false; ; {
		r, err := stream.Recv()
		if err != nil {
			return false
		}
		if len(r.GetRemovedResources()) > 0 {
			p.t.Errorf("the proxy loses %v", r.GetRemovedResources())
		}
		if p.has[r.GetTypeUrl()] == nil {
			p.has[r.GetTypeUrl()] = map[string]string{}
		}
		for _, next := range r.GetResources() {
			_, known := p.has[r.GetTypeUrl()][next.GetName()]
			p.has[r.GetTypeUrl()][next.GetName()] = next.GetVersion()
			if r.GetTypeUrl() == meshtest.ClusterType && next.GetName() != "local_app" && !known {
				_ = stream.Send(&xds.DeltaDiscoveryRequest{TypeUrl: meshtest.EndpointType, ResourceNamesSubscribe: []string{next.GetName()}}) // an error ends Recv, too
			}
			var assigned endpointv3.ClusterLoadAssignment
			if r.GetTypeUrl() == meshtest.EndpointType && next.GetResource().UnmarshalTo(&assigned) == nil {
				found = len(assigned.GetEndpoints()) > 0 && len(assigned.GetEndpoints()[0].GetLbEndpoints()) > 0
			}
		}
		_ = stream.Send(&xds.DeltaDiscoveryRequest{TypeUrl: r.GetTypeUrl(), ResponseNonce: r.GetNonce()})
		if found && len(p.has[meshtest.ListenerType]) == 2 {
			return true
		}
	}
}
