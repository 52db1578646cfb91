package http

import (
	"cmp"
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

func TestACLUpdateErasesOnlyWhatItNames(t *testing.T) {
	const (
		token  = `{"Policies": [{"Name": "builtin/global-read-only"}], "ServiceIdentities": [{"ServiceName": "web"}]}`
		role   = `{"Name": "r", "NodeIdentities": [{"NodeName": "n", "Datacenter": "dc1"}]}`
		policy = `{"Name": "p", "Rules": "acl = \"read\"", "Datacenters": ["dc1"]}`
		config = `"Config": {"JWKSURL": "https://issuer.example", "ClaimMappings": {"team": "team"}}`
		method = `{"Name": "n", "Type": "jwt", "MaxTokenTTL": "5m", ` + config + `}`
		rule   = `{"AuthMethod": "m", "Selector": "value.team == a", "BindType": "service", "BindName": "web"}`
	)
	for name, tt := range map[string]struct{ kind, stored, update, erases string }{
		"a token's description":      {"token", token, `{"Description": "d"}`, "token's Policies, ServiceIdentities,"},
		"one of a token's lists":     {"token", token, `{"Policies": []}`, "token's ServiceIdentities,"},
		"a role's description":       {"role", role, `{"Name": "r", "Description": "d"}`, "role's NodeIdentities,"},
		"a policy's description":     {"policy", policy, `{"Name": "p", "Description": "d"}`, "policy's Rules, Datacenters,"},
		"an item of the policy list": {"policy", policy, `{"Name": "p", "Datacenters": ["dc1"], "CreateIndex": 4}`, "policy's Rules,"},
		"an auth method's config":    {"auth-method", method, `{` + config + `}`, "auth method's MaxTokenTTL,"},
		"a binding rule's name":      {"binding-rule", rule, `{"BindType": "service", "BindName": "db"}`, "binding rule's Selector,"},

		"the Go client revokes":      {"token", token, `{"CreateIndex": 0, "Description": ""}`, ""},
		"Ansible omits the indexes":  {"token", token, token, ""},
		"explicit empty lists":       {"token", token, `{"policies": [], "serviceIdentities": null}`, ""},
		"nothing to erase":           {"token", `{}`, `{"Description": "d"}`, ""},
		"the web interface's policy": {"policy", policy, `{"Name": "p", "Rules": "", "CreateIndex": 0}`, ""},
		"a field in snake case":      {"auth-method", method, `{"max_token_ttl": "1h", ` + config + `}`, ""},
		"an explicit empty selector": {"binding-rule", rule, `{"Selector": "", "BindType": "service", "BindName": "db"}`, ""},
	} {
		test := func(t *testing.T, leaderChecks bool) {
			s := newTestAgent(t)
			if leaderChecks {
				s.knowOwnVersion()
			}
			a := s.withACLs(t)
			if got := s.cfg.Invoker.As(acl.Token("")).LeaderChecksOmitted(&wire.ACLPolicySetRequest{Datacenter: "dc1"}); got != leaderChecks {
				t.Fatalf("the leader checks: %t", got)
			}
			call(a, http.MethodPut, "/v1/acl/auth-method", `{"Name": "m", "Type": "jwt", `+config+`}`)
			created := call(a, http.MethodPut, "/v1/acl/"+tt.kind, tt.stored)
			var object struct{ ID, AccessorID, Name string }
			if err := json.Unmarshal(created.Body.Bytes(), &object); err != nil {
				t.Fatal(statusAndBody(created))
			}
			path := "/v1/acl/" + tt.kind + "/" + cmp.Or(object.ID, object.AccessorID, object.Name)
			before := statusAndBody(call(a, http.MethodGet, path, ""))
			got, want := statusAndBody(call(a, http.MethodPut, path, tt.update)), "200 "
			if tt.erases != "" {
				want = "400 The update would erase the " + tt.erases
				if after := statusAndBody(call(a, http.MethodGet, path, "")); after != before {
					t.Errorf("the object has changed to %s", after)
				}
			}
			if !strings.HasPrefix(got, want) {
				t.Errorf("the response is %s, want %s", got, want)
			}
		}
		t.Run(name+", checked by the agent", func(t *testing.T) { test(t, false) })
		t.Run(name+", checked by the leader", func(t *testing.T) { test(t, true) })
	}
}

// knowOwnVersion gives the agent an Invoker that sees it as the only server, and as one of this release.
func (s *testAgent) knowOwnVersion() {
	pool := s.lan.Load()
	pool.Members[0].Tags[messages.VersionTag] = "0.10.0"
	s.cfg.Invoker = dispatch.New(dispatch.Config{
		Datacenter: "dc1", View: s.fsm.View, Status: &s.status, Raft: s.cfg.Raft, LAN: &s.lan,
		ACL: endpoint.ACLSettings{Enabled: true, DefaultPolicy: "deny", DownPolicy: "extend-cache", NodeName: nodeName},
	})
}
