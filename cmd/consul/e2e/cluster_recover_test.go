package e2e

import (
	"fmt"
	"strings"
	"testing"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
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

// TestBootstrapBeside starts a server with -bootstrap that joins the pool of an existing
// cluster. Neither side adds the other to its peer set, both log that, and neither leader nor
// the data change.
func TestBootstrapBeside(t *testing.T) {
	t.Parallel()
	c := newServers(t, 3, 101, steadyLeader...)
	leader := c.Leader()
	agenttest.AwaitVoters(c.Servers...)
	c.writeSome(leader)
	stray := agenttest.Start(t, agenttest.Options{Name: "stray", Addr: loopback(104), Args: agenttest.Bootstrap(c.Join()...)})
	stray.AwaitLeader()
	for _, a := range append(c.Others(leader), leader) {
		c.awaitMember("stray", agenttest.Alive, a)
	}
	leader.AwaitOutput(`server "stray" \(ID "[^"]+", 127\.0\.0\.104:\d+\) has its own peer set \(127\.0\.0\.104:\d+\) and is not added to this one \(127\.0\.0\.10.* this peer set is larger: stop "stray", move its`)
	stray.AwaitOutput(`server "s1" .* has its own peer set \(.*127\.0\.0\.102:.*\) and is not added to this one \(127\.0\.0\.104:\d+\): .* the other peer set is larger: stop this server, move its`)
	if addr := stray.AwaitLeader(); addr != stray.ServerAddr {
		t.Errorf("the leader of stray's cluster is %s", addr)
	}
	if still := c.Leader(); still != leader {
		t.Errorf("the leader has changed from %s to %s", leader.Name, still.Name)
	}
	agenttest.AwaitVoters(c.Servers...)
	c.writeSome(leader)
	c.verify(c.Servers...)

	// Client agents use the larger cluster, even if they join through stray.
	for i := range 3 {
		client := agenttest.Start(t, agenttest.Options{Name: fmt.Sprintf("c%d", i), Addr: loopback(196 + i), Args: agenttest.RetryJoin([]string{stray.LANAddr})})
		for _, a := range append([]*agenttest.Agent{stray}, c.Servers...) {
			c.awaitMember(a.Name, agenttest.Alive, client)
		}
		c.writeSome(client)
	}
	c.verify(c.Servers...)
}
