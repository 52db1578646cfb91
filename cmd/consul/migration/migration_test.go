package migration

import (
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"
	"go.uber.org/goleak"

	"github.com/actor-consul/consul/actors/lib/rules/authmethod"
	"github.com/actor-consul/consul/cmd/consul/config"
	"github.com/actor-consul/consul/messages/wire"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// ordinary is what a cluster of three servers of Consul answers that uses nothing unusual. A path that is not
// here is answered with 404, as those of Consul Enterprise are.
var ordinary = map[string]string{
	"/v1/agent/self": `{"Config":{"Datacenter":"dc1","Version":"1.16.1"},"DebugConfig":{"ServerMode":true,"GRPCPort":-1,"GRPCTLSPort":8503,
		"Experiments":[],"RaftLogStoreConfig":{"Backend":"boltdb"},"RetryJoinLAN":["10.0.0.1"],"AutoEncryptAllowTLS":false},"Stats":{"build":{"version":"1.16.1"}}}`,
	"/v1/acl/auth-methods": `[{"Name":"k8s","Type":"kubernetes"}]`,
	"/v1/agent/members": `[{"Name":"s1","Status":1,"Tags":{"role":"consul","build":"1.16.1:","raft_vsn":"3"}},{"Name":"s2","Status":1,"Tags":{"role":"consul","build":"1.16.1:","raft_vsn":"3"}},
		{"Name":"s3","Status":1,"Tags":{"role":"consul","build":"1.16.1:","raft_vsn":"3"}},{"Name":"c1","Status":1,"Tags":{"role":"node","build":"1.16.1:"}},{"Name":"gone","Status":3,"Tags":{"role":"node","build":"1.2.0:"}}]`,
	"/v1/operator/autopilot/state":  `{"Healthy":true,"FailureTolerance":1,"Voters":["a","b","c"],"Servers":{"a":{"Name":"s1","Healthy":true}}}`,
	"/v1/operator/keyring":          `[{"WAN":false,"Datacenter":"dc1","Keys":{"k":4},"PrimaryKeys":{"k":4},"NumNodes":4}]`,
	"/v1/catalog/datacenters":       `["dc1"]`,
	"/v1/catalog/services":          `{"consul":[],"web":["v1"]}`,
	"/v1/operator/usage":            `{"Usage":{"dc1":{"Services":2,"ConnectServiceInstances":{"connect-proxy":0,"connect-native":0}}}}`,
	"/v1/connect/ca/roots":          `{"Roots":[{"Name":"Consul CA Primary Cert","Active":true,"PrivateKeyType":"ec"}]}`,
	"/v1/peerings":                  `[]`,
	"/v1/query":                     `[{"Name":"geo","Service":{"Service":"web","Failover":{"NearestN":2,"Targets":null}}}]`,
	"/v1/health/state/any":          `[]`,
	"/v1/kv/":                       `["a","b"]`,
	"/v1/config/service-intentions": `[{"Kind":"service-intentions","Name":"web"}]`,
}

// answering returns the address of a server that answers as an agent of Consul does. An answer that begins with a number is a refusal with that status; one
// that begins with "filtered" is a list that lacks what the token may not read.
func answering(t *testing.T, changed map[string]string) *api.Config {
	t.Helper()
	answers := maps.Clone(ordinary)
	maps.Copy(answers, changed)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet || r.URL.Query().Has("index") || r.URL.Query().Has("ns") {
			t.Errorf("%s %s: the check only reads, and does not wait", r.Method, r.URL)
		}
		text, ok := answers[r.URL.Path]
		var status int
		switch {
		case !ok && strings.HasPrefix(r.URL.Path, "/v1/config/"):
			text = "[]"
		case !ok:
			http.Error(w, "Invalid URL path: not a recognized HTTP API endpoint", http.StatusNotFound)
			return
		}
		if n, _ := fmt.Sscanf(text, "%d ", &status); n == 1 {
			http.Error(w, text[4:], status)
			return
		}
		if rest, ok := strings.CutPrefix(text, "filtered "); ok {
			text = rest
			w.Header().Set("X-Consul-Results-Filtered-By-ACLs", "true")
		}
		if _, err := io.WriteString(w, text); err != nil {
			t.Error(err)
		}
	}))
	t.Cleanup(server.Close)
	return &api.Config{Address: server.URL, HttpClient: server.Client()}
}

