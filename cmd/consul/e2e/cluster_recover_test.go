package e2e

import (
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/realtime"
)

// TestRecover kills two of three servers permanently, recovers the third while it is running,
// and adds two new servers.
func TestRecover(t *testing.T) {
	t.Parallel()
	c := newServers(t, 3, 91)
	leader := c.Leader()
	agenttest.AwaitVoters(c.Servers...)
	c.writeSome(leader)
	c.verify(c.Servers...)
	if _, stderr, status := c.Servers[0].Consul("operator", "raft", "recover", "-confirm"); status != 1 || !strings.Contains(stderr, "is the leader, so no recovery is needed") {
		t.Errorf("with a leader: status %d, %q", status, stderr)
	}

	last := c.Others(leader)[0]
	lost := c.Others(last)
	for _, s := range lost {
		s.Kill()
	}
	for _, s := range lost {
		c.awaitMember(s.Name, agenttest.Failed, last)
	}
	stdout, stderr, status := last.Consul("operator", "raft", "recover")
	if status != 0 || !strings.Contains(stdout, "1 of 3 voters is available; a quorum is 2.") || !strings.HasSuffix(stdout, "No changes were made. To recover, run: consul operator raft recover -confirm\n") {
		t.Fatalf("the plan: status %d, %s%s", status, stdout, stderr)
	}
	t.Logf("the plan is\n%s", stdout)
	if addr, err := last.Client().Status().Leader(); err != nil || addr != "" {
		t.Errorf("%s leads, although nothing was recovered; %v", addr, err)
	}
	if stdout, stderr, status := last.Consul("operator", "raft", "recover", "-confirm"); status != 0 || !strings.Contains(stdout, "Recovered the peer set.") {
		t.Fatalf("recovery: status %d, %s%s", status, stdout, stderr)
	}
	agenttest.AwaitLeader(last)
	agenttest.AwaitVoters(last)
	c.writeSome(last)
	c.verify(last)

	c.Servers = []*agenttest.Agent{last}
	c.AddServer("")
	c.AddServer("")
	c.Leader()
	agenttest.AwaitVoters(c.Servers...)
	c.writeSome(c.Servers[1])
	c.verify(c.Servers...)
}

// TestRecoverFromTwoPeerSets restarts a server that does not know of its removal, beside one whose only other voter is lost.
func TestRecoverFromTwoPeerSets(t *testing.T) {
	t.Parallel()
	c := &cluster{t: t, Cluster: agenttest.StartCluster(t, agenttest.Spec{Servers: 3})}
	agenttest.AwaitVoters(c.Servers...)
	last := c.Leader()
	c.writeSome(last)
	c.verify(c.Servers...)
	removed, lost := c.Others(last)[0], c.Others(last)[1]
	removed.Kill()
	agenttest.Check(t, last.Client().Operator().RaftRemovePeerByAddress(removed.ServerAddr, nil))
	c.writeSome(last)
	lost.Kill()
	last.AwaitMember(lost.Name, agenttest.Failed)
	removed.Restart()

	var advice string
	removed.Await("name the server with the later peer set", func() bool {
		stdout, _, _ := removed.Consul("status")
		advice = strings.Join(strings.Fields(stdout), " ")
		return strings.Contains(advice, "run `consul operator raft recover` on "+last.Name)
	})
	if strings.Contains(advice, "raft_multiplier") {
		t.Errorf("the status blames slow elections: %s", advice)
	}
	_, stderr, status := removed.Consul("operator", "raft", "recover", "-confirm")
	if status != 1 || !strings.Contains(stderr, `server "`+last.Name+`"`) || !strings.Contains(stderr, "run it there") {
		t.Errorf("recovery on the removed server: status %d, %s", status, stderr)
	}
	if stdout, stderr, status := last.Consul("operator", "raft", "recover", "-confirm"); status != 0 {
		t.Fatalf("recovery: status %d, %s%s", status, stdout, stderr)
	}
	agenttest.AwaitVoters(last, removed)
	c.writeSome(removed)
	c.verify(last, removed)
}

// TestBootstrapBeside starts an empty server with -bootstrap that finds an existing cluster, and joins it.
func TestBootstrapBeside(t *testing.T) {
	t.Parallel()
	c := newServers(t, 3, 101, steadyLeader...)
	c.writeSome(c.Leader())
	added := agenttest.Start(t, agenttest.Options{Name: "added", Addr: loopback(104), Args: agenttest.Bootstrap(c.Join()...)})
	added.AwaitOutput("ignores bootstrap mode")
	added.AwaitLeader()
	c.writeSome(added)
	c.verify(c.Servers...)
}

// TestRebuiltBootstrapServer has no join address, so only the leader's messages show that its cluster exists. It follows the remedy.
func TestRebuiltBootstrapServer(t *testing.T) {
	t.Parallel()
	c := newServers(t, 3, 196, steadyLeader...)
	leader := c.Leader()
	agenttest.AwaitVoters(c.Servers...)
	c.writeSome(leader)
	leader.AwaitOutput("this server belongs to the cluster")
	lost := c.Others(leader)[0]
	lost.Kill()
	leader.AwaitMember(lost.Name, agenttest.Failed)

	options := agenttest.Options{Name: lost.Name, Addr: lost.Addr, Ports: lost.Ports, DataDir: t.TempDir(), Args: agenttest.Bootstrap()}
	for range 2 {
		rebuilt := agenttest.Launch(t, options)
		if status := rebuilt.Wait(); status != 1 || !strings.Contains(rebuilt.Output(), "has created an empty cluster") {
			t.Fatalf("exit status %d:\n%s", status, rebuilt.Output())
		}
	}
	options.DataDir, options.Args = t.TempDir(), agenttest.Bootstrap(c.Join()...)
	rebuilt := agenttest.Start(t, options)
	rebuilt.AwaitLeader()
	c.writeSome(rebuilt)
	c.verify(leader)
}

// TestBootstrapServerWithDataStays resumes a cluster after one of its machines has become a new cluster.
func TestBootstrapServerWithDataStays(t *testing.T) {
	t.Parallel()
	c := agenttest.StartCluster(t, agenttest.Spec{Servers: 3})
	for _, s := range c.Servers {
		s.AwaitOutput("this server belongs to the cluster")
	}
	lost := c.Servers[0]
	lost.Kill()
	for _, s := range c.Others(lost) {
		s.Pause()
	}
	rebuilt := agenttest.Start(t, agenttest.Options{Name: "rebuilt", Addr: lost.Addr, Ports: lost.Ports, Args: agenttest.Bootstrap()})
	rebuilt.AwaitLeader()
	_, err := rebuilt.Client().KV().Put(&api.KVPair{Key: "data"}, nil)
	agenttest.Check(t, err)
	realtime.Sleep(31 * time.Second) // a younger cluster yields
	for _, s := range c.Others(lost) {
		s.Resume()
	}
	agenttest.AwaitLeader(c.Others(lost)...)
	rebuilt.Await("report the other cluster", func() bool {
		status, _, _ := rebuilt.Consul("status")
		return strings.Contains(status, "sends Raft messages")
	})
	_, err = rebuilt.Client().KV().Put(&api.KVPair{Key: "more"}, nil)
	agenttest.Check(t, err)
}
