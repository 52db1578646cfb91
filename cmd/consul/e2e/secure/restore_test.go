package secure

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

func TestRestoreKeepsCredentials(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 2, 1)
	removed, revoked := c.clients[0], c.joinToken("-description=revoked")
	old, backup := removed.credentials(), c.backUp()

	var tokens []struct{ ID string }
	_, err := c.servers[0].Manager().Raw().Query("/v1/join-tokens", &tokens, nil)
	agenttest.Check(t, err)
	c.consul("join-token", "revoke", tokens[len(tokens)-1].ID)
	c.clients = []*machine{c.join("Later.Node", c.joinToken())}
	c.awaitWorking()
	later := c.clients[0].credentials()
	removed.Kill()
	c.consul("credentials", "remove", "-detach", removed.Name) // starts a rotation, which the restore interrupts

	c.restore(backup)
	c.expectTokens(true, c.token, later.AgentToken, later.DNSToken)
	c.expectTokens(false, old.AgentToken, old.DNSToken)
	c.join("stranger", revoked).AwaitOutput("was revoked")
	removed.Relaunch()
	removed.AwaitOutput("removed this node")
	for _, m := range c.all() {
		m.Await("retire the gossip key", func() bool { return !slices.Contains(m.credentials().GossipKeys, old.GossipKeys[0]) })
	}
	c.awaitWorking()
	c.awaitCatalog("Later.Node", "s1", "s2")
}

func TestRestoreOnNewMachines(t *testing.T) { restoreOnNewMachines(t, "s3") }

func TestRestoreOnNewMachinesWithOldNames(t *testing.T) {
	nightly(t)
	restoreOnNewMachines(t, "s1")
}

func restoreOnNewMachines(t *testing.T, name string) {
	t.Parallel()
	c := startCluster(t, 2, 1)
	client, oldManagement, oldServer := c.clients[0], c.token, c.servers[0].credentials()
	agenttest.Check(t, client.Manager().Agent().ServiceRegister(&api.AgentServiceRegistration{Name: "web", Port: 80}))
	backup := c.backUp()
	later := c.join("later", c.joinToken())
	later.awaitWorking()
	for _, s := range c.servers {
		s.Kill()
	}

	c.servers = nil
	server := c.found(name)
	server.awaitWorking()
	c.restore(backup)
	c.consul("snapshot", "activate")
	server.Await("deregister the old server", func() bool {
		if status, _ := server.consul("status", "-detailed"); strings.Contains(status, "Start the agent on s2") {
			t.Fatalf("the status advises starting a removed server:\n%s", status)
		}
		node, _, err := server.Manager().Catalog().Node("s2", nil)
		return err == nil && node == nil
	})
	c.expectTokens(true, c.token, oldManagement, client.credentials().AgentToken)
	c.expectTokens(false, oldServer.AgentToken, oldServer.DNSToken)
	client.Await("name the remedy in its status", func() bool {
		stdout, _ := client.consul("status")
		return strings.Contains(stdout, "rebuilt with new secrets, put a new join token")
	})
	client.setJoinToken(c.joinToken())
	client.Await("trust only the new CA", func() bool { return slices.Equal(client.credentials().Roots, server.credentials().Roots) })
	if slices.Equal(server.credentials().Roots, oldServer.Roots) {
		t.Error("the old CA has returned")
	}
	c.awaitWorking()
	later.setJoinToken(c.joinToken()) // the backup lacks this client, but c1's gossip has usually put it in the catalog
	later.Await("trust the new CA", func() bool { return slices.Equal(later.credentials().Roots, server.credentials().Roots) })
	c.awaitCatalog("c1", "later", name)
	agenttest.Retry(t, "resolve the client's service", func() error { return server.resolve("web.service.consul.") })

	c.servers = append(c.servers, c.join("s2", c.joinToken("-server"), "-server"))
	c.awaitWorking()
}

// backUp saves a snapshot, and then changes a key that restore checks.
func (c *cluster) backUp() (path string) {
	c.Helper()
	path = filepath.Join(c.TempDir(), "backup.snap")
	c.consul("kv", "put", "backup", "saved")
	c.consul("snapshot", "save", path)
	c.consul("kv", "put", "backup", "changed")
	shown := c.consul("snapshot", "inspect", "-kvdetails", path) + c.consul("snapshot", "restore", "-dry-run", path)
	if strings.Contains(shown, "PRIVATE KEY") || strings.Contains(shown, c.servers[0].credentials().GossipKeys[0]) {
		c.Errorf("the output contains a key:\n%s", shown)
	}
	return path
}

func (c *cluster) restore(path string) {
	c.Helper()
	c.consul("snapshot", "restore", path)
	if got := c.consul("kv", "get", "backup"); got != "saved\n" {
		c.Errorf("the restored value is %q", got)
	}
	if _, err := c.servers[0].consul("acl", "bootstrap"); !strings.Contains(fmt.Sprint(err), "no longer allowed") {
		c.Errorf("acl bootstrap: %v", err)
	}
}

// expectTokens checks, without waiting, whether ACL tokens are valid.
func (c *cluster) expectTokens(valid bool, secrets ...string) {
	c.Helper()
	for i, secret := range secrets {
		if _, _, err := c.servers[0].Client().ACL().TokenReadSelf(&api.QueryOptions{Token: secret}); (err == nil) != valid || secret == "" {
			c.Errorf("token %d (%q): %v; want valid: %t", i, secret, err, valid)
		}
	}
}

func (c *cluster) awaitCatalog(names ...string) {
	c.Helper()
	c.servers[0].Await(fmt.Sprint("have the nodes ", names), func() bool {
		nodes, _, _ := c.servers[0].Manager().Catalog().Nodes(nil)
		return slices.EqualFunc(nodes, names, func(n *api.Node, name string) bool { return n.Node == name })
	})
}

// TestAwaitRestore forms a secure cluster that waits for the snapshot of a lost one.
func TestAwaitRestore(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1, 1)
	client, backup := c.clients[0], c.backUp()
	agentToken := client.credentials().AgentToken
	c.servers[0].Kill()

	first := c.newMachine().launch("n1", "-server", "-bootstrap", "-secure", "-await-restore")
	c.servers = []*machine{first}
	first.AwaitOutput("Consul agent running!")
	c.useToken(first.read("secure/management.token"))
	var serverToken string
	agenttest.Retry(t, "create a join token", func() (err error) {
		serverToken, err = first.consul("join-token", "create", "-server")
		return err
	})
	c.servers = append(c.servers, c.join("n2", serverToken, "-server"))
	agenttest.AwaitVoters(agents(c.servers)...)
	client.setJoinToken(c.joinToken())
	if _, err := c.servers[1].consul("kv", "get", "-stale", "backup"); !strings.Contains(fmt.Sprint(err), "No cluster leader") {
		t.Errorf("a read before the restore: %v", err)
	}

	c.restore(backup)
	c.consul("snapshot", "activate")
	client.Await("trust only the new CA", func() bool { return slices.Equal(client.credentials().Roots, first.credentials().Roots) })
	c.awaitWorking()
	if client.credentials().AgentToken != agentToken {
		t.Error("the client agent has a new token")
	}
}
