package e2e

import (
	"fmt"
	"strings"
	"testing"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

// TestFirstServerReturnsAfterInterrupt has no join list on the first server.
func TestFirstServerReturnsAfterInterrupt(t *testing.T) {
	t.Parallel()
	first := agenttest.Start(t, agenttest.Options{Name: "first", Args: agenttest.Bootstrap()})
	second := agenttest.Start(t, agenttest.Options{Name: "second", Args: []string{"-server", "-join", first.LANAddr}})
	agenttest.AwaitVoters(first, second)
	first.Interrupt()
	first.Wait()
	second.AwaitMember(first.Name, agenttest.Left)
	agenttest.AwaitVoters(second)
	first.Restart()
	agenttest.AwaitVoters(first, second)

	second.AwaitRegistered(2)
	const registered = "member 'first' joined"
	first.Interrupt() // as a follower, so that no new leader registers it
	first.Wait()
	second.AwaitMember(first.Name, agenttest.Left)
	output := second.Output()
	if strings.LastIndex(output, registered) > strings.LastIndex(output, "EventMemberUpdate: first") {
		t.Errorf("the leader has registered the leaving server again:\n%s", output)
	}
}

// TestSingleServerHandsOver replaces a server twice. The second time, the old one stops without waiting for the promotion.
func TestSingleServerHandsOver(t *testing.T) {
	t.Parallel()
	c, old := &cluster{t: t}, agenttest.Start(t, agenttest.Options{Name: "first", Args: agenttest.Bootstrap()})
	old.AwaitLeader()
	c.writeSome(old)
	for i, promoted := range []bool{true, false} {
		next := agenttest.Start(t, agenttest.Options{Name: fmt.Sprint("next-", i), Args: agenttest.Bootstrap("-retry-join", old.LANAddr)})
		if promoted {
			agenttest.AwaitVoters(old, next)
		}
		old.Terminate()
		old.Wait()
		agenttest.AwaitVoters(next)
		next.AwaitMember(old.Name, agenttest.Left)
		c.writeSome(next)
		c.verify(next)
		old = next
	}
}

// TestQuicklyRebuiltServerIsFound has no join list, and starts before gossip has noticed its predecessor's failure.
func TestQuicklyRebuiltServerIsFound(t *testing.T) {
	t.Parallel()
	c := agenttest.StartCluster(t, agenttest.Spec{Servers: 3, Options: agenttest.Options{Args: steadyLeader}})
	agenttest.AwaitVoters(c.Servers...)
	lost := c.Others(c.Leader())[0]
	lost.Kill()
	rebuilt := agenttest.Start(t, agenttest.Options{Name: lost.Name, Addr: lost.Addr, Ports: lost.Ports, Args: []string{"-server"}})
	for _, s := range c.Others(lost) {
		rebuilt.AwaitMember(s.Name, agenttest.Alive)
	}
	rebuilt.AwaitLeader()
	agenttest.AwaitVoters(append(c.Others(lost), rebuilt)...)
}
