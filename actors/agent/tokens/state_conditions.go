package tokens

import (
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/request/aclresolver"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/statusrpc"
)

// Needs describes what the agent uses its tokens for.
type Needs struct {
	Node      string
	Server    bool // a server needs no agent token
	Secondary bool // only servers of secondary datacenters use the replication token
	DNS       bool // the DNS port is enabled
	ACLs      bool // acl.enabled is set or inherited
	Managed   bool // the leader provides the agent and DNS tokens
	OwnDNS    bool // with Managed: the leader provides no DNS token
}

// inspections maps each secret to the latest result for it. The empty secret is the anonymous token.
type inspections map[string]aclresolver.Inspection

// secrets returns the token in effect for each use that matters on this agent.
func (n Needs) secrets(t *messages.AgentTokens) map[messages.TokenUse]string {
	all := map[messages.TokenUse]string{}
	if n.Server && !n.ACLs {
		return all
	}
	if !n.Server {
		all[messages.TokenForAgent] = t.Secret(messages.TokenForAgent, messages.TokenForRequests)
	}
	if n.DNS {
		all[messages.TokenForDNS] = t.Secret(messages.TokenForDNS, messages.TokenForRequests)
	}
	if t.Has(messages.TokenForRequests) {
		all[messages.TokenForRequests] = t.Secret(messages.TokenForRequests)
	}
	if n.Server && n.Secondary && t.Has(messages.TokenForReplication) {
		all[messages.TokenForReplication] = t.Secret(messages.TokenForReplication)
	}
	return all
}

// conditions returns what is wrong with an agent's ACL settings, given that its servers have ACLs enabled.
func (n Needs) conditions(t *messages.AgentTokens, known inspections, now time.Time) (all []statusrpc.Condition) {
	switch {
	case n.ACLs:
	case n.Server:
		all = append(all, statusrpc.Condition{Cause: condition.ACLNotEnabled, Detail: "this server rejects all clients if the others deny by default"})
	default:
		all = append(all, statusrpc.Condition{Cause: condition.ACLNotEnabled, Detail: "its /v1/agent endpoints do not check tokens"})
	}
	for use, secret := range n.secrets(t) {
		i, ok := known[secret]
		key := "acl.tokens." + string(use)
		managed := n.Managed && (use == messages.TokenForAgent || use == messages.TokenForDNS && !n.OwnDNS)
		switch cause, reason := n.fault(use, i); {
		case !ok:
		case managed && (!t.Has(use) || !i.Exists()): // the credentials actor fetches one, or reports why it cannot
		case managed && cause != "":
			all = append(all, statusrpc.Condition{Cause: condition.ManagedTokenDenied, Subject: string(use) + " token", Detail: "it " + reason})
		case cause != "" && t.Has(use):
			all = append(all, statusrpc.Condition{Cause: cause, Detail: key + " " + reason})
		case cause != "":
			fallback := "acl.tokens.default"
			if secret == "" {
				fallback = "the anonymous token"
			}
			if cause == condition.AgentTokenDenied {
				cause = condition.AgentTokenMissing
			}
			all = append(all, statusrpc.Condition{Cause: cause, Detail: key + " is not set, and " + fallback + " " + reason})
		case t.Has(use) && condition.ExpiresSoon(i.Created, i.Expires, now):
			all = append(all, statusrpc.Condition{Cause: condition.TokenExpiring, Subject: key, Detail: "valid until " + condition.Date(i.Expires)})
		}
	}
	return all
}

// faultCauses omits the replication token, because the replication actor reports its own failures.
var faultCauses = map[messages.TokenUse]statusrpc.Cause{
	messages.TokenForAgent: condition.AgentTokenDenied, messages.TokenForDNS: condition.DNSToken, messages.TokenForRequests: condition.DefaultTokenInvalid,
}

// fault returns why a token is unfit for a use, or no cause. A DNS token may deliberately be limited to some names.
func (n Needs) fault(use messages.TokenUse, i aclresolver.Inspection) (cause statusrpc.Cause, reason string) {
	reads := func(r acl.Resource) bool { return i.Here.ReadsAny(r) && i.AtServers.ReadsAny(r) }
	switch {
	case !i.Exists():
		reason = "does not exist or has expired"
	case use == messages.TokenForAgent && !i.AtServers.Allows(acl.NodeWrite(n.Node)):
		reason = "lacks node:write on this node"
	case use == messages.TokenForDNS && !reads(acl.NodeResource):
		reason = "cannot read any node"
	case use == messages.TokenForDNS && !n.Server && i.OnlyNodeIdentity && !i.AtServers.Allows(acl.NodeRead(n.Node+"-other")):
		reason = "is an agent token, which can read only one node"
	case use == messages.TokenForDNS && !reads(acl.ServiceResource):
		reason = "cannot read any service"
	default:
		return "", ""
	}
	return faultCauses[use], reason
}
