package secrets

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/actor-consul/consul/actors/lib/pki/enroll"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
)

// The replicated state holds the cluster's keys and ACL tokens, but only hashes of the other secrets.
const (
	inState  = `^state |^manager GET \S+ /v1/snapshot($|\?)`
	inTokens = inState + `|^manager GET \S+ /(v1/acl/token|ui/dc1/acls/tokens)`
)

// TestSecureClusterShowsNoSecret searches for the secrets that a secure cluster generates, before and after a rotation.
func TestSecureClusterShowsNoSecret(t *testing.T) {
	tier.Long(t)
	c := newCluster(t)
	c.markers = newMarkers()
	c.server = agenttest.StartServer(t, secureOptions("server", "-secure"))
	c.root = strings.TrimSpace(c.file(filepath.Join(c.server.DataDir, "secure/management.token")))
	c.generated("management token", c.root, inTokens)
	c.awaitText(c.server, "/v1/operator/credentials", `"Current":true`)
	c.write(http.MethodPut, "/v1/agent/service/register", object{"Name": "web"})
	callers := map[string]string{
		"manager": c.root,
		"auditor": c.write(http.MethodPut, "/v1/acl/token", object{"Policies": []object{{"Name": "builtin/global-read-only"}}})["SecretID"].(string),
	}
	finishDebug := c.startDebug(c.root, "/v1/join-tokens")

	tokenID := c.joinClient()
	c.recordCredentials("first")
	c.write(http.MethodPut, "/v1/operator/credentials/rotate", object{"CA": true, "GossipKey": true})
	c.awaitText(c.client, "/v1/operator/credentials", `"Keys":{"CA":false,"GossipKey":false},"Queued":{"CA":false`)
	c.recordCredentials("rotated")
	for caller, token := range callers {
		c.readAPI(c.server, caller, token)
		c.readAPI(c.client, caller, token)
		c.readPages(caller, token)
	}
	c.readState(tokenID)

	_, _, text := c.send(http.MethodDelete, c.client.HTTPAddr+"/v1/join-token/"+c.values["join token"], c.root, nil)
	c.search("response to a token in place of its ID", text)
	c.command("join-token", "revoke", c.values["join token"])
	c.command("credentials", "remove", "-detach", "client")
	finishDebug()
	for _, a := range []*agenttest.Agent{c.server, c.client} {
		for source, text := range map[string]string{"log ": a.Output(), "audit ": c.file(filepath.Join(a.DataDir, "audit/audit.json"))} {
			c.search(source+a.Name, text)
			c.expect(source+a.Name, text, "/v1/join-token/")
		}
	}
	t.Logf("searched for %d secrets in %v", len(c.values), c.searched)
}

func secureOptions(name string, args ...string) agenttest.Options {
	return agenttest.Options{Name: name, Args: append(args, "-hcl", `telemetry { prometheus_retention_time = "1m" }`,
		"-serf-wan-port=-1", "-https-port=-1", "-log-level=trace", "-node-meta=control:"+control, "-hcl=enable_debug=true")}
}

// generated adds a secret that only the sources matching a pattern may show.
func (c *cluster) generated(name, value, sources string) {
	if len(value) < 16 {
		c.t.Fatalf("the %s is %q", name, value)
	}
	if c.values[name] = value; sources != "" {
		c.readable(name, sources)
	}
}

// command runs a command that must succeed, and searches its output for the secrets known so far.
func (c *cluster) command(args ...string) (stdout, stderr string) {
	stdout, stderr, status := c.server.Consul(append(args, "-token", c.root)...)
	if status != 0 {
		c.t.Fatalf("consul %s: %s%s", args, stdout, stderr)
	}
	c.search("command "+args[1], stdout+stderr)
	return stdout, stderr
}

// joinClient starts the client agent, and returns its join token's ID.
func (c *cluster) joinClient() string {
	text, hints := c.command("join-token", "create")
	token, err := enroll.ParseToken(text)
	c.must(err)
	c.generated("join token", strings.TrimSpace(text), "")
	c.generated("join secret", token.Secret, "")
	c.search("command create", hints)
	file := filepath.Join(c.dir, "join.token")
	c.must(os.WriteFile(file, []byte(text), 0o600))
	c.client = agenttest.Start(c.t, secureOptions("client", "-join-token-file", file))
	for _, a := range []*agenttest.Agent{c.server, c.client} {
		c.awaitText(a, "/v1/catalog/service/web", control)
		c.awaitText(a, "/v1/agent/metrics", "runtime")
	}
	return token.ID
}

// recordCredentials adds the secrets in the agents' data directories.
func (c *cluster) recordCredentials(edition string) {
	for _, a := range []*agenttest.Agent{c.server, c.client} {
		saved, err := enroll.Load(a.DataDir)
		c.must(err)
		prefix := fmt.Sprintf("%s's %s ", a.Name, edition)
		c.generated(prefix+"node secret", saved.Secret, "")
		c.generated(prefix+"node key", strings.Split(saved.Key, "\n")[1], "")
		c.generated(prefix+"agent token", saved.AgentToken, inTokens)
		c.generated(prefix+"DNS token", saved.DNSToken, inTokens)
		if saved.Server {
			raw, err := base64.StdEncoding.DecodeString(saved.GossipKeys[0])
			c.must(err)
			c.generated(edition+" gossip key", string(raw), inState)
			c.generated(edition+" CA key", strings.Split(saved.CAKey, "\n")[1], inState)
		}
	}
}

// readState searches a snapshot and the Raft directory.
func (c *cluster) readState(tokenID string) {
	_, _, snapshot := c.send(http.MethodGet, c.server.HTTPAddr+"/v1/snapshot", c.root, nil)
	c.search("state snapshot", snapshot)
	raft := c.searchFiles("state", filepath.Join(c.server.DataDir, "raft"))
	for _, want := range []string{tokenID, c.values["rotated gossip key"], c.values["rotated CA key"]} {
		c.expect("the snapshot", snapshot, want)
		c.expect("the Raft directory", raft, want)
	}
}
