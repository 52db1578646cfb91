package e2e

import (
	"fmt"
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
