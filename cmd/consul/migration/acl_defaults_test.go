package migration

import (
	"slices"
	"strings"
	"testing"
)

func TestACLDefaults(t *testing.T) {
	const nodes = `[{"Services":[{"Kind":"mesh-gateway","Service":"gateway"},{"Kind":"connect-proxy","Service":"plain","Proxy":{"Config":{"protocol":"http"}}},
		{"Kind":"connect-proxy","Service":"pod","TaggedAddresses":{"virtual":{"Address":"10.0.0.1"}}},
		{"Kind":"connect-proxy","Service":"raw","Proxy":{"Config":{"envoy_public_listener_json":"{}"}}}]}]`
	const entries = `[{"Name":"plain"},{"Name":"lua","EnvoyExtensions":[{"Name":"builtin/lua"}]},{"Name":"outside","Destination":{"Port":443}}]`
	const members = `[{"Name":"s1","Status":1,"Tags":{"role":"consul","acls":"1","build":"1.16.1:","raft_vsn":"3"}},{"Name":"c1","Status":1,"Tags":{"role":"node","build":"1.16.1:"}}]`
	const allow, clients, queried = "the default policy allow", "or default_intention_policy", "not on the queried agent"
	const registered, configured = "registrations: gateway, pod, raw", "service-defaults: lua, outside"
	for config, want := range map[string][]string{
		`"ACLsEnabled":true,"ACLResolverSettings":{"ACLDefaultPolicy":"deny"}`:  {clients, registered, configured},
		`"ACLsEnabled":true,"ACLResolverSettings":{"ACLDefaultPolicy":"allow"}`: {allow, clients},
		`"ServerMode":true,"DefaultIntentionPolicy":"deny"`:                     {clients},
		`"ServerMode":false`: {queried},
		`"ServerMode":true`:  nil,
	} {
		report, err := Check(t.Context(), answering(t, map[string]string{
			"/v1/agent/self": `{"DebugConfig":{` + config + `}}`, "/v1/internal/ui/nodes": nodes, "/v1/config/service-defaults": entries, "/v1/agent/members": members,
		}))
		if err != nil {
			t.Fatal(err)
		}
		for _, subject := range []string{allow, clients, queried, registered, configured} {
			if got := slices.ContainsFunc(report.Findings, func(f Finding) bool { return strings.HasSuffix(f.Subject, subject) }); got != slices.Contains(want, subject) {
				t.Errorf("%s: %q is reported: %t", config, subject, got)
			}
		}
	}
}
