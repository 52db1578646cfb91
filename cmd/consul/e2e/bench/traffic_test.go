//go:build bench

package bench

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/actor-consul/consul/actors/connect/dataplane"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/actors/lib/mesh/report"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/meshtest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/realtime"
	"github.com/actor-consul/consul/messages/telemetry"
)

var (
	baselineBinary = flag.String("baseline-binary", "", "the binary whose built-in proxy TestBenchProxyCost compares with")
	costRounds     = flag.Int("cost-rounds", 30, "the number of turns for each figure of TestBenchProxyCost")
	trafficFor     = flag.Duration("traffic-for", 2*time.Minute, "how long TestBenchTrafficReports measures, with and without reports")
)

// TestBenchProxyCost compares the CPU time of two built-in sidecars with the same sidecars of another binary, in alternating turns. It
// asserts nothing.
func TestBenchProxyCost(t *testing.T) {
	if *baselineBinary == "" {
		t.Skip("needs a second binary: -args -baseline-binary PATH")
	}
	for _, protocol := range []string{"http", "grpc", "tcp"} {
		t.Run(protocol, func(t *testing.T) {
			m := startMesh(t, protocol)
			service := m.benchService(protocol)
			pairs := []*benchPair{m.startPair("baseline", *baselineBinary, protocol, service), m.startPair("current", *agenttest.Binary, protocol, service)}
			var costs [2][]time.Duration
			var ratios []float64
			for round := range *costRounds {
				for turn := range pairs {
					i := (round + turn) % len(pairs) // neither always runs first
					costs[i] = append(costs[i], pairs[i].measure(protocol).cost)
				}
				ratios = append(ratios, 100*(costs[1][round].Seconds()/costs[0][round].Seconds()-1))
			}
			slices.Sort(ratios)
			fmt.Printf("%s: baseline %v, current %v of CPU for a request or 1 GB; the median round differs by %+.1f %% (quartiles %+.1f and %+.1f)\n",
				protocol, rankOf(costs[0], 0.5), rankOf(costs[1], 0.5), ratios[len(ratios)/2], ratios[len(ratios)/4], ratios[len(ratios)*3/4])
		})
	}
}

// startPair starts the built-in sidecars of a client and a service from a binary, and warms them up.
func (m *mesh) startPair(name, binary, protocol string, service int) *benchPair {
	p, proxies := &benchPair{mesh: m, entrance: agenttest.FreePort(m.t)}, m.proxies
	proxies.Binary = binary
	proxies.Register(m.t, name+"-api", api.AgentServiceConnectProxyConfig{LocalServicePort: service})
	proxies.Register(m.t, name+"-web", api.AgentServiceConnectProxyConfig{LocalServicePort: 1, Upstreams: []api.Upstream{{DestinationName: name + "-api", LocalBindPort: p.entrance}}})
	for i, side := range benchSides {
		p.pids[i] = proxies.Start(m.t, meshtest.BuiltIn, "-proxy-id", name+"-"+side)
	}
	proxies.Agent.Await("let a request through", func() bool { return p.works(protocol) })
	for done := 0; protocol != "tcp" && done < benchWarmRequests; {
		done += p.measure(protocol).requests
	}
	return p
}

