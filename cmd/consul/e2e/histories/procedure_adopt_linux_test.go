package histories

import (
	"fmt"
	"strings"

	"github.com/hashicorp/consul/api"
)

var (
	adoptServer     = cite("adoption", "1. Adopt the servers", "agent_ca")
	revertServer    = cite("adoption", "1. Adopt the servers", "credentials.json")
	inviteClients   = cite("adoption", "2. Adopt the client agents", "join-token create")
	adoptClient     = cite("adoption", "2. Adopt the client agents", "join_token_file")
	copyDNSRules    = cite("adoption", "2. Adopt the client agents", "agent-dns")
	listEnrolled    = cite("adoption", "3. Retire the old credentials", "credentials list")
	dropOldSettings = cite("adoption", "3. Retire the old credentials", "sed")
	deleteOldToken  = cite("adoption", "3. Retire the old credentials", "token delete")
)

const (
	ownManagementToken = "5ec2e7ed-0000-4000-8000-000000000001"
	ownDNSToken        = "5ec2e7ed-0000-4000-8000-000000000002"
	ownAgentToken      = "5ec2e7ed-0000-4000-8000-000000000003"

	// bootstrapAgentToken lets the client agent start together with the servers.
	bootstrapAgentToken = `acl { bootstrap {
  tokens { description = "c1", secret_id = "` + ownAgentToken + `", policies = ["c1"] }
  policies { name = "c1", rules = "node \"c1\" { policy = \"write\" } service_prefix \"\" { policy = \"read\" }" }
} }`
)

// secureByHand gives the machines the configuration of own-certificates.md.
func (o *operator) secureByHand() {
	admin := &machine{name: "admin"}
	o.expect(o.shell(admin, "consul tls ca create && consul tls cert create -server"), 0)
	gossipKey := strings.TrimSpace(o.shell(admin, "consul keygen").output)
	o.token = ownManagementToken
	o.args = append(o.args, "-hcl", `addresses { http = "127.0.0.1" }`)
	o.provision = func(m *machine) {
		file := passage{guide: "own-certificates", heading: "2. Configuration", phrase: "AGENT-TOKEN"}
		o.copyFile("consul-agent-ca.pem", m.dir+"/consul-agent-ca.pem")
		if !m.name.IsClient() {
			file.phrase = "MANAGEMENT-TOKEN"
			o.copyFile("dc1-server-consul-0.pem", m.dir+"/agent.pem")
			o.copyFile("dc1-server-consul-0-key.pem", m.dir+"/agent-key.pem")
			o.writeFile(m.dir+"/tokens.hcl", bootstrapAgentToken)
		}
		o.writeFile(m.dir+"/consul.hcl", strings.NewReplacer(
			"retry_join", "# retry_join", "/etc/consul.d", m.dir, "/opt/consul", m.dataDir(), "/var/log/consul", o.t.TempDir(),
			"GOSSIP-KEY", gossipKey, "MANAGEMENT-TOKEN", o.token, "DNS-TOKEN", ownDNSToken, "AGENT-TOKEN", ownAgentToken,
		).Replace(file.text(o.t)))
	}
}

func (o *operator) adopt() {
	all, client := o.shuffledServers(), o.machines["c1"]
	var adopted []*machine
	var steps []func()
	for i, m := range all {
		o.copyFile("consul-agent-ca-key.pem", m.dir+"/consul-agent-ca-key.pem")
		steps = append(steps, func() {
			o.tooEarly(m, inviteClients)
			o.do(m, adoptServer)
			adopted = all[:i+1]
		})
	}
	o.withWayBack(func() { o.roll(adopted, revertServer) }, steps...)

	o.do(all[0], inviteClients)
	o.copyFile("client.token", client.dir+"/client.token")
	o.do(client, adoptClient)
	o.writeFile(o.dir+"/dns.hcl", `node_prefix "" { policy = "read" } service_prefix "" { policy = "read" }`)
	o.do(all[0], copyDNSRules)
	o.await(func() error {
		listed := o.try(all[0], listEnrolled)
		if listed.status != 0 || strings.Contains(listed.output, "not enrolled") {
			return fmt.Errorf("not all nodes are enrolled: %s", listed.output)
		}
		return nil
	})
	o.settleIfCareful()

	o.onEach(append(all, client), dropOldSettings)
	o.roll(o.servers(), restartServer)
	tokens, err := get[[]api.ACLToken](o.servers()[2].process, "acl/tokens")
	o.must(serves, err)
	for _, t := range tokens {
		if t.SecretID == ownDNSToken || t.SecretID == ownAgentToken {
			o.do(all[0], deleteOldToken, "OLD", t.AccessorID)
		}
	}
	o.do(all[0], rotateKeys)
}
