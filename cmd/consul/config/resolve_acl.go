package config

import (
	"path/filepath"
	"strings"

	policies "github.com/actor-consul/consul/actors/lib/rules/defaults"
)

// acl checks the settings of access control, and turns it on where older keys ask for it.
func (r *resolver) acl() {
	a := &r.ACL
	a.DefaultPolicy, a.DownPolicy = strings.ToLower(a.DefaultPolicy), strings.ToLower(a.DownPolicy)
	switch a.DefaultPolicy {
	case "allow", "deny":
	case "":
		if a.Enabled && r.Server {
			r.bad("acl.enabled", `is true, but acl.default_policy is not set. For a new cluster, add this line to the configuration: acl { default_policy = "deny" }. `+
				`For an upgrade, use "allow" instead to keep what Consul and earlier releases did: clients without a token can do everything `+
				`that no rule forbids, and "deny" would lock them out`)
		}
	default:
		r.bad("acl.default_policy", "cannot be %q. Must be allow or deny", a.DefaultPolicy)
	}
	switch a.DownPolicy {
	case "allow", "deny", "extend-cache", "async-cache":
	default:
		r.bad("acl.down_policy", "cannot be %q. Must be allow, deny, extend-cache or async-cache", a.DownPolicy)
	}
	if a.DefaultPolicy == "deny" && !r.isSet("acl.enabled") {
		a.Enabled = true
		r.warn("acl.default_policy", "acl.default_policy is \"deny\" and acl.enabled is not set: ACLs are enabled. Set acl.enabled to true or false")
	}
	if a.Enabled && a.DefaultPolicy == "allow" && !r.Secure {
		r.warnRisk("acl.enabled", "acl.enabled is true and acl.default_policy is \"allow\": requests without a token may do everything that no rule forbids. Set acl.default_policy to \"deny\" to protect the data")
	}
	r.inheritDefaults()
	disabled := !a.Enabled && !r.fromServers.ACLs
	if r.Connect.GuardEnvoyOverrides && disabled {
		r.warn("connect.envoy_overrides_require_mesh_write", "connect.envoy_overrides_require_mesh_write has an effect only with acl.enabled = true")
	}
	if r.Connect.GuardSharedRouting && disabled {
		r.warn("connect.shared_routing_requires_mesh_write", "connect.shared_routing_requires_mesh_write has an effect only with acl.enabled = true")
	}
	for _, dir := range r.Connect.VaultSecretDirs {
		if !filepath.IsAbs(dir) {
			r.bad("connect.vault_secret_dirs", "cannot contain %q. Use absolute paths", dir)
		}
	}
	if a.Trial && (disabled || a.DefaultPolicy == "deny") {
		r.warn("acl.trial", "acl.trial has an effect only with acl.enabled = true and acl.default_policy = \"allow\"")
	}
}

// inheritDefaults turns the mesh guards on under default deny, and records the settings that a client agent leaves to its servers.
func (r *resolver) inheritDefaults() {
	a := &r.ACL
	denies := a.Enabled && a.DefaultPolicy == "deny"
	unset := policies.Inherited{
		ACLs:       !a.Enabled && !r.isSet("acl.enabled"),
		ACLPolicy:  !denies && a.DefaultPolicy != "allow",
		Intentions: !denies && r.DefaultIntentionPolicy == "",

		GuardEnvoyOverrides: !r.isSet("connect.envoy_overrides_require_mesh_write"),
		GuardSharedRouting:  !r.isSet("connect.shared_routing_requires_mesh_write"),
	}
	r.Connect.GuardEnvoyOverrides = r.Connect.GuardEnvoyOverrides || unset.GuardEnvoyOverrides && denies
	r.Connect.GuardSharedRouting = r.Connect.GuardSharedRouting || unset.GuardSharedRouting && denies
	if !r.Server {
		r.fromServers = unset
	}
	if !a.Enabled && a.DefaultPolicy == "" {
		a.DefaultPolicy = "allow" // what Consul shows without ACLs
	}
}

// Inherited returns the settings that a client agent takes from its servers.
func (r *Runtime) Inherited() policies.Inherited { return r.fromServers }
