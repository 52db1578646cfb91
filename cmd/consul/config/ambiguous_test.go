package config

import (
	"strings"
	"testing"

	"github.com/actor-consul/consul/messages/wire"
)

func TestAmbiguousInput(t *testing.T) {
	for _, tt := range []struct{ hcl, means, warning string }{
		{`check { name = "a" ttl = "1m" status = "unknown" }`, `check { name = "a" ttl = "1m" status = "critical" }`, "starts as critical"},
		{`check { name = "a" interval = "1m" ScriptArgs = ["true"] }`, `check { name = "a" interval = "1m" args = ["true"] }`, `use "args"`},
		{`check { name = "a" ttl = "1m" status = "Critical" }`, `check { name = "a" ttl = "1m" status = "critical" }`, "starts as critical"},
		{`datacenter = ["east"]`, `datacenter = "east"`, "takes a single value"},
		{`service { name = "a" port = [80] }`, `service { name = "a" port = 80 }`, "takes a single value"},
		{`service { name = "a" check { ttl = "2m" } checks = [{ ttl = "1m" }] }`, `service { name = "a" checks = [{ ttl = "2m" }, { ttl = "1m" }] }`, "last in Consul"},
		{`acl { default_policy = "deny" } acl_default_policy = "allow"`, `acl { default_policy = "deny" }`, `using "acl.default_policy"`},
		{`acl { default_policy = "allow" } acl_default_policy = "deny"`, `acl { default_policy = "deny" }`, `using "acl_default_policy"`},
		{`acl { tokens { agent = "new" } } acl_agent_token = "old"`, `acl { tokens { agent = "new" } }`, `using "acl.tokens.agent"`},
		{`acl_agent_token = "old" acl { tokens { agent = "new" } }`, `acl { tokens { agent = "new" } }`, "is deprecated"},
	} {
		got, want := client("-enable-local-script-checks", "-hcl", tt.hcl), client("-enable-local-script-checks", "-hcl", tt.means)
		if changes, _ := Diff(load(t, want...), load(t, got...)); len(changes) > 0 {
			t.Errorf("%s differs from %s: %v", tt.hcl, tt.means, changes)
		}
		warns := func(line []string) bool {
			return strings.Contains(strings.Join(warningsOf(t, line...), "\n"), tt.warning)
		}
		if !warns(got) || warns(want) {
			t.Errorf("only %s must cause the warning %q", tt.hcl, tt.warning)
		}
	}
}

func TestNodeMetaWithoutValue(t *testing.T) {
	if value, ok := load(t, client("-node-meta", "canary")...).NodeMeta["canary"]; !ok || value != "" {
		t.Errorf("value %q, set: %t", value, ok)
	}
}

func TestWeightsInFiles(t *testing.T) {
	for block, want := range map[string]wire.Weights{
		"warning = 0": {Passing: 1}, "passing = 5 warning = 0": {Passing: 5}, "passing = 5": {Passing: 5, Warning: 1},
	} {
		services, _, err := registrations(t, `service { name = "a" weights { `+block+` } }`)
		if err != nil {
			t.Fatal(err)
		}
		if got := services[0].Service.Weights; got == nil || *got != want {
			t.Errorf("%s: weights %v, want %v", block, got, want)
		}
	}
}
