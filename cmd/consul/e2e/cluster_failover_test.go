package e2e

import (
	"fmt"
	"testing"
	"time"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

// failoverRounds is how often TestClusterFailover measures each case.
const failoverRounds = 3

// TestClusterFailover measures how clients of a follower are affected when the leader leaves,
// and when it is killed. There are three servers with default settings. The test fails if a
// request fails that must not, but not because of a measured time: it only prints each time
// with its target, since the machine may be slow.
func TestClusterFailover(t *testing.T) {
	if !*clusters {
		t.Skip("takes minutes: make cluster")
	}
	c := newServers(t, 3, 111)
	for round := range failoverRounds {
		c.measure(fmt.Sprintf("round %d, the leader leaves", round), agenttest.Left, 300*time.Millisecond, time.Second, (*agenttest.Agent).Interrupt)
		c.measure(fmt.Sprintf("round %d, the leader is killed", round), agenttest.Failed, 2*time.Second, 6*time.Second, (*agenttest.Agent).Kill)
	}
}

// measure ends the leader, waits until the others see it with a status, and restarts it. gap is
// the target for the longest time without a write, seen that for the time until all see the
// status.
func (c *cluster) measure(what string, status int, gap, seen time.Duration, end func(*agenttest.Agent)) {
	t := c.t
	t.Log(what)
	leader := c.Leader()
	agenttest.AwaitVoters(c.Servers...)
	remain := c.Others(leader)
	for _, s := range remain {
		s.Await("resolve all servers", func() bool {
			addrs, err := resolve(s, "consul.service.consul.")
			return err == nil && len(addrs) == len(c.Servers)
		})
	}
	writes := c.write(remain[0])
	stale, lookups := c.readStale(remain[0]), c.lookUp("consul.service.consul.", remain[1])
	c.writeSome(remain[1]) // the load has begun
	began := time.Now()
	end(leader)
	c.awaitMember(leader.Name, status, remain...)
	t.Logf("all see it after %v (target %v)", rounded(time.Since(began)), seen)
	if status == agenttest.Left {
		leader.Wait()
		t.Logf("its process has ended after %v (target %v)", rounded(time.Since(began)), 5*time.Second)
	}
	agenttest.AwaitLeader(remain...)
	c.writeSome(remain[1])
	s := writes()
	c.report("writes", s, status == agenttest.Left)
	t.Logf("the longest gap between two writes is %v (target %v)", rounded(s.gap), gap)
	c.report("stale reads", stale(), true)
	c.report("DNS queries", lookups(), true)
	c.verify(remain...)
	leader.Restart()
	c.verify(leader)
}
