//go:build bench

package bench

import (
	"context"
	"flag"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	xds "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"github.com/hashicorp/consul/api"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/meshtest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/realtime"
)

var benchProxies = flag.Int("bench-proxies", 5000, "the number of proxies in TestBenchMesh")

const (
	benchUpstreams   = 10  // of each proxy
	benchMeshChanges = 100 // of instances
)

// startMeshBenchmark starts a server with ACLs and a gRPC port.
func startMeshBenchmark(t *testing.T, binary string) *meshBenchmark {
	args := append(agenttest.ACLs(secretOf(*benchProxies), "default"), "-hcl", "connect { enabled = true, ca_config { csr_max_per_second = 0 } }")
	return &meshBenchmark{benchmark: benchmark{t: t, agent: startServer(t, agenttest.Options{Binary: binary, GRPC: true}, args...)}}
}

// TestBenchMesh connects many proxies to one server, each with a token of its own and some upstreams, and measures what they cost:
// memory, the time until all have an intention that concerns all, and the CPU time for an instance that changes. It asserts nothing.
// With -consul-binary it measures a Consul of HashiCorp's.
func TestBenchMesh(t *testing.T) {
	b := startMeshBenchmark(t, *agenttest.ConsulBinary)
	began := time.Now()
	concurrently(b.t, *benchProxies, b.register)
	fmt.Printf("\n%d proxies with %d upstreams each, registered in %.1f s\n", *benchProxies, benchUpstreams, time.Since(began).Seconds())
	b.collectGarbage()
	memory, goroutines, cpu, connected := b.memory(), b.goroutines(), agenttest.CPUTime(b.agent.Pid()), time.Now()

	stop := b.profileUntil("connect")
	b.proxies = make([]*benchProxy, *benchProxies)
	concurrently(b.t, *benchProxies, func(i int) error { return b.connect(i, b.agent.GRPCAddr) })
	b.await("listeners", connected)
	fmt.Printf("  all have their configuration after %.1f s, with %.1f s CPU\n", time.Since(connected).Seconds(), (agenttest.CPUTime(b.agent.Pid()) - cpu).Seconds())
	stop()
	b.collectGarbage()
	n := float64(*benchProxies)
	fmt.Printf("  each takes %.0f KiB and %.1f goroutines\n", (b.memory()-memory)*1024/n, float64(b.goroutines()-goroutines)/n)
	if *benchProfile != "" {
		b.saveProfile("heap", "heap")
	}
	stop = b.profile("change")
	for _, action := range []string{"allow", "deny"} {
		b.intention(action)
	}
	b.changes()
	stop()
}

// meshBenchmark has the proxies that are connected to a server.
type meshBenchmark struct {
	benchmark
	proxies []*benchProxy
}

// benchProxy is a simulated proxy, which acknowledges all that it gets.
type benchProxy struct {
	stream   xds.AggregatedDiscoveryService_DeltaAggregatedResourcesClient
	listened atomic.Int64 // when it has got listeners last, in Unix nanoseconds
}

func serviceOf(i int) string { return fmt.Sprintf("s%04d", i%*benchProxies) }

// register registers an instance with its proxy, and writes a token for them.
func (b *meshBenchmark) register(i int) error {
	client, name := b.agent.Client(), serviceOf(i)
	if _, _, err := client.ACL().TokenCreate(&api.ACLToken{SecretID: secretOf(i), ServiceIdentities: []*api.ACLServiceIdentity{{ServiceName: name}}}, nil); err != nil {
		return err
	}
	proxy := &api.AgentServiceConnectProxyConfig{DestinationServiceName: name, DestinationServiceID: name, LocalServicePort: 8080}
	for u := range benchUpstreams {
		proxy.Upstreams = append(proxy.Upstreams, api.Upstream{DestinationName: serviceOf(i + 1 + u), LocalBindPort: 9000 + u})
	}
	for _, s := range []*api.AgentService{{ID: name, Service: name, Port: 8080}, {Kind: api.ServiceKindConnectProxy, ID: name + "-proxy", Service: name + "-sidecar-proxy", Port: 20000, Proxy: proxy}} {
		if err := b.place(i, s); err != nil {
			return err
		}
	}
	return nil
}

func (b *meshBenchmark) place(i int, s *api.AgentService) error {
	_, err := b.agent.Client().Catalog().Register(&api.CatalogRegistration{
		Node: fmt.Sprintf("n%03d", i%100), Address: fmt.Sprintf("10.0.0.%d", 1+i%100), Service: s, SkipNodeUpdate: i >= 100,
	}, nil)
	return err
}

