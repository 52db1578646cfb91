package secrets

import (
	"encoding/base64"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/actor-consul/consul/actors/lib/pki/enroll"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
)

// inKeyring matches the sources of the gossip key, which every agent stores.
const inKeyring = inState + `|^(credentials|client) |^manager GET \S+ /(v1/operator/keyring|ui/dc1/\S*keyring)`

// initialSecrets runs `credentials init`, and returns a cluster without agents that searches for the secrets in server.token.
func initialSecrets(t *testing.T) (*cluster, *enroll.Token) {
	c := newCluster(t)
	c.markers = newMarkers()
	output, err := exec.Command("consul", "credentials", "init", "-ephemeral", c.dir).CombinedOutput()
	c.must(err)
	server, err := enroll.ReadToken(c.tokenFile("server"))
	c.must(err)
	client, err := enroll.ReadToken(c.tokenFile("client"))
	c.must(err)
	gossipKey, err := base64.StdEncoding.DecodeString(server.Initial.GossipKey)
	c.must(err)
	c.root = server.Initial.ManagementToken
	c.generated("management token", c.root, inTokens)
	c.generated("first CA key", strings.Split(server.Initial.CAKey, "\n")[1], inState+`|^credentials `)
	c.generated("first gossip key", string(gossipKey), inKeyring)
	c.generated("encoded gossip key", server.Initial.GossipKey, inKeyring)
	c.generated("servers' join secret", server.Secret, "")
	c.search("file client.token", c.file(c.tokenFile("client")))
	c.generated("clients' join secret", client.Secret, "")
	c.search("file ca.pem", c.file(filepath.Join(c.dir, "ca.pem")))
	c.search("command init", string(output))
	for _, name := range []string{"management token", "first CA key", "encoded gossip key", "servers' join secret"} {
		c.expect("server.token", c.file(c.tokenFile("server")), c.values[name]) // so the search also finds a part of the token
	}
	return c, server
}

func (c *cluster) tokenFile(role string) string { return filepath.Join(c.dir, role+".token") }

// TestInitialSecretsAreNotShown searches a cluster that two servers have created from server.token.
func TestInitialSecretsAreNotShown(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c, token := initialSecrets(t)
	forServers := []string{"-server", "-bootstrap-expect=2", "-join-token-file", c.tokenFile("server")}
	c.server = agenttest.Start(t, secureOptions("server", forServers...))
	c.expect("the credentials of a waiting server", c.file(filepath.Join(c.server.DataDir, enroll.CredentialsFile)), token.Secret)
	// The seeds are tried on the agent's own server port, so the agents share that.
	options := func(name, address string, args ...string) agenttest.Options {
		o := secureOptions(name, append(args, "-retry-join", c.server.LANAddr)...)
		o.Addr, o.Ports.Server = address, c.server.Ports.Server
		return o
	}
	second := agenttest.Start(t, options("second", "127.0.0.2", forServers...))
	c.client = agenttest.Start(t, options("client", "127.0.0.3", "-join-token-file", c.tokenFile("client")))
	c.write(http.MethodPut, "/v1/agent/service/register", object{"Name": "web"})
	finishDebug := c.startDebug(c.root, "/v1/join-tokens")
	for _, a := range []*agenttest.Agent{c.server, second} {
		a.Await("save its enrollment", func() bool {
			saved, err := enroll.Load(a.DataDir)
			return err == nil && saved.AgentToken != ""
		})
		c.searchFiles("credentials", filepath.Join(a.DataDir, "secure"))
	}
	for _, a := range []*agenttest.Agent{c.server, c.client} {
		c.awaitText(a, "/v1/catalog/service/web", control)
		c.awaitText(a, "/v1/agent/metrics", "runtime")
		c.readAPI(a, "manager", c.root)
	}
	c.readPages("manager", c.root)
	c.searchFiles("state", filepath.Join(c.server.DataDir, "raft"))
	c.searchFiles("client", c.client.DataDir)

	whole := strings.TrimSpace(c.file(c.tokenFile("server")))
	_, _, text := c.send(http.MethodGet, c.server.HTTPAddr+"/v1/join-tokens", whole, nil)
	c.search("response to server.token in place of management.token", text)
	_, _, text = c.send(http.MethodDelete, c.server.HTTPAddr+"/v1/join-token/"+whole, c.root, nil)
	c.search("response to server.token in place of its ID", text)
	c.command("join-token", "revoke", "@"+c.tokenFile("server"))
	rejected := agenttest.Launch(t, options("rejected", "127.0.0.4", forServers...))
	rejected.AwaitOutput("was revoked")
	c.search("log rejected", rejected.Output())
	finishDebug()
	for _, a := range []*agenttest.Agent{c.server, second, c.client} {
		c.search("log "+a.Name, a.Output())
		c.searchFiles("audit", filepath.Join(a.DataDir, "audit"))
	}
	c.expect("the audit log", c.file(filepath.Join(c.server.DataDir, "audit/audit.json")), "/v1/join-token/"+token.ID)
}

func TestRevokeSendsOnlyTheID(t *testing.T) {
	t.Parallel()
	c, token := initialSecrets(t)
	output, err := exec.Command("consul", "join-token", "revoke", "-http-addr", c.backend, "@"+c.tokenFile("server")).CombinedOutput()
	c.must(err)
	c.search("command revoke", string(output))
	var requests string
	for request := range c.received.Range {
		requests += request.(string)
	}
	c.search("request", requests)
	c.expect("the request", requests, "/v1/join-token/"+token.ID)
}

func TestDamagedServerTokenIsNotShown(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c, token := initialSecrets(t)
	whole := token.Encode()
	prefix, encoded, _ := strings.Cut(whole, ".")
	data, err := base64.RawURLEncoding.DecodeString(encoded)
	c.must(err)
	with := func(old, changed string) string {
		return prefix + "." + base64.RawURLEncoding.EncodeToString([]byte(strings.Replace(string(data), old, changed, 1)))
	}
	for name, text := range map[string]string{
		"truncated":        whole[:len(whole)-40],
		"without prefix":   whole[5:],
		"wrong character":  whole[:len(whole)-40] + "!" + whole[len(whole)-39:],
		"twice":            whole + whole,
		"CA key":           with("PRIVATE KEY", "PRIVATE"),
		"CA certificate":   with("CERTIFICATE", "PRIVATE KEY"),
		"join tokens":      with(`"JoinTokens":[`, `"JoinTokens":[null,`),
		"gossip key":       with(token.Initial.GossipKey, token.Initial.GossipKey+"!"),
		"management token": with(token.Initial.ManagementToken, token.Initial.ManagementToken+"!"),
	} {
		file := filepath.Join(t.TempDir(), "server.token")
		c.must(os.WriteFile(file, []byte(text), 0o600))
		a := agenttest.Launch(t, secureOptions("server", agenttest.Bootstrap("-join-token-file", file)...))
		a.AwaitOutput("the join token is incomplete or damaged|not a join token")
		c.search("log "+name, a.Output())
		output, _ := exec.Command("consul", "join-token", "revoke", "-http-addr", c.backend, "@"+file).CombinedOutput()
		c.search("command revoke, "+name, string(output))
		c.expect("command revoke, "+name, string(output), "neither a join token's ID nor a complete token")
	}
	for want, args := range map[string][]string{
		"must be a path": {"-server", "-join-token-file", whole},
		"is for":         {"-server", "-datacenter=other", "-join-token-file", c.tokenFile("server")},
	} {
		a := agenttest.Launch(t, secureOptions("server", args...))
		a.AwaitOutput(want)
		c.search("log "+want, a.Output())
	}
}
