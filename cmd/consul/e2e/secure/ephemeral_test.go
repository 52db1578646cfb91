package secure

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/messages/credentialrpc"
)

// fastGossip detects a failure in about two seconds.
const fastGossip = `gossip_lan { probe_interval = "500ms", probe_timeout = "250ms", suspicion_mult = 3 }`

// startWithClient starts one server, and the client agent c1 with a service and a join token that has these flags.
func startWithClient(t *testing.T, tokenFlags ...string) (*cluster, *machine) {
	t.Helper()
	c := startCluster(t, 1, 0, "-hcl", fastGossip)
	m := c.join("c1", c.joinToken(tokenFlags...), c.service("web")...)
	m.awaitService("web")
	return c, m
}

func (c *cluster) awaitLapse(m *machine) {
	c.Helper()
	c.servers[0].Await("forget "+m.Name, func() bool {
		return !slices.ContainsFunc(c.credentialStatus().Nodes, func(n credentialrpc.NodeStatus) bool { return n.Node == m.Name })
	})
}

func TestEphemeralNodeReturns(t *testing.T) {
	t.Parallel()
	c, m := startWithClient(t, "-ephemeral", "-failed-ttl=2s")
	expectWorking := func() {
		t.Helper()
		m.awaitWorking()
		m.awaitService("web")
		c.awaitClean()
	}
	m.Restart() // before its enrollment ends
	expectWorking()

	m.Interrupt()
	m.Wait()
	c.awaitLapse(m)
	m.Relaunch()
	expectWorking()

	c.network.Partition([]int{0}, []int{1})
	c.awaitLapse(m)
	c.network.Heal()
	expectWorking()
}

// A lapsed node can return to gossip, and so to the catalog, and die before it enrolls. Without a leader, gossip then forgets it.
func TestEphemeralNodeReplacesForgottenEntry(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1, 0)
	_, err := c.servers[0].Manager().Catalog().Register(&api.CatalogRegistration{
		Node: "c1", ID: "5f0c1b7e-3a52-4d19-9c64-8e2f7a41b0d3", Address: "192.0.2.1",
		Check: &api.AgentCheck{CheckID: "serfHealth", Name: "Serf Health Status", Status: api.HealthCritical},
	}, nil)
	agenttest.Check(t, err)
	m := c.join("c1", c.joinToken("-ephemeral"), c.service("web")...)
	m.awaitWorking()
	m.awaitService("web")
	c.awaitClean()
}

// clone starts a copy of a running agent's disk on a new machine.
func (m *machine) clone(name string) *machine {
	m.c.Helper()
	twin, dataDir := m.c.newMachine(), m.c.TempDir()
	agenttest.Check(m.c, os.CopyFS(dataDir, os.DirFS(m.DataDir)))
	twin.args = slices.Concat([]string{"-node", name, "-data-dir", dataDir}, m.args[4:])
	twin.startWithArgs(name, dataDir)
	return twin
}

func TestCloneOfEphemeralNode(t *testing.T) {
	t.Parallel()
	c, original := startWithClient(t, "-ephemeral")
	twin := original.clone("c2")
	twin.awaitWorking()
	twin.awaitService("web")
	agenttest.Check(t, original.checkService("web"))
	if twin.credentials().Secret == original.credentials().Secret {
		t.Error("the clone has the original's node secret")
	}
	c.awaitClean()
}

func TestCloneOfPermanentNode(t *testing.T) {
	t.Parallel()
	c, original := startWithClient(t)
	twin := original.clone(original.Name)
	twin.awaitStatus("data directory is a copy")
	c.servers[0].awaitStatus(original.Name, twin.Addr, "empty data directory")
	agenttest.Check(t, original.checkService("web"))
}

// awaitStatus waits until `consul status` on the machine reports a problem, and its output contains all parts.
func (m *machine) awaitStatus(parts ...string) {
	m.c.Helper()
	agenttest.Retry(m.c, fmt.Sprintf("the status on %s lacks one of %q", m.Addr, parts), func() error {
		stdout, err := m.consul("status")
		text := strings.Join(strings.Fields(stdout), " ")
		if err == nil || slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(text, part) }) {
			return fmt.Errorf("it printed:\n%s", stdout)
		}
		return nil
	})
}
