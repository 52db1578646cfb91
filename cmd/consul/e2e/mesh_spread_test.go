package e2e

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	xds "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"github.com/hashicorp/consul-server-connection-manager/discovery"
	"github.com/hashicorp/consul/api"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/meshtest"
)

// TestProxiesAreSpread connects proxies to two servers, with the library that consul-dataplane has, and adds a third server. The servers
// share the proxies. A proxy that goes to another server loses nothing, and gets nothing again but a certificate.
func TestProxiesAreSpread(t *testing.T) {
	t.Parallel()
	const proxies, first = 12, 191
	port := agenttest.FreePortOn(t, "0.0.0.0") // free on all addresses: clients know one port for all servers
	c := newServers(t, 2, first, "-grpc-port", fmt.Sprint(port), "-grpc-tls-port", "-1", "-hcl", "connect { enabled = true }")
	c.Leader()
	addresses := []string{loopback(first), loopback(first + 1), loopback(first + 2)}
	for i := range proxies {
		name := fmt.Sprint("web", i)
		_, err := c.Servers[0].Client().Catalog().Register(&api.CatalogRegistration{Node: "n", Address: "10.0.0.1", SkipNodeUpdate: i > 0, Service: &api.AgentService{
			Kind: api.ServiceKindConnectProxy, ID: name, Service: name + "-proxy", Port: 20000 + i,
			Proxy: &api.AgentServiceConnectProxyConfig{DestinationServiceName: name, LocalServicePort: 80},
		}}, nil)
		if err != nil {
			t.Fatal(err)
		}
	}
	var all []*movingProxy
	for i := range proxies {
		p := &movingProxy{t: t, id: fmt.Sprint("web", i), has: map[string]map[string]string{}}
		p.run(addresses, port)
		all = append(all, p)
	}

	// shared waits until each proxy is at one of the servers, and none has more than its share.
	shared := func(most int) {
		t.Helper()
		var here []int
		c.Servers[0].Await(fmt.Sprint("share the proxies: at most ", most, " for each server"), func() bool {
			total := 0
			here = nil
			for _, s := range c.Servers {
				var connected []struct{ ID string }
				if _, err := s.Client().Raw().Query("/v1/agent/proxies", &connected, nil); err != nil || len(connected) > most {
					return false
				}
				here, total = append(here, len(connected)), total+len(connected)
			}
			return total == proxies
		})
		for _, p := range all {
			c.Servers[0].Await("configure "+p.id, func() bool { return p.complete.Load() })
		}
		t.Logf("the servers have %v proxies", here)
	}
	shared(7)
	began := time.Now()
	c.AddServer("")
	shared(5)
	t.Logf("the new server had its share after %v", rounded(time.Since(began)))
}

// movingProxy is a proxy that gets its configuration through consul-dataplane, and keeps it when it goes to another server.
type movingProxy struct {
	t        *testing.T
	id       string
	has      map[string]map[string]string // versions by type and name
	complete atomic.Bool                  // it has a listener
}

// run has the proxy connected until the test ends.
func (p *movingProxy) run(addresses []string, port int) {
	watcher, err := discovery.NewWatcher(p.t.Context(), discovery.Config{
		Addresses: "exec=echo " + strings.Join(addresses, " "), GRPCPort: port,
		BackOff: discovery.BackOffConfig{InitialInterval: 10 * time.Millisecond, MaxInterval: 200 * time.Millisecond},
	}, nil)
	if err != nil {
		p.t.Fatal(err)
	}
	ctx, stop := context.WithCancel(p.t.Context())
	ended := make(chan struct{})
	go watcher.Run()
	go func() {
		defer close(ended)
		state, err := watcher.State()
		for err == nil && ctx.Err() == nil {
			if stream, err := xds.NewAggregatedDiscoveryServiceClient(state.GRPCConn).DeltaAggregatedResources(ctx, grpc.WaitForReady(true)); err == nil {
				p.follow(stream)
			}
			select {
			case <-time.After(50 * time.Millisecond): // as Envoy, which has a longer pause
			case <-ctx.Done():
			}
		}
	}()
	p.t.Cleanup(func() {
		stop()
		<-ended
		watcher.Stop()
	})
}

// follow acknowledges what comes until the stream ends.
func (p *movingProxy) follow(stream xds.AggregatedDiscoveryService_DeltaAggregatedResourcesClient) {
	node := &corev3.Node{Id: p.id, Metadata: &structpb.Struct{Fields: map[string]*structpb.Value{"node_name": structpb.NewStringValue("n")}}}
	for _, kind := range []string{meshtest.ClusterType, meshtest.ListenerType, meshtest.SecretType} {
		request := &xds.DeltaDiscoveryRequest{Node: node, TypeUrl: kind, InitialResourceVersions: p.has[kind]}
		if kind == meshtest.SecretType {
			request.ResourceNamesSubscribe = []string{"leaf", "roots"}
		}
		if stream.Send(request) != nil {
			return
		}
	}
	for {
		r, err := stream.Recv()
		if err != nil {
			return
		}
		kind := r.GetTypeUrl()
		if len(r.GetRemovedResources()) > 0 {
			p.t.Errorf("%s loses %v", p.id, r.GetRemovedResources())
		}
		if p.has[kind] == nil {
			p.has[kind] = map[string]string{}
		}
		for _, next := range r.GetResources() {
			if was := p.has[kind][next.GetName()]; was == next.GetVersion() && kind != meshtest.SecretType {
				p.t.Errorf("%s gets %s again", p.id, next.GetName())
			}
			p.has[kind][next.GetName()] = next.GetVersion()
		}
		if stream.Send(&xds.DeltaDiscoveryRequest{TypeUrl: kind, ResponseNonce: r.GetNonce()}) != nil {
			return
		}
		p.complete.Store(len(p.has[meshtest.ListenerType]) > 0)
	}
}
