package defaults

import "slices"

// Policy is a default policy of the servers.
type Policy string

// The policies, from the weakest to the strictest. Off means that ACLs are disabled.
const (
	Unknown Policy = ""
	Off     Policy = "off"
	Allow   Policy = "allow"
	Deny    Policy = "deny"
)

var byStrictness = []Policy{Unknown, Off, Allow, Deny}

// PolicyOf returns Deny or Allow.
func PolicyOf(denies bool) Policy {
	if denies {
		return Deny
	}
	return Allow
}

// Valid reports whether p is one of the constants.
func (p Policy) Valid() bool { return slices.Contains(byStrictness, p) }

// Stricter returns the stricter of two policies. Any known policy wins over Unknown.
func Stricter(a, b Policy) Policy {
	if slices.Index(byStrictness, b) > slices.Index(byStrictness, a) {
		return b
	}
	return a
}

// Servers holds the default policies of one server, or of all servers of a datacenter.
type Servers struct{ ACL, Intentions Policy }

// Inherited lists the settings that a client agent's configuration leaves to the servers.
type Inherited struct {
	ACLs, ACLPolicy, Intentions bool
	// These are on while ACLs deny by default.
	GuardEnvoyOverrides, GuardSharedRouting bool
}

// NeedsServers reports whether any setting depends on the servers.
func (i Inherited) NeedsServers() bool { return i.ACLs || i.ACLPolicy || i.Intentions }

// Settings holds the defaults that an agent enforces.
type Settings struct {
	ACLs           bool // the agent checks tokens
	DenyRequests   bool // ACLs are enabled, and deny a request that no rule matches
	DenyIntentions bool // a connection that no intention matches is denied

	GuardEnvoyOverrides bool // Lua, Wasm and raw Envoy configuration need mesh:write
	GuardSharedRouting  bool // mesh gateways and intercepted addresses need mesh:write

	// These are set if DenyRequests or DenyIntentions is true only because the servers' policy is unknown.
	ACLPending, IntentionsPending bool
}

// Inherit completes an agent's configured settings with the servers' policies.
//
// An agent without any ACL setting checks no tokens until it has seen a server. Otherwise no new agent could be told to join a
// cluster, even one without ACLs.
func (s Settings) Inherit(inherited Inherited, servers Servers) Settings {
	if inherited.ACLs {
		s.ACLs = servers.ACL == Allow || servers.ACL == Deny
	}
	if inherited.ACLPolicy && s.ACLs {
		s.ACLPending = servers.ACL == Unknown
		s.DenyRequests = s.ACLPending || servers.ACL == Deny
	}
	// An explicit default_policy = "allow" overrides an intention default that may only follow from the servers' ACL default.
	if inherited.Intentions && (inherited.ACLPolicy || servers.ACL != Deny) {
		s.IntentionsPending = servers.Intentions == Unknown
		s.DenyIntentions = servers.Intentions != Allow
	}
	s.GuardEnvoyOverrides = s.GuardEnvoyOverrides || inherited.GuardEnvoyOverrides && s.DenyRequests
	s.GuardSharedRouting = s.GuardSharedRouting || inherited.GuardSharedRouting && s.DenyRequests
	return s
}
