package e2e

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/realtime"
)

// TestForgotten runs force-leave for a node that is in the catalog but not in the pool, such as one
// that failed before all servers were restarted, or one from a restored snapshot of another cluster.
func TestForgotten(t *testing.T) {
	t.Parallel()
	a := agenttest.Start(t, agenttest.Options{Name: "server", Addr: loopback(103), Args: agenttest.Bootstrap()})
	a.AwaitOutput(`Synced node info$`)
	ghost := &api.CatalogRegistration{Node: "ghost", Address: "10.0.0.1", Check: &api.AgentCheck{
		Node: "ghost", CheckID: "serfHealth", Name: "Serf Health Status", Status: api.HealthCritical,
	}}
	other := &api.CatalogRegistration{Node: "elsewhere", Address: "10.0.0.2"} // registered by a client, never a member
	for _, r := range []*api.CatalogRegistration{ghost, other} {
		if _, err := a.Client().Catalog().Register(r, nil); err != nil {
			t.Fatal(err)
		}
	}
	if _, stderr, status := a.Consul("force-leave", "ghost"); status != 0 {
		t.Errorf("force-leave: status %d, %s", status, stderr)
	}
	for _, name := range []string{"ghost", "elsewhere"} {
		_, stderr, status := a.Consul("force-leave", name)
		if status == 0 || !strings.Contains(stderr, "No node found with name '"+name+"'") || !strings.Contains(stderr, "Check the name") {
			t.Errorf("force-leave %s: status %d, %q", name, status, stderr)
		}
	}
	nodes, _, err := a.Client().Catalog().Nodes(nil)
	if err != nil || len(nodes) != 2 {
		t.Errorf("the catalog has %d nodes, %v; want the server and the node that was never a member", len(nodes), err)
	}
}

// TestLeftWithoutServers makes a client agent leave while the only server is down. When the server is
// back, it must deregister the node: another client agent still has it in the pool as left.
func TestLeftWithoutServers(t *testing.T) {
	t.Parallel()
	server := agenttest.StartServer(t, agenttest.Options{Name: "server", Addr: loopback(106)})
	join := agenttest.RetryJoin([]string{server.LANAddr})
	stays := agenttest.Start(t, agenttest.Options{Name: "stays", Addr: loopback(107), Args: join})
	leaves := agenttest.Start(t, agenttest.Options{Name: "leaves", Addr: loopback(108), Args: join})
	inCatalog := func(names ...string) func() bool {
		return func() bool {
			nodes, _, err := server.Client().Catalog().Nodes(nil)
			var got []string
			for _, n := range nodes {
				got = append(got, n.Node)
			}
			return err == nil && slices.Equal(got, names)
		}
	}
	server.Await("have all nodes in the catalog", inCatalog("leaves", "server", "stays"))
	stays.AwaitMember("leaves", agenttest.Alive)
	leaves.AwaitMember("stays", agenttest.Alive)
	server.Kill()
	leaves.Interrupt()
	leaves.Wait()
	stays.AwaitMember("leaves", agenttest.Left)
	server.Restart()
	const fullSync = time.Minute // the server may have to wait for memberlist's first periodic sync, which comes after 30 to 60 s
	if !realtime.Poll(200*time.Millisecond, fullSync+agenttest.Patience, inCatalog("server", "stays")) {
		t.Error("the server does not deregister the node that has left")
	}
}
