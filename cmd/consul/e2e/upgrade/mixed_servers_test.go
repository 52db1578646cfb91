package upgrade

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/realtime"
)

// keepPeers keeps a stopped server in the peer set. Raft's timing has its defaults.
var keepPeers = []string{"-hcl", `autopilot { server_stabilization_time = "1s", min_quorum = 3 }`}

// consulBinary skips the test without HashiCorp Consul.
func consulBinary(t *testing.T) string {
	if *agenttest.ConsulBinary == "" {
		t.Skip("needs HashiCorp Consul: make mixed CONSUL=PATH")
	}
	return *agenttest.ConsulBinary
}

func raftTerm(t *testing.T, a *agenttest.Agent) string {
	var self struct {
		Stats struct{ Raft struct{ Term string } }
	}
	_, err := a.Client().Raw().Query("/v1/agent/self", &self, nil)
	agenttest.Check(t, err)
	return self.Stats.Raft.Term
}

// awaitReplication writes a new key, and waits until the follower has applied it.
func awaitReplication(t *testing.T, leader, follower *agenttest.Agent, key string) {
	t.Helper()
	_, err := leader.Client().KV().Put(&api.KVPair{Key: key}, nil)
	agenttest.Check(t, err)
	follower.Await("apply "+key, func() bool {
		pair, meta, err := follower.Client().KV().Get(key, &api.QueryOptions{AllowStale: true})
		return err == nil && pair != nil && meta.LastContact > 0 // without it, the leader has answered
	})
}

// Consul's leader delays replication to a follower that was down, and its heartbeats can be a second apart.
func TestInteropRestartedFollowerKeepsLeader(t *testing.T) {
	t.Parallel()
	c := agenttest.StartCluster(t, agenttest.Spec{Servers: 2, Options: agenttest.Options{Binary: consulBinary(t), Args: keepPeers}})
	leader := c.Leader()
	follower := c.AddServer("")
	agenttest.AwaitVoters(c.Servers...)
	term := raftTerm(t, leader)
	for round := range 3 {
		follower.Terminate()
		follower.Wait()
		realtime.Sleep(12 * time.Second) // the leader's backoff reaches its maximum of 10 s
		follower.Restart()
		awaitReplication(t, leader, follower, fmt.Sprint("round-", round))
		if theirs, ours := raftTerm(t, leader), raftTerm(t, follower); theirs != term || ours != term {
			t.Fatalf("restart %d raised the term from %s to %s at the leader, and to %s at the follower", round+1, term, theirs, ours)
		}
	}
}

// A Consul server that takes a killed server's place is not added to the peer set again, but it also needs a snapshot. If it replayed
// the log, it would reject a change of proxy-defaults under a router.
func TestInteropReplacementGetsSnapshot(t *testing.T) {
	t.Parallel()
	binary := consulBinary(t)
	c := agenttest.StartCluster(t, agenttest.Spec{Servers: 3, Options: agenttest.Options{Args: keepPeers}})
	leader := c.Leader()
	leader.AwaitHealthy(3)
	defaults := func(revision string) *api.ProxyConfigEntry {
		return &api.ProxyConfigEntry{Kind: api.ProxyDefaults, Name: api.ProxyConfigGlobal, Config: map[string]any{"protocol": "http", "revision": revision}}
	}
	leader.WriteConfig(t, defaults("first"), &api.ServiceRouterConfigEntry{
		Kind: api.ServiceRouter, Name: "web", Routes: []api.ServiceRoute{{Destination: &api.ServiceRouteDestination{Service: "api"}}},
	}, defaults("second"))

	killed := c.Others(leader)[0]
	killed.Kill()
	id, err := os.ReadFile(filepath.Join(killed.DataDir, "node-id"))
	agenttest.Check(t, err)
	replacement := agenttest.Start(t, agenttest.Options{
		Name: killed.Name, Binary: binary, Ports: killed.Ports, Args: append(c.Join(), "-server", "-node-id", strings.TrimSpace(string(id))),
	})
	awaitReplication(t, leader, replacement, "replaced")
	entry, _, err := replacement.Client().ConfigEntries().Get(api.ProxyDefaults, api.ProxyConfigGlobal, &api.QueryOptions{AllowStale: true})
	agenttest.Check(t, err)
	if got := entry.(*api.ProxyConfigEntry).Config["revision"]; got != "second" {
		t.Errorf("the replacement has the %s revision of proxy-defaults", got)
	}
	if !strings.Contains(replacement.Output(), "Installed remote snapshot") {
		t.Error("the replacement has replayed the log")
	}
}
