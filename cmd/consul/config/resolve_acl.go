package config

import (
	"path/filepath"
	"strings"
)

// acl checks the settings of access control, and turns it on where older keys ask for it.
func (r *resolver) acl() {
	a := &r.ACL
	a.DefaultPolicy, a.DownPolicy = strings.ToLower(a.DefaultPolicy), strings.ToLower(a.DownPolicy)
	if a.DefaultPolicy != "allow" && a.DefaultPolicy != "deny" {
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
	if r.Connect.GuardEnvoyOverrides && !a.Enabled {
		r.warn("connect.envoy_overrides_require_mesh_write", "connect.envoy_overrides_require_mesh_write has an effect only with acl.enabled = true")
	}
	if r.Connect.GuardSharedRouting && !a.Enabled {
		r.warn("connect.shared_routing_requires_mesh_write", "connect.shared_routing_requires_mesh_write has an effect only with acl.enabled = true")
	}
	for _, dir := range r.Connect.VaultSecretDirs {
		if !filepath.IsAbs(dir) {
			r.bad("connect.vault_secret_dirs", "cannot contain %q. Use absolute paths", dir)
		}
	}
	if a.Trial && (!a.Enabled || a.DefaultPolicy == "deny") {
		r.warn("acl.trial", "acl.trial has an effect only with acl.enabled = true and acl.default_policy = \"allow\"")
	}
}
