package upgrade

import (
	"flag"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

var previous = flag.String("previous", "", "absolute path of the previous release's binary")

// current is the binary that agenttest.Main builds and puts on the PATH.
const current = "consul"

func TestMain(m *testing.M) { agenttest.Main(m) }

// TestUpgradeAndRollback replaces one process at a time, under load, and checks the whole deployment after each replacement.
func TestUpgradeAndRollback(t *testing.T) {
	if *previous == "" {
		t.Skip("needs the previous release: run `make upgrade`, or pass -previous PATH")
	}
	d, dc1, dc2 := federate(t, *previous)
	d.startMesh(dc1, dc2, *previous)
	d.load = startLoad(d)
	d.check("previous release")

	for _, dc := range d.datacenters {
		run(d, dc.client, "snapshot", "save", filepath.Join(t.TempDir(), "before-upgrade.snap"))
	}
	for _, dc := range d.datacenters {
		d.replaceServers(dc, dc.Servers, current, "upgrade")
	}
	for _, dc := range d.datacenters {
		d.replaceClient(dc, current, "upgrade")
		d.replaceProxies(dc, current, "upgrade")
	}

	for _, dc := range slices.Backward(d.datacenters) {
		d.replaceProxies(dc, *previous, "rollback")
		d.replaceClient(dc, *previous, "rollback")
	}
	for _, dc := range slices.Backward(d.datacenters) {
		d.replaceServers(dc, dc.Servers, *previous, "rollback")
	}
	d.load.finish()
}

// replaceServers restarts the followers with another binary, and then the leader, which first hands over its leadership.
func (d *deployment) replaceServers(dc *datacenter, servers []*agenttest.Agent, binary, direction string) {
	for todo := slices.Clone(servers); len(todo) > 0; {
		leader := dc.client.AwaitLeader()
		next := slices.IndexFunc(todo, func(s *agenttest.Agent) bool { return s.ServerAddr != leader })
		if next < 0 {
			run(d, todo[0], "operator", "raft", "transfer-leader")
			d.await("the leadership moves", func() error { return dc.ledByOtherThan(leader) })
			next = 0
		}
		server := todo[next]
		todo = slices.Delete(todo, next, next+1)
		server.Replace(binary)
		d.awaitRecovery(dc, server)
		d.check(direction + " of " + server.Name)
	}
}

// replaceClient restarts a client agent. It leaves the cluster, so its services are unavailable until it is back.
func (d *deployment) replaceClient(dc *datacenter, binary, direction string) {
	d.load.expectMeshOutage(func() {
		dc.client.Replace(binary)
		d.check(direction + " of " + dc.client.Name)
	})
}

func (d *deployment) replaceProxies(dc *datacenter, binary, direction string) {
	d.load.expectMeshOutage(func() {
		for service, p := range dc.proxies {
			if p.Process.Signal(syscall.SIGTERM) != nil {
				_ = p.Process.Kill()
			}
			_ = p.Wait()
			d.startProxy(dc, binary, service)
		}
		d.check(direction + " of the proxies in " + dc.name)
	})
}
