package e2e

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
)

var agentGrowthSize = flag.Int("agent-growth", 100, "the smaller number of services in TestGrowthOfAgent")

// TestGrowthOfAgent runs each bulk operation of a client agent with n and with 10 n services, and compares the CPU time of the agent
// and its server. Every service has a check and a sidecar, and all services claim one port. The race detector makes each operation
// several times as expensive, so it gets a tenth of the services; `make growth` runs the full size without it.
func TestGrowthOfAgent(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	n := *agentGrowthSize
	if agenttest.RaceDetector {
		n /= 10
	}
	small, large := bulkCosts(t, n), bulkCosts(t, 10*n)
	for i, step := range small {
		if large[i].cost > 30*step.cost+time.Second { // a virtual machine's speed can halve between the two runs
			t.Errorf("%s: %d services cost %v of CPU time, and %d cost %v", step.name, n, step.cost, 10*n, large[i].cost)
		}
	}
}

type bulkCost struct {
	name string
	cost time.Duration
}

// bulkCosts takes one agent through all operations. An operation ends when the catalog has its result.
func bulkCosts(t *testing.T, n int) (costs []bulkCost) {
	cluster := agenttest.StartCluster(t, agenttest.Spec{Servers: 1})
	server, file := cluster.Servers[0], filepath.Join(t.TempDir(), "services.json")
	defer server.Kill()
	var a *agenttest.Agent
	var before time.Duration
	done := func(name string, instances int, tag string) {
		t.Helper()
		awaitInstances(server, a.Name, instances, tag)
		now := server.CPUTime() + a.CPUTime()
		costs, before = append(costs, bulkCost{name, now - before}), now
		t.Logf("%s, %d services: %v", name, n, costs[len(costs)-1].cost)
	}
	reload := func(n int, tag string) {
		t.Helper()
		writeBulkServices(t, file, n, tag)
		agenttest.Check(t, a.Client().Agent().Reload())
	}

	writeBulkServices(t, file, n, "a")
	before = server.CPUTime()
	a = cluster.AddClient("", "-config-file", file, "-hcl", "ports { sidecar_min_port = 21000, sidecar_max_port = 60000 }")
	defer a.Kill()
	done("start", n, "a")

	reload(n, "b")
	done("reload", n, "b")

	_, err := server.Client().Catalog().Deregister(&api.CatalogDeregistration{Node: a.Name}, nil)
	agenttest.Check(t, err)
	reload(n, "b") // it changes nothing, but starts a sync
	done("sync", n, "b")

	reload(0, "")
	done("remove", 0, "")

	register := func(i int) error {
		s := bulkService(i, "c")
		return errors.Join(a.Client().Agent().ServiceRegister(s), a.Client().Agent().PassTTL("service:"+s.ID, "")) // a result outlasts a restart
	}
	agenttest.Check(t, concurrently(n, register))
	done("register", n, "c")

	a.Signal(os.Interrupt)
	a.Wait()
	done("leave", 0, "")

	before = server.CPUTime()
	a.Restart()
	done("restart", n, "c")

	agenttest.Check(t, concurrently(n, func(i int) error { return a.Client().Agent().ServiceDeregister(bulkService(i, "").ID) }))
	done("deregister", 0, "")
	return costs
}

// concurrently is repeat with several calls in flight, which shortens the test on a busy machine.
func concurrently(n int, do func(i int) error) error {
	errs := make([]error, 8)
	var wg sync.WaitGroup
	for worker := range errs {
		wg.Go(func() {
			for i := worker; i < n && errs[worker] == nil; i += len(errs) {
				errs[worker] = do(i)
			}
		})
	}
	wg.Wait()
	return errors.Join(errs...)
}

// awaitInstances waits until a node has n services with a tag, and their sidecars, and all of them pass their checks. It reads the
// whole node only after the last sidecar has arrived, because these reads count as the server's work.
func awaitInstances(server *agenttest.Agent, node string, n int, tag string) {
	health := server.Client().Health()
	if n > 0 {
		server.Await("have the last sidecar in the catalog", func() bool {
			last, _, err := health.Service(bulkService(n-1, "").Name+"-sidecar-proxy", tag, true, nil)
			return err == nil && len(last) > 0
		})
	}
	server.Await(fmt.Sprint("have ", n, " services in the catalog"), func() bool {
		checks, _, err := health.Node(node, &api.QueryOptions{Filter: `ServiceID != "" and Status == "passing"`})
		return err == nil && len(checks) == 2*n
	})
}

// bulkService returns a service whose sidecar gets its port from the agent. Half of the services are instances of one service.
func bulkService(i int, tag string) *api.AgentServiceRegistration {
	id := fmt.Sprintf("s%05d", i)
	name := []string{"shared", id}[i%2]
	sidecar := &api.AgentServiceRegistration{Check: &api.AgentServiceCheck{AliasService: id}}
	return &api.AgentServiceRegistration{
		ID: id, Name: name, Port: 80, Tags: []string{tag}, Check: &api.AgentServiceCheck{TTL: "1h", Status: api.HealthPassing},
		Connect: &api.AgentServiceConnect{SidecarService: sidecar},
	}
}

func writeBulkServices(t *testing.T, file string, n int, tag string) {
	t.Helper()
	services := []map[string]any{}
	for i := range n {
		s := bulkService(i, tag)
		services = append(services, map[string]any{
			"id": s.ID, "name": s.Name, "port": s.Port, "tags": s.Tags, "check": map[string]any{"ttl": s.Check.TTL, "status": s.Check.Status},
			"connect": map[string]any{"sidecar_service": map[string]any{"check": map[string]any{"alias_service": s.ID}}},
		})
	}
	text, err := json.Marshal(map[string]any{"services": services})
	agenttest.Check(t, err)
	agenttest.Check(t, os.WriteFile(file, text, 0o600))
}
