package secure

import (
	"fmt"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

// A restore can leave a failed node that only the catalog lists. The client agent's own token cannot deregister it.
func TestForceLeaveThroughClient(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1, 1)
	client := c.clients[0]
	_, err := client.Manager().Catalog().Register(&api.CatalogRegistration{Node: "lost", Address: "192.0.2.1",
		Check: &api.AgentCheck{CheckID: "serfHealth", Name: "Serf Health Status", Status: api.HealthCritical}}, nil)
	agenttest.Check(t, err)
	listed := func() bool { return strings.Contains(c.consul("catalog", "nodes"), "lost") }

	const operator = "5f0c1b7e-3a52-4d19-9c64-8e2f7a41b0d3"
	c.consul("acl", "policy", "create", "-name=operator", "-rules", "operator = \"write\"\nnode_prefix \"\" { policy = \"read\" }")
	c.consul("acl", "token", "create", "-policy-name=operator", "-secret="+operator)
	_, err = client.consul("force-leave", "-token="+operator, "-prune", "lost")
	if err == nil || !strings.Contains(err.Error(), "node:write") || !listed() {
		t.Errorf("without node:write: %v; still listed: %t", err, listed())
	}

	_, err = client.consul("force-leave", "-prune", "lost")
	if err != nil || listed() {
		t.Errorf("with the management token: %v; still listed: %t", err, listed())
	}
}

// The leader's gossip ignores the leave of a server that failed before the leader's start. The client agent's own token cannot remove a peer.
func TestForceLeaveOfAForgottenServer(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, 1)
	c.awaitClean()
	lost := c.follower()
	lost.Kill()
	c.clients[0].awaitStatus("server-failed", lost.Name)
	for _, s := range running(c.servers) {
		s.Kill()
		s.Restart()
	}
	agenttest.Retry(t, "force-leave removes the peer", func() error {
		if _, err := c.clients[0].consul("force-leave", lost.Name); err != nil {
			return err
		}
		peers, err := c.clients[0].Manager().Status().Peers()
		if err == nil && len(peers) != 2 {
			err = fmt.Errorf("the peers are %v", peers)
		}
		return err
	})
}

// Client agents must stop dialling a removed server, although the leader's gossip does not list it.
func TestRemovalOfAForgottenServer(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, 1)
	c.awaitClean()
	lost := c.follower()
	awaitListed := func(m *machine, status string) {
		agenttest.Retry(t, m.Name+" lists the server as "+status, func() error {
			_, err := m.consul("members", "-status="+status)
			return err
		})
	}
	lost.Kill()
	for _, m := range running(c.all()) {
		awaitListed(m, "failed")
	}
	for _, s := range running(c.servers) {
		s.Restart()
	}
	c.leader()
	c.consul("credentials", "remove", "-keep-join-token", "-detach", lost.Name)
	awaitListed(c.clients[0], "left")
}
