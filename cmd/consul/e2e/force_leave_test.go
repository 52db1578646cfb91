package e2e

import (
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/rules/peerset"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

// A force-leave of a server's former name must not take the vote that it has under its new name.
func TestForceLeaveOfAFormerName(t *testing.T) {
	t.Parallel()
	c := agenttest.StartCluster(t, agenttest.Spec{Servers: 3, Clients: 1})
	client, former := c.Clients[0], c.Servers[2]
	client.AwaitHealthy(3)
	former.Kill()
	client.AwaitMember(former.Name, agenttest.Failed)
	renamed := agenttest.Start(t, agenttest.Options{Name: "renamed", DataDir: former.DataDir, Args: append(c.Join(), "-server")})
	client.AwaitRegistered(3)
	client.Await("find the new name in the catalog", func() bool {
		node, _, _ := client.Client().Catalog().Node(renamed.Name, nil)
		return node != nil
	})
	client.AwaitMember(renamed.Name, agenttest.Alive)
	renamed.Kill()
	for _, a := range []*agenttest.Agent{client, c.Servers[0], c.Servers[1]} {
		a.AwaitMember(renamed.Name, agenttest.Failed)
	}
	client.Await("find the server failed in the catalog", func() bool {
		checks, _, _ := client.Client().Health().Node(renamed.Name, nil)
		return checks.AggregatedStatus() == api.HealthCritical
	})
	c.Servers[0].Restart()
	c.Servers[1].Restart()
	client.Await("learn that the server is silent", func() bool {
		status, _, _ := client.Consul("operator", "autopilot", "state")
		return strings.Contains(status, peerset.Silent)
	})

	agenttest.Check(t, client.Client().Agent().ForceLeave(former.Name))
	agenttest.Check(t, client.Client().Agent().ForceLeave(renamed.Name))
	if line := client.AwaitOutput(`server \S+ was still in the peer set`); !strings.Contains(line, renamed.Name) {
		t.Errorf("the former name removed the peer: %s", line)
	}
}

// Servers that restart soon after a failure learn of the dead server in the WAN pool, but not in the LAN pool.
func TestForceLeaveOfAServerThatOnlyTheWANLists(t *testing.T) {
	t.Parallel()
	// A lost connection also starts a check, after whose timeout the WAN pool would suspect the server, and no longer pass it on.
	c := agenttest.StartCluster(t, agenttest.Spec{Servers: 3, ServerArgs: []string{"-hcl", `gossip_wan { probe_interval = "1h", probe_timeout = "30m" }`}})
	survivors, lost := c.Servers[:2], c.Servers[2]
	awaitInWAN := func(a *agenttest.Agent) {
		a.Await("list the lost server in the WAN pool", func() bool {
			members, _ := a.Client().Agent().Members(true)
			return slices.ContainsFunc(members, func(m *api.AgentMember) bool { return m.Name == lost.Name+".dc1" })
		})
	}
	lost.AwaitHealthy(3)
	for _, s := range survivors {
		awaitInWAN(s)
	}
	lost.Kill()
	for _, s := range survivors {
		s.AwaitMember(lost.Name, agenttest.Failed)
	}
	for _, s := range survivors {
		s.Restart()
		awaitInWAN(s)
	}
	leader := agenttest.AwaitLeader(survivors...)
	if status := statusOf(t, leader, lost.Name); status != 0 {
		t.Fatalf("the LAN pool lists the lost server with status %d", status)
	}

	agenttest.Check(t, leader.Client().Agent().ForceLeave(lost.Name))
	leader.Await("remove the peer", func() bool {
		peers, _ := leader.Client().Status().Peers()
		return len(peers) == 2
	})
}