// TestBenchTrafficReports measures what the traffic figures cost a server to which many built-in proxies are attached. Each has its own
// token and connection, watches its config snapshots, and reports ten callees and ten callers with the real reporter.
func TestBenchTrafficReports(t *testing.T) {
	b := startMeshBenchmark(t, "")
	concurrently(b.t, *benchProxies, b.register)
	agents := make([]*dataplane.Agent, *benchProxies)
	concurrently(b.t, *benchProxies, func(i int) (err error) {
		agents[i], err = b.attach(i)
		return err
	})
	fmt.Printf("\n%d proxies with %d upstreams each\n", *benchProxies, benchUpstreams)
	cores, memory := b.steadyState("without reports")

	ctx, stop := context.WithCancel(t.Context())
	var reporters sync.WaitGroup
	defer reporters.Wait()
	defer stop()
	for i, agent := range agents {
		source := report.Source{Node: fmt.Sprintf("n%03d", i%100), ID: serviceOf(i) + "-proxy", Service: serviceOf(i)}
		reporters.Go(func() {
			agent.ReportTraffic(ctx, func() report.Source { return source }, func() []telemetry.Sample { return simulatedTraffic(i) })
		})
	}
	moreCores, moreMemory := b.steadyState("with reports")
	fmt.Printf("  the reports cost %.3f cores and %.0f MiB\n", moreCores-cores, moreMemory-memory)
	if *benchProfile != "" {
		check(t, os.MkdirAll(*benchProfile, 0o750))
		b.saveProfile("profile?seconds=20", "traffic-reports")
		b.saveProfile("heap", "traffic-reports-heap")
	}
	var summary telemetry.Summary
	_, err := b.agent.Client().Raw().Query("/v1/connect/traffic", &summary, nil)
	check(t, err)
	both := slices.DeleteFunc(summary.Pairs, func(p telemetry.Pair) bool { return p.Source != telemetry.SourceBoth })
	if len(both) != *benchProxies*benchUpstreams || summary.Dropped > 0 {
		t.Errorf("the server has both sides of %d pairs, and has dropped %d samples", len(both), summary.Dropped)
	}
}

// attach connects a simulated built-in proxy, and waits for its first config snapshot.
func (b *meshBenchmark) attach(i int) (*dataplane.Agent, error) {
	conn, err := grpc.NewClient(b.agent.GRPCAddr, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithReadBufferSize(4<<10), grpc.WithWriteBufferSize(4<<10))
	if err != nil {
		return nil, err
	}
	b.t.Cleanup(func() { conn.Close() })
	agent := &dataplane.Agent{Logger: zaptest.NewLogger(b.t, zaptest.Level(zap.WarnLevel)), Conn: conn, Token: func() string { return secretOf(i) }}
	waiting, configured := context.WithTimeout(b.t.Context(), 2*time.Minute)
	defer configured()
	began := time.Now()
	agent.WatchSnapshots(b.t.Context(), proxy.WatchRequest{ID: serviceOf(i) + "-proxy", Node: fmt.Sprintf("n%03d", i%100)}, func(*proxy.Snapshot) { configured() })
	if <-waiting.Done(); waiting.Err() == context.DeadlineExceeded {
		return nil, fmt.Errorf("proxy %d has no configuration after %v", i, time.Since(began))
	}
	return agent, nil
}

// steadyState returns the cores that the server uses, and its resident memory in MiB after a garbage collection.
func (b *meshBenchmark) steadyState(what string) (cores, memory float64) {
	realtime.Sleep(min(*trafficFor/2, 2*report.MaxInterval)) // until every proxy has its final report interval
	cpu := agenttest.CPUTime(b.agent.Pid())
	realtime.Sleep(*trafficFor) // the measured period
	cores = (agenttest.CPUTime(b.agent.Pid()) - cpu).Seconds() / trafficFor.Seconds()
	running := b.memory()
	b.collectGarbage()
	memory = b.memory()
	fmt.Printf("  %s: %.3f cores; %.0f MiB resident, and %.0f MiB after a garbage collection\n", what, cores, running, memory)
	return cores, memory
}

// simulatedTraffic returns one tick of a proxy's traffic: about 50 requests per second for each pair, with latencies from 2 to 16 ms.
func simulatedTraffic(i int) []telemetry.Sample {
	const firstBucket, buckets = 16, 12
	samples := make([]telemetry.Sample, 0, 2*benchUpstreams)
	for u := 1; u <= benchUpstreams; u++ {
		samples = append(samples,
			telemetry.Sample{Side: telemetry.Outbound, Other: telemetry.Service{Name: serviceOf(i + u)}},
			telemetry.Sample{Side: telemetry.Inbound, Other: telemetry.Service{Name: serviceOf(i + *benchProxies - u)}})
	}
	for n := range samples {
		s := &samples[n]
		s.Latency = make(telemetry.Histogram, buckets)
		for index := range uint8(buckets) {
			s.Latency[index] = telemetry.Bucket{Index: firstBucket + index, Count: 1 + rand.Uint64N(16)}
			s.Requests += s.Latency[index].Count
		}
	}
	return samples
}
