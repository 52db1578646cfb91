package secure

import (
	"fmt"
	"os"
	"slices"
	"testing"

	"github.com/hashicorp/consul/api"
)

func TestRemoveLiveClient(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1, 1)
	c.removeAndReplace(c.clients[0])
	c.servers[0].AwaitOutput("EventMemberLeave: c1") // neither failed nor forced
	c.awaitAuditRecord(`"DELETE"`, "/v1/operator/credentials/node/c1", `"200"`)
}

func TestRemoveDeadClient(t *testing.T) {
	nightly(t)
	t.Parallel()
	c := startCluster(t, 1, 2)
	c.clients[0].Kill()
	c.removeAndReplace(c.clients[0])
}

func TestRemoveServers(t *testing.T) {
	nightly(t)
	t.Parallel()
	c := startCluster(t, 3, 1)
	old := c.currentKeys()
	c.removeAndReplace(c.follower())
	leader := c.leader()
	_, err := leader.consul("credentials", "remove", leader.Name)
	expectText(t, "the error for a leader's own removal", fmt.Sprint(err), "cannot remove itself")
	if now := c.leader(); now != leader {
		t.Errorf("the rejected removal of %s made %s the leader", leader.Name, now.Name)
	}
	c.removeAndReplace(leader)
	dead := c.follower()
	dead.Kill()
	_, err = c.clients[0].consul("credentials", "remove", running(c.servers)[0].Name)
	expectText(t, "the error for a removal that would cost the quorum", fmt.Sprint(err), "Request rejected: without server")
	c.removeAndReplace(dead)
	c.expectRetired(old)
}

// removeAndReplace removes a node, checks that its credentials are useless, and gives its name to a new machine.
func (c *cluster) removeAndReplace(m *machine) {
	saved, cert, server := m.credentials(), m.certificate(), slices.Contains(c.servers, m)
	c.servers, c.clients = without(c.servers, m), without(c.clients, m)
	if !c.servers[0].accepts(cert) {
		c.Fatalf("the certificate of %s is rejected before its removal", m.Name)
	}
	c.consul("credentials", "remove", m.Name)
	m.Wait()
	for _, s := range c.servers {
		now := s.credentials()
		if s.accepts(cert) || slices.Contains(now.GossipKeys, saved.GossipKeys[0]) || now.CAKey == saved.CAKey {
			c.Errorf("%s still accepts the certificate or a key of %s", s.Name, m.Name)
		}
		for _, token := range []string{saved.AgentToken, saved.DNSToken} {
			_, _, err := s.Client().ACL().TokenReadSelf(&api.QueryOptions{Token: token})
			expectText(c.T, "the response to a removed node's token", fmt.Sprint(err), "ACL not found")
		}
		s.Await("deregister "+m.Name, func() bool {
			node, _, err := s.Manager().Catalog().Node(m.Name, nil)
			return err == nil && (node == nil || node.Node.Node != m.Name) // "c1" can also be the start of a node ID
		})
	}
	m.Relaunch()
	m.Wait()
	expectText(c.T, "the output of the removed agent", m.Output(), "removed")

	group, role := &c.clients, []string{}
	if server {
		group, role = &c.servers, []string{"-server"}
	}
	if token, err := os.ReadFile(m.tokenFile); err == nil { // the first server has none
		c.join(m.Name, string(token), append(role, "-retry-join", c.servers[0].Addr)...).expectExit("was revoked")
	}
	*group = append(*group, c.join(m.Name, c.joinToken(role...), role...))
	c.awaitWorking()
	c.awaitClean()
}