// TestCheck checks what is said about each thing that a cluster may use.
func TestCheck(t *testing.T) {
	const anonymous = "403 Permission denied: anonymous token lacks permission"
	self := func(debug, stats string) string {
		return `{"Config":{"Datacenter":"dc1","Version":"1.16.1"},"DebugConfig":{` + debug + `},"Stats":{"build":{` + stats + `}}}`
	}
	member := func(tags string) string { return `[{"Name":"s1","Status":1,"Tags":{"role":"consul",` + tags + `}}]` }
	tests := []struct {
		name, path, answer string
		outcome            Outcome // of the finding
		subject            string  // what it begins with
	}{
		{name: "raft_log", outcome: Differs, subject: "raft log"},
		{name: "raft_log_that_stays", path: "/v1/agent/self", answer: self(`"ServerMode":true,"RaftLogStoreConfig":{"Backend":"wal"}`, ""), outcome: Fine, subject: "raft log"},
		{name: "interrupt", outcome: Differs, subject: "Ctrl-C (SIGINT) on a server"},
		{name: "rpc_port", outcome: Differs, subject: "port 8400"},
		{name: "members_output", outcome: Differs, subject: "output of `consul members`"},
		{name: "this_program", path: "/v1/agent/self", answer: self("", `"own_version":"0.2.0"`), outcome: Fine, subject: "agent"},
		{name: "key_without_effect", path: "/v1/agent/self", answer: self(`"Cache":{"EntryFetchRate":5}`, ""), outcome: Differs, subject: "configuration: cache.entry_fetch_rate"},
		{name: "cloud_join", path: "/v1/agent/self", answer: self(`"RetryJoinLAN":["provider=linode tag_value=hidden"]`, ""), outcome: Blocks, subject: "configuration: retry_join with provider=linode"},
		{name: "supported_cloud_join", path: "/v1/agent/self", outcome: Fine, subject: "configuration",
			answer: self(`"RetryJoinLAN":["provider=gce tag_value=a"],"RetryJoinWAN":["provider=azure secret_access_key=hidden"]`, "")},
		{name: "resources", path: "/v1/agent/self", answer: self(`"Experiments":["resource-apis"]`, ""), outcome: Blocks, subject: "resource API"},

		{name: "versions", outcome: Fine, subject: "Consul 1.16.1 on 4 agents"},
		{name: "old", path: "/v1/agent/members", answer: member(`"build":"1.9.3:abc","raft_vsn":"3"`), outcome: Blocks, subject: "Consul 1.9.3 on 1 agent"},
		{name: "new", path: "/v1/agent/members", answer: member(`"build":"1.21.0:abc","raft_vsn":"3"`), outcome: Differs, subject: "Consul 1.21.0 on 1 agent"},
		{name: "same_api", path: "/v1/agent/members", answer: member(`"build":"2.0.4:abc","raft_vsn":"3"`), outcome: Differs, subject: "Consul 2.0.4 on 1 agent"},
		{name: "migrated", path: "/v1/agent/members", answer: member(`"build":"2.0.4:abc","actor_consul":"0.2.0","raft_vsn":"3"`), outcome: Fine, subject: "actor-consul 0.2.0 on 1 agent"},
		{name: "previous_release", path: "/v1/agent/members", answer: member(`"build":"1.19.2:9601dadb","raft_vsn":"3"`), outcome: Fine, subject: "Consul 1.19.2 on 1 agent"},
		{name: "enterprise", path: "/v1/agent/members", answer: member(`"build":"1.16.1+ent:abc","raft_vsn":"3"`), outcome: Blocks, subject: "Consul 1.16.1+ent on 1 agent"},
		{name: "raft_protocol", path: "/v1/agent/members", answer: member(`"build":"1.16.1:","raft_vsn":"2"`), outcome: Blocks, subject: "raft protocol 2 of s1"},
		{name: "failed", path: "/v1/agent/members", answer: `[{"Name":"c9","Status":4,"Tags":{"role":"node","build":"1.16.1:"}}]`, outcome: Differs, subject: "failed agents: c9"},

		{name: "servers", outcome: Fine, subject: "servers"},
		{name: "ill", path: "/v1/operator/autopilot/state", answer: `{"Servers":{"a":{"Name":"s1","Healthy":false}}}`, outcome: Blocks, subject: "unhealthy servers: s1"},
		{name: "one_server", path: "/v1/operator/autopilot/state", answer: `{"Healthy":true,"Voters":["a"]}`, outcome: Differs, subject: "1 voter"},
		{name: "half_a_key", path: "/v1/operator/keyring", answer: `[{"WAN":true,"Keys":{"k":3,"l":4},"PrimaryKeys":{"l":4},"NumNodes":4}]`, outcome: Blocks, subject: "gossip keys of the WAN"},
		{name: "datacenters", path: "/v1/catalog/datacenters", answer: `["dc1","dc2"]`, outcome: Fine, subject: "2 datacenters: dc1, dc2"},

		{name: "proxies", path: "/v1/operator/usage", answer: `{"Usage":{"dc1":{"ConnectServiceInstances":{"connect-proxy":2,"mesh-gateway":1}}}}`, outcome: Differs, subject: "service mesh: 2 connect-proxy, 1 mesh-gateway"},
		{name: "native", path: "/v1/operator/usage", answer: `{"Usage":{"dc1":{"ConnectServiceInstances":{"connect-native":1}}}}`, outcome: Fine, subject: "1 connect-native service"},
		{name: "intentions", outcome: Fine, subject: "config entries: 1 service-intentions"},
		{name: "other_entries", path: "/v1/config/mesh", answer: `[{"Kind":"mesh"}]`, outcome: Fine, subject: "config entries: 1 mesh"},
		{name: "entries_for_peers", path: "/v1/config/exported-services", answer: `[{"Kind":"exported-services"}]`, outcome: Fine, subject: "config entries: 1 exported-services"},
		{name: "peerings", path: "/v1/peerings", answer: `[{"Name":"west"}]`, outcome: Fine, subject: "peerings: west"},

		{name: "auth_method", path: "/v1/acl/auth-methods", answer: `[{"Name":"a","Type":"saml"}]`, outcome: Blocks, subject: "auth method a of the type saml"},
		{name: "snapshot_agent", path: "/v1/catalog/services", answer: `{"consul-snapshot":[]}`, outcome: Differs, subject: "snapshot agent"},
		{name: "queries", outcome: Fine, subject: "prepared queries"},
		{name: "query_of_a_group", path: "/v1/query", answer: `[{"Name":"q","Service":{"SamenessGroup":"g"}}]`, outcome: Differs, subject: "prepared queries that use a sameness group: q"},
		{name: "checks", path: "/v1/health/state/any", answer: `[{"Type":"nagios"}]`, outcome: Differs, subject: "1 check of the type nagios"},
		{name: "keys", outcome: Fine, subject: "2 keys"},
		{name: "long_key", path: "/v1/kv/", answer: `["` + strings.Repeat("k", longestKey+1) + `"]`, outcome: Differs, subject: "1 key longer"},

		{name: "namespaces", path: "/v1/namespaces", answer: `[{"Name":"default"},{"Name":"team"}]`, outcome: Blocks, subject: "namespaces: team"},
		{name: "partitions", path: "/v1/partitions", answer: `[{"Name":"default"},{"Name":"p"}]`, outcome: Blocks, subject: "admin partitions: p"},
		{name: "segments", path: "/v1/operator/segment", answer: `["","alpha"]`, outcome: Blocks, subject: "network segments: alpha"},
		{name: "areas", path: "/v1/operator/area", answer: `[{"ID":"x"}]`, outcome: Blocks, subject: "1 network area"},

		{name: "refused", path: "/v1/peerings", answer: "403 Permission denied: token with AccessorID 'x' lacks permission 'peering:read'", outcome: Unchecked, subject: "peerings"},
		{name: "refused_to_the_anonymous_token", path: "/v1/agent/self", answer: anonymous, outcome: Unchecked, subject: "keys"},
		{name: "a_part", path: "/v1/kv/", answer: `filtered []`, outcome: Unchecked, subject: "keys"},
		{name: "a_part_of_the_entries", path: "/v1/config/mesh", answer: `filtered []`, outcome: Unchecked, subject: "config entries"},
		{name: "no_answer", path: "/v1/query", answer: "500 No cluster leader", outcome: Unchecked, subject: "prepared queries"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			report, err := Check(t.Context(), answering(t, map[string]string{tt.path: tt.answer}))
			if err != nil {
				t.Fatal(err)
			}
			if !slices.ContainsFunc(report.Findings, func(f Finding) bool {
				return f.Outcome == tt.outcome && strings.HasPrefix(f.Subject, tt.subject) && f.Effect != ""
			}) {
				t.Errorf("nothing that is %s says %q: %+v", tt.outcome, tt.subject, report.Findings)
			}
			if expected := tt.outcome == Blocks; report.Has(Blocks) != expected {
				t.Errorf("in the way: %v, want %v: %+v", !expected, expected, report.Findings)
			}
		})
	}
}

