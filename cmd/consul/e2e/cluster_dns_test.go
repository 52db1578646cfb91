package e2e

import (
	"fmt"
	"testing"
	"time"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/realtime"
)

// TestClusterDNS sends a hundred thousand DNS queries to two agents, while a leader is killed and
// a follower is restarted, again and again. Every query must be answered.
func TestClusterDNS(t *testing.T) {
	if !*clusters {
		t.Skip("takes minutes: make cluster")
	}
	const queries = 100_000
	c := newCluster(t, 131)
	agenttest.AwaitVoters(c.Servers...)
	leader := c.Leader()
	stable := c.Others(leader)[0] // the only server that keeps running
	other := c.Others(leader, stable)[0]
	const name = "consul.service.consul."
	for _, a := range c.Servers {
		a.Await("have all servers in DNS", func() bool {
			addrs, err := resolve(a, name)
			return err == nil && len(addrs) == 3
		})
	}
	c.client.Await("have all servers in DNS", func() bool {
		addrs, err := resolve(c.client, name)
		return err == nil && len(addrs) == 3
	})
	done := 0
	for round := 1; done < queries; round++ {
		var ends []func() *load
		for _, query := range []string{name, leader.Name + ".node.consul."} {
			ends = append(ends, c.lookUp(name, stable), c.lookUp(query, c.client))
		}
		leader.Kill()
		agenttest.AwaitLeader(stable, other)
		c.awaitMember(leader.Name, agenttest.Failed, stable, c.client)
		leader.Restart()
		agenttest.AwaitVoters(c.Servers...)
		other.Kill()
		realtime.Sleep(time.Second) // as long as a restart takes in practice
		other.Restart()
		c.Leader()
		agenttest.AwaitVoters(c.Servers...)
		for i, end := range ends {
			s := end()
			done += s.done
			c.report(fmt.Sprintf("DNS queries %d of round %d", i, round), s, true)
		}
		if t.Failed() {
			return
		}
		leader = c.Leader()
		if leader == stable {
			leader = c.Others(stable, other)[0] // stable must keep running, so a follower is killed this time
		}
	}
	t.Logf("%d queries, none without an answer", done)
}
