package upgrade

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

// run runs a command of the agent's own binary, which must succeed.
func run(t testing.TB, a *agenttest.Agent, args ...string) (stdout string) {
	t.Helper()
	stdout, stderr, status := a.Consul(args...)
	if status != 0 {
		t.Fatalf("consul %v exited with %d:\n%s%s", args, status, stdout, stderr)
	}
	return stdout
}

// awaitSynced waits until a new agent has synced its node, which needs its certificate, the gossip key and its ACL token.
func awaitSynced(a *agenttest.Agent) {
	a.Await("sync its node", func() bool {
		found, _, _ := a.Manager().Catalog().Node(a.Name, nil)
		return found != nil && found.Node.TaggedAddresses["lan"] != ""
	})
}

// lead transfers the leadership until one of the servers has it.
func lead(t testing.TB, server *agenttest.Agent, all ...*agenttest.Agent) {
	t.Helper()
	agenttest.Retry(t, server.Name+" becomes the leader", func() error {
		leader := agenttest.AwaitLeader(all...)
		if leader == server {
			return nil
		}
		id, err := os.ReadFile(filepath.Join(server.DataDir, "node-id"))
		agenttest.Check(t, err)
		_, err = leader.Manager().Operator().RaftLeaderTransfer(strings.TrimSpace(string(id)), nil)
		return errors.Join(err, errors.New(leader.Name+" leads"))
	})
}

// credentials holds the fields of secure/credentials.json that the tests use.
type credentials struct {
	AgentToken        string
	Roots, GossipKeys []string
}

func readCredentials(t testing.TB, a *agenttest.Agent) (saved credentials) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(a.DataDir, "secure", "credentials.json"))
	agenttest.Check(t, errors.Join(err, json.Unmarshal(text, &saved)))
	return saved
}

// replace returns an error unless c has neither the earlier CA nor the earlier gossip key.
func (c credentials) replace(earlier credentials) error {
	if slices.Contains(c.Roots, earlier.Roots[0]) || slices.Contains(c.GossipKeys, earlier.GossipKeys[0]) {
		return errors.New("the agent still has the earlier CA or gossip key")
	}
	return nil
}