// TestAuthority checks that the authority matters only where something has certificates of it.
func TestAuthority(t *testing.T) {
	const native, none = `{"Usage":{"dc1":{"ConnectServiceInstances":{"connect-native":1}}}}`, `{}`
	tests := []struct {
		name, usage, root, datacenters string
		want                           Outcome // empty: nothing is said
	}{
		{"built_in", native, `"Name":"Consul CA Primary Cert","PrivateKeyType":"ec"`, `["dc1"]`, Fine},
		{"vault", native, `"Name":"Vault CA Primary Cert","PrivateKeyType":"ec"`, `["dc1"]`, Differs},
		{"aws", native, `"Name":"Aws-Pca CA Primary Cert","PrivateKeyType":"ec"`, `["dc1"]`, Blocks},
		{"rsa", native, `"Name":"Consul CA Primary Cert","PrivateKeyType":"rsa"`, `["dc1"]`, Fine},
		{"several_datacenters", native, `"Name":"Consul CA Primary Cert","PrivateKeyType":"ec"`, `["dc1","dc2"]`, Fine},
		{"vault_without_a_mesh", none, `"Name":"Vault CA Primary Cert","PrivateKeyType":"ec"`, `["dc1"]`, ""},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			report, err := Check(t.Context(), answering(t, map[string]string{
				"/v1/operator/usage": tt.usage, "/v1/catalog/datacenters": tt.datacenters, "/v1/connect/ca/roots": `{"Roots":[{"Active":true,` + tt.root + `}]}`,
			}))
			if err != nil {
				t.Fatal(err)
			}
			var got Outcome
			for _, f := range report.Findings {
				if strings.HasPrefix(f.Subject, "mesh certificates") {
					got = f.Outcome
				}
			}
			if got != tt.want {
				t.Errorf("%q, want %q", got, tt.want)
			}
		})
	}
}

