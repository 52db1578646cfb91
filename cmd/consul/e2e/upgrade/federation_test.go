package upgrade

import (
	"fmt"
	"path/filepath"
	"slices"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
)

func TestFederatedCutover(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	testFederatedCutover(t, "")
}

func TestInteropFederatedCutover(t *testing.T) { testFederatedCutover(t, consulBinary(t)) }

func wanAddr(a *agenttest.Agent) string { return fmt.Sprintf("%s:%d", a.Addr, a.Ports.SerfWAN) }

// federated returns the options of a server in a federation with ACLs, whose primary is dc1.
func federated(name, datacenter, binary string, args ...string) agenttest.Options {
	return agenttest.Options{Name: name, Binary: binary, Token: token, Args: slices.Concat(agenttest.ACLs(token, "agent", "replication"),
		[]string{"-datacenter", datacenter, "-retry-interval-wan=1s", "-hcl", `primary_datacenter = "dc1"`}, args)}
}

func awaitRemoteWrite(t *testing.T, via *agenttest.Agent, datacenter string) {
	t.Helper()
	agenttest.Retry(t, "write to "+datacenter+" at "+via.Name, func() error {
		_, err := via.Manager().KV().Put(&api.KVPair{Key: "k"}, &api.WriteOptions{Datacenter: datacenter})
		return err
	})
}

func saveSnapshot(t *testing.T, a *agenttest.Agent) (path string) {
	path = filepath.Join(t.TempDir(), "final.snap")
	expectCommand(t, a, 0, "Saved", "snapshot", "save", "-token", token, path)
	return path
}

func startWaiting(t *testing.T, o agenttest.Options) *agenttest.Agent {
	o.Args = agenttest.Bootstrap(append(o.Args, "-await-restore")...)
	a := agenttest.Start(t, o)
	a.AwaitOutput("cluster leadership acquired")
	return a
}

// testFederatedCutover replaces the secondary's server, and then the primary's.
func testFederatedCutover(t *testing.T, binary string) {
	primary := agenttest.StartServer(t, federated("old1", "dc1", binary))
	secondary := agenttest.StartServer(t, federated("old2", "dc2", binary, "-retry-join-wan", wanAddr(primary)))
	replace := func(old, remote *agenttest.Agent, datacenter, joinFlag string) *agenttest.Agent {
		awaitRemoteWrite(t, remote, datacenter)
		next := startWaiting(t, federated("new", datacenter, "", joinFlag, wanAddr(remote)))
		next.AwaitHealthy(1)
		next.Restart()
		next.AwaitHealthy(1)
		expectCommand(t, next, 2, "until a snapshot is restored", "status", "-token", token)
		expectCommand(t, next, 1, "waits for a snapshot restore", "join", "-wan", "-token", token, wanAddr(remote))
		members, err := remote.Manager().Agent().Members(true)
		if err != nil || slices.ContainsFunc(members, func(m *api.AgentMember) bool { return m.Name == "new."+datacenter }) {
			t.Fatalf("the waiting server of %s is in the WAN pool: %v", datacenter, err)
		}
		final := saveSnapshot(t, old)
		old.Kill()
		expectCommand(t, next, 0, "Restored", "snapshot", "restore", "-token", token, final)
		awaitRemoteWrite(t, remote, datacenter)
		return next
	}
	secondary = replace(secondary, primary, "dc2", "-retry-join-wan")
	awaitRemoteWrite(t, replace(primary, secondary, "dc1", "-join-wan"), "dc2")
}

// Without initial_management, only the primary can check the token of a secondary's restore.
func TestSecondaryIsRestoredWithPrimarysToken(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	primary := agenttest.StartServer(t, federated("primary", "dc1", ""))
	o := federated("lost", "dc2", "", "-retry-join-wan", wanAddr(primary), "-hcl", `acl { tokens { initial_management = "" } }`)
	lost := agenttest.StartServer(t, o)
	awaitRemoteWrite(t, primary, "dc2")
	backup := saveSnapshot(t, lost)
	lost.Kill()
	o.Name = "new"
	next := startWaiting(t, o)
	next.AwaitHealthy(1)
	expectCommand(t, next, 0, "Restored", "snapshot", "restore", "-token", token, backup)
	awaitRemoteWrite(t, primary, "dc2")
}

// A server that has data needs no quorum to reach other datacenters, even if it still has await_restore.
func TestAwaitRestoreKeepsWANWithoutQuorum(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	remote := agenttest.StartServer(t, agenttest.Options{Name: "remote", Args: []string{"-datacenter", "dc2"}})
	c := agenttest.StartCluster(t, agenttest.Spec{Servers: 1})
	c.Leader().AwaitRegistered(1)
	added := c.AddServer("", "-await-restore", "-retry-join-wan", wanAddr(remote))
	agenttest.AwaitVoters(c.Servers...)
	awaitRemoteWrite(t, added, "dc2")
	c.Servers[0].Kill()
	added.Restart()
	awaitRemoteWrite(t, added, "dc2")
}

func TestJoinWithoutWANPool(t *testing.T) {
	t.Parallel()
	a := agenttest.StartServer(t, agenttest.Options{Ports: agenttest.Ports{SerfWAN: -1}})
	expectCommand(t, a, 1, "500 (this server has no WAN pool", "join", "-wan", "-http-addr", a.HTTPAddr, a.LANAddr)
	expectCommand(t, a, 1, "500 (this server has no WAN pool", "force-leave", "-wan", "-http-addr", a.HTTPAddr, "s.dc2")
}
