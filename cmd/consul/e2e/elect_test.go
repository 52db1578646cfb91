package e2e

import (
	"testing"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

// TestTwoServersElect checks the log lines that the "Run the Agent" page shows for an election, with
// two servers.
func TestTwoServersElect(t *testing.T) {
	t.Parallel()
	c := agenttest.StartCluster(t, agenttest.Spec{Servers: 2})
	one, two, leader := c.Servers[0], c.Servers[1], c.Leader()
	for _, a := range c.Servers {
		a.AwaitOutput(`\[INFO\] consul: adding server for datacenter: dc1, addr: ` + one.ServerAddr + `$`)
		a.AwaitOutput(`\[INFO\] consul: adding server for datacenter: dc1, addr: ` + two.ServerAddr + `$`)
		a.AwaitOutput(`\[INFO\] consul: New leader elected: ` + leader.Name + `$`)
		leader.AwaitOutput(`\[INFO\] consul: member '` + a.Name + `' joined, marking health alive$`)
	}
	leader.AwaitOutput(`\[INFO\] raft: Election won\. Tally: 2$`)
	leader.AwaitOutput(`\[INFO\] raft: Node at ` + leader.ServerAddr + ` \[Leader\] entering Leader state$`)
	leader.AwaitOutput(`\[INFO\] consul: cluster leadership acquired$`)
}