// TestSecondDatacenter checks that a secondary datacenter can move before the primary one.
func TestSecondDatacenter(t *testing.T) {
	c := &cluster{datacenter: "dc2", primary: "dc1", several: true, certificates: true}
	judgeAuthority(c, struct{ Roots []wire.CARoot }{[]wire.CARoot{{Name: "Consul CA Primary Cert", Active: true}}})
	if f := c.findings[0]; f.Outcome != Fine || !strings.Contains(f.Effect, "primary datacenter dc1") {
		t.Errorf("%+v", f)
	}
}

// TestUnused checks that a cluster without access control, gossip encryption and a mesh is fine.
func TestUnused(t *testing.T) {
	report, err := Check(t.Context(), answering(t, map[string]string{
		"/v1/acl/auth-methods": "401 ACL support disabled", "/v1/operator/keyring": "500 d: Keyring is empty (encryption not enabled)",
		"/v1/connect/ca/roots": "500 Connect must be enabled in order to use this endpoint", "/v1/peerings": "500 peering must be enabled to use this endpoint",
	}))
	if err != nil || report.Has(Blocks) || report.Has(Unchecked) {
		t.Errorf("%+v, %v", report, err)
	}
}

func TestKeyringIsQueriedOnlyWithEncryption(t *testing.T) {
	for stats, want := range map[string]bool{
		`"serf_lan":{"encrypted":"false"}`:                                 false,
		`"serf_lan":{"encrypted":"true"}`:                                  true,
		`"serf_lan":{"encrypted":"false"},"serf_wan":{"encrypted":"true"}`: true,
		``: true,
	} {
		report, err := Check(t.Context(), answering(t, map[string]string{"/v1/agent/self": `{"Stats":{` + stats + `}}`}))
		if err != nil {
			t.Fatal(err)
		}
		if got := slices.ContainsFunc(report.Findings, func(f Finding) bool { return strings.HasPrefix(f.Subject, "gossip keys") }); got != want {
			t.Errorf("%s: the keyring is queried: %t", stats, got)
		}
	}
}

