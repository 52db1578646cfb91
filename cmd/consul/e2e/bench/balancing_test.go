//go:build bench

package bench

import (
	"fmt"
	"net/http"
	"os"
	"slices"
	"sync/atomic"
	"testing"
	"text/tabwriter"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/meshtest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/realtime"
	"github.com/actor-consul/consul/messages/wire"
)

const (
	balancedInstances = 5
	balancedClients   = 8
	balancedRounds    = 10                    // of benchWarmUp and benchFor, for each policy
	balancedLatency   = 10 * time.Millisecond // the slow instance takes ten times as long
)

// balancedService is a service with one slow instance, and the results of its policy.
type balancedService struct {
	name string
	port int // of the upstream
	slow atomic.Int64
	took []time.Duration
}

// TestBenchBalancing measures latency through two built-in sidecars when one of five instances is ten times slower. It includes the
// requests from which the proxy learns that, and asserts nothing.
func TestBenchBalancing(t *testing.T) {
	m := startMesh(t, "http")
	services := []*balancedService{
		m.balanced("round-robin", "round_robin", nil),
		m.balanced("least-request", "least_request", nil),
		m.balanced("peak-ewma", "least_request", map[string]string{wire.MetaLeastRequestCost: wire.PeakEWMA}),
	}
	var upstreams []api.Upstream
	for _, s := range services {
		upstreams = append(upstreams, api.Upstream{DestinationName: s.name, LocalBindPort: s.port})
	}
	m.proxies.Register(t, "web", api.AgentServiceConnectProxyConfig{LocalServicePort: 1, Upstreams: upstreams})
	m.proxies.Start(t, meshtest.BuiltIn, "-all")
	for _, s := range services {
		seen := map[string]bool{"": true}
		m.proxies.Agent.Await("reach all instances of "+s.name, func() bool {
			for range 20 {
				seen[get(s.port, "/id")] = true
			}
			return len(seen) > balancedInstances
		})
	}
	for range balancedRounds {
		for _, s := range services {
			s.measure(t)
		}
	}
	out := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', tabwriter.AlignRight)
	defer out.Flush()
	for _, s := range services {
		slices.Sort(s.took)
		percentile := func(p int) float64 { return s.took[len(s.took)*p/100].Seconds() * 1000 }
		fmt.Fprintf(out, "%s\t%d requests\t%.1f%% to the slow instance\tp50 %.1f ms\tp99 %.1f ms\t\n",
			s.name, len(s.took), 100*float64(s.slow.Load())/float64(len(s.took)), percentile(50), percentile(99))
	}
}

// balanced registers a service's instances and its resolver.
func (m *mesh) balanced(name, policy string, meta map[string]string) *balancedService {
	s := &balancedService{name: name, port: agenttest.FreePort(m.t)}
	m.proxies.Agent.WriteConfig(m.t, &api.ServiceResolverConfigEntry{
		Kind: api.ServiceResolver, Name: name, LoadBalancer: &api.LoadBalancer{Policy: policy}, Meta: meta,
	})
	for i := range balancedInstances {
		port := meshtest.ServeHTTP(m.t, func(w http.ResponseWriter, r *http.Request) {
			latency := balancedLatency
			if i == 0 && r.URL.Path != "/id" {
				s.slow.Add(1)
				latency *= 10
			}
			realtime.Sleep(latency) // the service's work
			fmt.Fprint(w, i)
		})
		m.proxies.Register(m.t, fmt.Sprint(name, i), api.AgentServiceConnectProxyConfig{DestinationServiceName: name, LocalServicePort: port})
	}
	return s
}

func (s *balancedService) measure(t *testing.T) {
	connect, took := overHTTP(t, meshtest.At(s.port), getting("/")), make([][]time.Duration, balancedClients)
	drive(t, 0, balancedClients, func(client int) (op, func()) {
		request, end := connect(client)
		return func() error {
			defer func(began time.Time) { took[client] = append(took[client], time.Since(began)) }(time.Now())
			return request()
		}, end
	})
	s.took = append(s.took, slices.Concat(took...)...)
}
