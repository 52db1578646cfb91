package e2e

import (
	"testing"
	"time"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/realtime"
)

// TestCrashCluster tests three servers under load. It kills one, the leader, all, or two, so that the
// quorum is lost, and restarts them; and it suspends the leader until there is another one. Afterwards,
// every server must have all acknowledged writes.
func TestCrashCluster(t *testing.T) {
	t.Parallel()
	c := newCrash(t)
	c.servers = newServers(t, 3, 71, frequentSnapshots...).Servers
	c.leader()
	faults := []func(){c.loseOne, c.loseLeader, c.loseAll, c.loseQuorum, c.pauseLeader}
	rounds := max(len(faults), *crashes/8)
	for c.round = range rounds {
		end := c.load()
		realtime.Sleep(c.randomTime(300 * time.Millisecond)) // a random moment of the load
		faults[c.round%len(faults)]()
		c.progress()
		end()
		for _, a := range c.servers {
			a.AwaitLeader()
			c.verify(a)
		}
		if t.Failed() {
			t.Fatalf("in round %d", c.round)
		}
	}
	t.Logf("%d writes were acknowledged in %d rounds, none is lost; %d requests were refused", c.ledger.writes(), rounds, c.refused.Load())
}

// progress waits until more writes have been acknowledged.
func (c *crash) progress() {
	c.t.Helper()
	from := c.ledger.writes()
	c.servers[0].Await("acknowledge writes", func() bool { return c.ledger.writes() > from+20 })
}

// randomServer returns a random server.
func (c *crash) randomServer() *agenttest.Agent { return c.servers[c.random.IntN(len(c.servers))] }

func (c *crash) leader() *agenttest.Agent { return agenttest.AwaitLeader(c.servers...) }

func (c *crash) loseOne() { c.kill(c.randomServer()) }

func (c *crash) loseLeader() { c.kill(c.leader()) }

func (c *crash) loseQuorum() { c.kill(c.leader(), c.randomServer()) }

func (c *crash) loseAll() { c.kill(c.servers...) }

// kill kills servers and restarts them after a random time, in which the others may or may not elect a
// new leader.
func (c *crash) kill(servers ...*agenttest.Agent) {
	c.t.Helper()
	for _, a := range servers {
		a.Kill()
	}
	realtime.Sleep(c.randomTime(3 * time.Second)) // the duration of the outage
	for _, a := range servers {
		a.Restart()
	}
}

// pauseLeader suspends the leader until there is another one, and then lets it continue.
func (c *crash) pauseLeader() {
	c.t.Helper()
	old := c.leader()
	old.Pause()
	defer old.Resume()
	for _, a := range c.servers {
		if a != old {
			status := a.Client().Status()
			a.Await("find another leader", func() bool {
				addr, err := status.Leader()
				return err == nil && addr != "" && addr != old.ServerAddr
			})
			return
		}
	}
}