// connect connects a proxy, with a connection of its own as Envoy has.
func (b *meshBenchmark) connect(i int, address string) error {
	conn, err := grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithReadBufferSize(4<<10), grpc.WithWriteBufferSize(4<<10))
	if err != nil {
		return err
	}
	b.t.Cleanup(func() { conn.Close() })
	stream, err := xds.NewAggregatedDiscoveryServiceClient(conn).DeltaAggregatedResources(metadata.AppendToOutgoingContext(b.t.Context(), "x-consul-token", secretOf(i)))
	if err != nil {
		return err
	}
	p := &benchProxy{stream: stream}
	b.proxies[i] = p
	node := &corev3.Node{Id: serviceOf(i) + "-proxy", Metadata: &structpb.Struct{Fields: map[string]*structpb.Value{"node_name": structpb.NewStringValue(fmt.Sprintf("n%03d", i%100))}}}
	for _, r := range []*xds.DeltaDiscoveryRequest{
		{Node: node, TypeUrl: meshtest.ClusterType}, {TypeUrl: meshtest.ListenerType}, {TypeUrl: meshtest.SecretType, ResourceNamesSubscribe: []string{"leaf", "roots"}},
	} {
		if err := stream.Send(r); err != nil {
			return err
		}
	}
	go p.acknowledge()
	return nil
}

// acknowledge acknowledges all responses, and asks for the endpoints of new clusters, until the stream ends.
func (p *benchProxy) acknowledge() {
	known := map[string]bool{"local_app": true}
	for {
		r, err := p.stream.Recv()
		if err != nil {
			return
		}
		var wanted []string
		for _, c := range r.GetResources() {
			if r.GetTypeUrl() == meshtest.ClusterType && !known[c.GetName()] {
				known[c.GetName()] = true
				wanted = append(wanted, c.GetName())
			}
		}
		if r.GetTypeUrl() == meshtest.ListenerType {
			p.listened.Store(time.Now().UnixNano())
		}
		if len(wanted) > 0 {
			_ = p.stream.Send(&xds.DeltaDiscoveryRequest{TypeUrl: meshtest.EndpointType, ResourceNamesSubscribe: wanted})
		}
		_ = p.stream.Send(&xds.DeltaDiscoveryRequest{TypeUrl: r.GetTypeUrl(), ResponseNonce: r.GetNonce()}) // an error ends Recv, too
	}
}

// await waits until all proxies have got listeners since a time, and returns how long that took. It gives up after two minutes.
func (b *meshBenchmark) await(what string, since time.Time) time.Duration {
	missing, last := 0, int64(0)
	if !realtime.Poll(10*time.Millisecond, 2*time.Minute, func() bool {
		missing = 0
		for _, p := range b.proxies {
			at := p.listened.Load()
			if at < since.UnixNano() {
				missing++
			}
			last = max(last, at)
		}
		return missing == 0
	}) {
		b.t.Fatalf("%d proxies do not get %s", missing, what)
	}
	return time.Unix(0, last).Sub(since)
}

// intention writes an intention that concerns all proxies. Meanwhile, a client writes keys, which must not notice.
func (b *meshBenchmark) intention(action string) {
	ctx, cancel := context.WithCancel(b.t.Context())
	var writes []time.Duration
	var writer sync.WaitGroup
	writer.Go(func() {
		for ctx.Err() == nil {
			began := time.Now()
			if _, err := b.agent.Client().KV().Put(&api.KVPair{Key: "k", Value: []byte("v")}, nil); err != nil {
				b.t.Error(err)
			}
			writes = append(writes, time.Since(began))
		}
	})
	cpu, began := agenttest.CPUTime(b.agent.Pid()), time.Now()
	entry := &api.ServiceIntentionsConfigEntry{Kind: api.ServiceIntentions, Name: "*", Sources: []*api.SourceIntention{{Name: "*", Action: api.IntentionAction(action)}}}
	b.agent.WriteConfig(b.t, entry)
	took := b.await("the intention", began)
	cancel()
	writer.Wait()
	fmt.Printf("  intention * to * %s: all have it after %.2f s, with %.2f s CPU; the longest write took %v, the median %v\n",
		action, took.Seconds(), (agenttest.CPUTime(b.agent.Pid()) - cpu).Seconds(), slices.Max(writes).Round(time.Millisecond), rankOf(writes, 0.5).Round(time.Microsecond))
}

// changes measures the CPU time for another instance of a service, which is an upstream of some proxies.
func (b *meshBenchmark) changes() {
	cpu := agenttest.CPUTime(b.agent.Pid())
	for i := range benchMeshChanges {
		proxy := &api.AgentServiceConnectProxyConfig{DestinationServiceName: serviceOf(i * 20)}
		if err := b.place(i, &api.AgentService{Kind: api.ServiceKindConnectProxy, ID: strings.Repeat("x", 3), Service: "more-" + serviceOf(i*20), Port: 20001, Proxy: proxy}); err != nil {
			b.t.Fatal(err)
		}
	}
	realtime.Sleep(benchSettle) // the measured period includes the delayed updates
	fmt.Printf("  an instance that changes, with %d proxies that connect to it: %.1f ms CPU\n",
		benchUpstreams, float64((agenttest.CPUTime(b.agent.Pid())-cpu).Microseconds())/1000/benchMeshChanges)
}