// TestTables checks that a feature that this program has is not reported as missing.
func TestTables(t *testing.T) {
	for _, kind := range authmethod.Types {
		c := &cluster{}
		judgeAuthMethods(c, []*api.ACLAuthMethodListEntry{{Name: "m", Type: kind}})
		if r := (&Report{Findings: c.findings}); r.Has(Blocks) {
			t.Errorf("%s: %+v", kind, c.findings)
		}
	}
	c := &cluster{}
	judgeKeys(c, map[string]any{"AutopilotMinQuorum": 3.0, "AutoConfig": map[string]any{"Enabled": true}, "SegmentName": "alpha"})
	if unused := config.UnusedBy(map[string]any{"SegmentName": "alpha"}); len(c.findings) != len(unused) || c.findings[0].Outcome != Differs {
		t.Errorf("%+v, want %+v", c.findings, unused)
	}
}

// TestSlowAnswer checks that one answer that does not come in time does not end a check that has begun.
func TestSlowAnswer(t *testing.T) {
	late := topic{subject: "keys", ask: func(context.Context, *cluster) error { return fmt.Errorf("Get: %w", context.DeadlineExceeded) }}
	c := &cluster{findings: []Finding{{Outcome: Fine}}}
	if err := c.look(t.Context(), late); err != nil || c.findings[1].Outcome != Unchecked {
		t.Errorf("%v, %+v", err, c.findings)
	}
	if err := (&cluster{}).look(t.Context(), late); err == nil {
		t.Error("an agent that never answers is no cluster")
	}
}

func TestNoAgent(t *testing.T) {
	server := httptest.NewServer(http.NotFoundHandler())
	server.Close() // nothing listens there any more
	if report, err := Check(t.Context(), &api.Config{Address: server.URL, HttpClient: server.Client()}); err == nil {
		t.Errorf("%+v without an agent", report)
	}
}

func TestLaterVersionsAreNotReplacedOneAtATime(t *testing.T) {
	for build, rolling := range map[string]bool{"1.19.2": true, "1.20.0": false} {
		c := new(cluster)
		judgeMembers(c, []*api.AgentMember{{Name: "s1", Tags: map[string]string{"role": "consul", "build": build, "raft_vsn": "3"}}})
		if got := slices.ContainsFunc(c.findings, func(f Finding) bool { return f.Subject == "members" }); got != rolling {
			t.Errorf("%s: %+v", build, c.findings)
		}
	}
}
