package defaults

import "github.com/actor-consul/consul/messages"

// AllowsTag is ours. Consul ignores it. Earlier versions set it only with acl.trial, and read it in the same way.
const AllowsTag = "acl_trial"

// IntentionsTag holds a server's default intention policy, for client agents that inherit it.
const IntentionsTag = "ixn"

// Advertised returns the default policies that a server's tags reveal. Consul's only say whether ACLs are enabled.
func Advertised(m messages.Member) (policies Servers) {
	switch s, _ := m.Server(); {
	case !ChecksTokens(m):
		policies.ACL = Off
	case !s.Consul:
		policies.ACL = PolicyOf(DeniesByDefault(m))
	}
	if tag := m.Tags[IntentionsTag]; tag != "" {
		policies.Intentions = PolicyOf(tag != string(Allow))
	}
	return policies
}

// ChecksTokens reports whether a member is a server with access control.
func ChecksTokens(m messages.Member) bool { return m.Tags["role"] == "consul" && m.Tags["acls"] == "1" }

// DeniesByDefault reports whether a member is a server that protects its data from clients without a token. Servers
// get access control one after the other, and allow by default until the clients have tokens. Servers of HashiCorp's
// Consul do not tell their default policy.
func DeniesByDefault(m messages.Member) bool { return ChecksTokens(m) && m.Tags[AllowsTag] == "" }
