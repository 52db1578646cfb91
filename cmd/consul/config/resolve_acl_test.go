package config

import (
	"strings"
	"testing"

	policies "github.com/actor-consul/consul/actors/lib/rules/defaults"
	"github.com/actor-consul/consul/messages/wire"
)

func TestServerNeedsDefaultPolicy(t *testing.T) {
	for _, role := range []string{"-dev", "-server"} {
		for hcl, starts := range map[string]bool{
			`acl { enabled = true }`:                           false,
			`acl { enabled = true, trial = true }`:             false,
			`acl { enabled = true, default_policy = "" }`:      false,
			`acl_datacenter = "dc1"`:                           false,
			`acl { enabled = true, default_policy = "allow" }`: true,
			`acl { enabled = true, default_policy = "deny" }`:  true,
			`acl { enabled = false }`:                          true,
			``:                                                 true,
		} {
			_, _, err := Load(args(t, client(role, "-hcl", hcl)...))
			if starts != (err == nil) || !starts && !strings.Contains(err.Error(), `acl { default_policy = "deny" }`) {
				t.Errorf("%s %s: %v", role, hcl, err)
			}
			if err != nil && !strings.Contains(err.Error(), `"allow" instead to keep what Consul and earlier releases did`) {
				t.Errorf("%s %s: no advice for an upgrade: %v", role, hcl, err)
			}
		}
	}
	load(t, client("-server", "-secure", "-hcl", `acl { enabled = true }`)...)
}

func TestInheritedSettings(t *testing.T) {
	for hcl, want := range map[string]policies.Inherited{
		``:                        {ACLs: true, ACLPolicy: true, Intentions: true},
		`acl { enabled = true }`:  {ACLPolicy: true, Intentions: true},
		`acl { enabled = false }`: {ACLPolicy: true, Intentions: true},
		`acl { enabled = true, default_policy = "allow" }`: {Intentions: true},
		`acl { enabled = true, default_policy = "deny" }`:  {},
		`default_intention_policy = "allow"`:               {ACLs: true, ACLPolicy: true},
	} {
		want.GuardEnvoyOverrides, want.GuardSharedRouting = true, true
		if got := load(t, client("-hcl", hcl)...).Inherited(); got != want {
			t.Errorf("%s: got %+v, want %+v", hcl, got, want)
		}
	}
	if got := load(t, "-dev").Inherited(); got != (policies.Inherited{}) {
		t.Errorf("a server inherits %+v", got)
	}
}

func TestAutoConfigDoesNotPinAllow(t *testing.T) {
	for _, enabled := range []bool{false, true} {
		a := args(t, client()...)
		a.Given = &wire.AgentConfig{ACL: &wire.AgentACL{Enabled: enabled, DefaultPolicy: "allow"}}
		rt, _, err := Load(a)
		if err != nil {
			t.Fatal(err)
		}
		if i := rt.Inherited(); rt.ACL.Enabled != enabled || i.ACLs == enabled || !i.ACLPolicy || !i.Intentions {
			t.Errorf("enabled %t: the agent inherits %+v", enabled, i)
		}
	}
}

func TestMeshGuardsFollowDefaultDeny(t *testing.T) {
	const deny = `acl { enabled = true, default_policy = "deny" } `
	for hcl, want := range map[string][2]bool{
		``: {},
		`acl { enabled = true, default_policy = "allow" }`: {},
		deny: {true, true},
		deny + `connect { envoy_overrides_require_mesh_write = false }`: {false, true},
		deny + `connect { shared_routing_requires_mesh_write = false }`: {true, false},
	} {
		if c := load(t, "-dev", "-hcl", hcl).Connect; [2]bool{c.GuardEnvoyOverrides, c.GuardSharedRouting} != want {
			t.Errorf("%s: want %v", hcl, want)
		}
	}
}
