package secure

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/pki/enroll"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

// TestAdoption takes the hardening guide's steps for a cluster that was secured by hand. No request may fail.
func TestAdoption(t *testing.T) {
	nightly(t)
	t.Parallel()
	c := &handSecured{cluster: newCluster(t), config: map[*machine]string{}}
	c.start()
	c.load = startLoad(c.cluster, c.servers[0].shell("cat consul-agent-ca.pem"))

	const tlsBlock, autoEncrypt = `(?ms)^tls \{.*?^\}`, `auto_encrypt .*`
	for _, m := range c.servers {
		c.reconfigure(m, "secure = true\n"+`agent_ca { cert_file = "consul-agent-ca.pem", key_file = "consul-agent-ca-key.pem" }`, tlsBlock)
	}
	old, token := c.currentKeys(), c.joinToken()
	for _, m := range c.clients {
		m.setJoinToken(token)
		c.reconfigure(m, fmt.Sprintf("join_token_file = %q", m.tokenFile), tlsBlock, autoEncrypt)
	}
	c.consul("acl", "policy", "update", "-name=agent-dns", "-rules="+enroll.DNSPolicy.Rules)
	for _, m := range slices.Concat(c.servers, c.clients) {
		m.Await("get its DNS token", func() bool { return m.credentials().DNSToken != "" })
	}
	for _, m := range c.servers {
		m.shell("rm ./*.pem")
		c.reconfigure(m, "", `agent_ca .*`, autoEncrypt, `(?m)^encrypt .*`, `tokens \{ dns .*`)
	}
	for _, secret := range c.tokens {
		token, _, err := c.servers[0].Client().ACL().TokenReadSelf(&api.QueryOptions{Token: secret})
		agenttest.Check(t, err)
		c.consul("acl", "token", "delete", "-accessor-id", token.AccessorID)
	}
	c.consul("credentials", "rotate-ca")
	c.consul("credentials", "rotate-gossip-key")
	c.awaitWorking()
	c.awaitClean()
	c.load.stop()
	c.expectRetired(old)
}

// handSecured is a cluster with the configuration of docs/guides/own-certificates.md.
type handSecured struct {
	*cluster
	config map[*machine]string
	tokens []string // the agent and DNS tokens in the configuration
	load   *load
}

func (c *handSecured) start() {
	const dnsToken = "5ec2e7ed-0000-4000-8000-000000000002"
	c.useToken("5ec2e7ed-0000-4000-8000-000000000001")
	c.tokens, c.servers = []string{dnsToken}, []*machine{c.newMachine(), c.newMachine(), c.newMachine()}
	admin := c.newMachine()
	gossipKey := strings.TrimSpace(admin.shell("consul tls ca create >&2", "consul keygen"))
	launch := func(m *machine, name, file, agentToken string, args ...string) {
		c.config[m] = strings.NewReplacer(
			"10.1.10.38", c.servers[0].host.IP, "10.1.10.39", c.servers[1].host.IP, "10.1.10.40", c.servers[2].host.IP,
			"/etc/consul.d", m.dir, "/var/log/consul", m.dir,
			"GOSSIP-KEY", gossipKey, "MANAGEMENT-TOKEN", c.token, "DNS-TOKEN", dnsToken, "AGENT-TOKEN", agentToken,
		).Replace(firstCodeBlock(document(c.T, "docs/guides/own-certificates.md", "Save this as `"+file+"`")))
		m.write("consul.hcl", c.config[m])
		m.launch(name, append(args, "-config-file", "consul.hcl")...).AwaitOutput("Consul agent running!")
	}
	for i, m := range c.servers {
		m.shell("cp "+admin.dir+"/*.pem .", "consul tls cert create -server -additional-ipaddress="+m.host.IP,
			"mv dc1-server-consul-0.pem agent.pem", "mv dc1-server-consul-0-key.pem agent-key.pem")
		launch(m, fmt.Sprint("s", i+1), "server.hcl", "")
	}
	c.awaitWorking()
	// The second client agent stays in the catalog when it restarts, so it must prove that it owns its name.
	for i, name := range []string{"c1", "c2"} {
		identity := []*api.ACLNodeIdentity{{NodeName: name, Datacenter: "dc1"}}
		token, _, err := c.servers[0].Manager().ACL().TokenCreate(&api.ACLToken{NodeIdentities: identity}, nil)
		agenttest.Check(c, err)
		m := c.newMachine()
		m.shell("cp " + admin.dir + "/consul-agent-ca.pem .")
		launch(m, name, "client.hcl", token.SecretID, "-hcl", fmt.Sprint("leave_on_terminate = ", i == 0))
		c.clients, c.tokens = append(c.clients, m), append(c.tokens, token.SecretID)
	}
	c.awaitWorking()
}

// reconfigure adds lines to an agent's configuration, removes the matches of patterns, and restarts the agent.
func (c *handSecured) reconfigure(m *machine, add string, remove ...string) {
	for _, pattern := range remove {
		match := regexp.MustCompile(pattern).FindString(c.config[m])
		if match == "" {
			c.Fatalf("the configuration of %s does not match %s", m.Name, pattern)
		}
		c.config[m] = strings.Replace(c.config[m], match, "", 1)
	}
	c.config[m] += add + "\n"
	m.write("consul.hcl", c.config[m])
	c.load.avoiding(m, func() {
		m.Terminate()
		m.Wait()
		m.Restart()
		m.awaitWorking()
	})
	c.leader().AwaitHealthy(len(c.servers))
}
