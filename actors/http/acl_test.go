package http

import (
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/actor-consul/consul/actors/lib/rules/defaults"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

func TestACLDisabled(t *testing.T) {
	a := newTestAgent(t).api(t)
	for _, request := range []string{
		"PUT /v1/acl/bootstrap", "GET /v1/acl/tokens", "PUT /v1/acl/token", "DELETE /v1/acl/policy/x",
		"POST /v1/acl/login", "PUT /v1/agent/token/default", "PUT /v1/agent/token/unknown",
	} {
		method, target, _ := strings.Cut(request, " ")
		got := call(a, method, target, `{}`)
		if got.Code != http.StatusUnauthorized || got.Body.String() != "ACL support disabled" || got.Header().Get("X-Consul-Default-Acl-Policy") != "allow" {
			t.Errorf("%s: %d %s %v", request, got.Code, got.Body, got.Header())
		}
	}
}

// withACLs turns access control on, and adds what the leader creates.
func (s *testAgent) withACLs(t *testing.T) *api {
	t.Helper()
	s.cfg.Defaults = defaults.New(defaults.Settings{ACLs: true})
	entry, err := wire.Encode(wire.ACLPolicySetRequestType, &wire.ACLPolicyBatchSet{Policies: state.ACLBuiltinPolicies()})
	if err != nil {
		t.Fatal(err)
	}
	s.index++
	if err := s.fsm.Apply(&raft.Log{Index: s.index, Data: entry}); err != nil {
		t.Fatal(err)
	}
	return s.api(t)
}

var (
	uuids  = regexp.MustCompile(`[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}`)
	varies = regexp.MustCompile(`"(Hash|CreateTime|CreateIndex|ModifyIndex)":[^,}]*`)
)

// TestACLRoutes plays a script. $1 stands for the first UUID of an answer that is no secret, and so on;
// what varies is left out.
func TestACLRoutes(t *testing.T) {
	a := newTestAgent(t).withACLs(t)
	const fixed = "44444444-aaaa-4aaa-8aaa-444444444444"
	const policy = `{"ID":"$1","Name":"p","Description":"","Rules":"acl = \"read\""}`
	var known []string
	name := func(text string) string {
		text = uuids.ReplaceAllStringFunc(text, func(id string) string {
			if id == fixed || strings.HasPrefix(id, "00000000") {
				return id
			}
			for i, k := range known {
				if k == id {
					return fmt.Sprint("$", i+1)
				}
			}
			known = append(known, id)
			return fmt.Sprint("$", len(known))
		})
		return regexp.MustCompile(`,+([,}])`).ReplaceAllString(varies.ReplaceAllString(text, ""), "$1")
	}
	for _, c := range []struct{ request, body, want string }{
		{"PUT /v1/acl/policy", `{"Name": "p", "Rules": "acl = \"read\""}`, "200 " + policy},
		{"GET /v1/acl/policy/$1", "", "200 " + policy},
		{"GET /v1/acl/policy/name/P", "", "200 " + policy},
		{"GET /v1/acl/policy/name/team%252Fweb", "", "404 Requested policy does not exist: ACL not found"},
		{"GET /v1/acl/policy/" + fixed, "", "404 Requested policy does not exist: ACL not found"},
		{"GET /v1/acl/policy/", "", "400 Missing policy ID"},
		{"PUT /v1/acl/policy", `{"Name": "q", "ID": "x"}`, "400 Cannot specify the ID when creating a new policy"},
		{"PUT /v1/acl/policy/$1", `{"Name": "q", "ID": "x"}`, "400 Policy ID in URL and payload do not match"},
		{"PUT /v1/acl/policy", "", "400 Policy decoding failed: EOF"},
		{"PUT /v1/acl/policy", `{"Rulez": 1}`, `400 Policy decoding failed: json: unknown field "Rulez"; did you mean Rules?`},
		{"DELETE /v1/acl/policy/" + fixed, "", "404 Cannot find policy to delete"},
		{"POST /v1/acl/policy", "{}", "405 method POST not allowed"},

		{"PUT /v1/acl/role", `{"Name": "r", "Policies": [{"Name": "p"}], "NodeIdentities": [{"NodeName": "n", "Datacenter": "dc1"}]}`,
			`200 {"ID":"$2","Name":"r","Description":"","Policies":[{"ID":"$1","Name":"p"}],"NodeIdentities":[{"NodeName":"n","Datacenter":"dc1"}]}`},
		{"GET /v1/acl/roles?policy=p", "", `200 [{"ID":"$2","Name":"r","Description":"","Policies":[{"ID":"$1","Name":"p"}],"NodeIdentities":[{"NodeName":"n","Datacenter":"dc1"}]}]`},
		{"GET /v1/acl/roles?policy=" + fixed, "", "200 []"},
		{"DELETE /v1/acl/role/$2", "", "200 true"},
		{"DELETE /v1/acl/role/$2", "", "404 Cannot find role to delete"},

		{"PUT /v1/acl/token", `{"Policies": [{"Name": "p"}], "TemplatedPolicies": [{"TemplateName": "builtin/service", "TemplateVariables": {"Name": "web"}}]}`,
			`200 {"AccessorID":"$3","SecretID":"$4","Description":"","Policies":[{"ID":"$1","Name":"p"}],` +
				`"TemplatedPolicies":[{"TemplateID":"00000000-0000-0000-0000-000000000003","TemplateName":"builtin/service","TemplateVariables":{"name":"web"}}],"Local":false}`},
		{"PUT /v1/acl/token/$3", `{"Description": "new", "Policies": null, "TemplatedPolicies": []}`, `200 {"AccessorID":"$3","SecretID":"$4","Description":"new","Local":false}`},
		{"GET /v1/acl/token/self?token=$4", "", `200 {"AccessorID":"$3","SecretID":"$4","Description":"new","Local":false}`},
		{"GET /v1/acl/token/self", "", "403 token does not exist: ACL not found"},
		{"GET /v1/acl/token/$3?expanded", "", `200 {"AccessorID":"$3","SecretID":"$4","Description":"new","Local":false,` +
			`"ExpandedPolicies":null,"ExpandedRoles":null,"NamespaceDefaultPolicyIDs":null,"NamespaceDefaultRoleIDs":null,` +
			`"AgentACLDefaultPolicy":"deny","AgentACLDownPolicy":"extend-cache","ResolvedByAgent":"n1"}`},
		{"PUT /v1/acl/token/$3/clone", `{"Description": "copy"}`, `200 {"AccessorID":"$5","SecretID":"$6","Description":"copy","Local":false}`},
		{"PUT /v1/acl/token/$3", `{"AccessorID": "x"}`, "400 Token Accessor ID in URL and payload do not match"},
		{"PUT /v1/acl/token", `{"ExpirationTTL": "soon"}`, `400 Token decoding failed: time: invalid duration "soon"`},
		{"DELETE /v1/acl/token/$5", "", "200 true"},
		{"GET /v1/acl/tokens", "", `200 [{"AccessorID":"$3","SecretID":"$4","Description":"new","Local":false}]`},

		{"PUT /v1/acl/auth-method", `{"Name": "m", "Type": "jwt", "MaxTokenTTL": "5m", "Config": {"JWKSURL": "https://issuer.example"}}`,
			`200 {"MaxTokenTTL":"5m0s","Name":"m","Type":"jwt","Config":{"JWKSURL":"https://issuer.example"}}`},
		{"GET /v1/acl/auth-methods", "", `200 [{"MaxTokenTTL":"5m0s","Name":"m","Type":"jwt"}]`},
		{"PUT /v1/acl/auth-method/m", `{"Name": "n"}`, "400 AuthMethod Name in URL and payload do not match"},
		{"PUT /v1/acl/binding-rule", `{"AuthMethod": "m", "BindType": "service", "BindName": "web"}`,
			`200 {"ID":"$7","Description":"","AuthMethod":"m","Selector":"","BindType":"service","BindName":"web"}`},
		{"GET /v1/acl/binding-rule/" + fixed, "", "404 Requested binding rule does not exist: ACL not found"},
		{"DELETE /v1/acl/auth-method/m", "", "200 true"},
		{"GET /v1/acl/binding-rules", "", "200 []"},
		{"POST /v1/acl/login", `{"AuthMethod": "m"}`, `403 ACL not found: auth method "m" not found`},
		{"POST /v1/acl/logout", "", "401 Supplied token does not exist"},
		{"POST /v1/acl/logout?token=$4", "", "403 Permission denied: token wasn't created via login"},

		{"GET /v1/acl/templated-policy/name/builtin/nope", "", "400 Invalid templated policy Name: builtin/nope"},
		{"POST /v1/acl/templated-policy/preview/builtin/service", `{"Name": "A"}`, `400 validation error for templated policy: "builtin/service": ` +
			`service identity "A" has an invalid name. Only lowercase alphanumeric characters, '-' and '_' are allowed`},
		{"POST /v1/internal/acl/authorize", `[{"Resource": "key", "Segment": "a", "Access": "read"}]`, `200 [{"Resource":"key","Segment":"a","Access":"read","Allow":true}]`},
		{"POST /v1/internal/acl/authorize", `[{"Resource": "bucket"}]`, `400 Invalid ACL resource requested: "bucket"`},

		{"PUT /v1/acl/bootstrap", `{"BootstrapSecret": "` + fixed + `"}`, `200 {"ID":"` + fixed + `","AccessorID":"$8","SecretID":"` + fixed + `",` +
			`"Description":"Bootstrap Token (Global Management)","Policies":[{"ID":"00000000-0000-0000-0000-000000000001","Name":"global-management"}],"Local":false}`},
		{"PUT /v1/acl/bootstrap", "", "403 Permission denied: ACL bootstrap no longer allowed (reset index: 13)"},

		{"PUT /v1/internal/ui/logout/0123456789abcdef?token=$4", "", "200 true"},
		{"GET /v1/internal/ui/logout/0123456789abcdef", "", "200 true"},
		{"GET /v1/internal/ui/logout/0123456789abcdeF", "", "200 false"},
		{"PUT /v1/internal/ui/logout/a:1?token=$4", "", "400 a login ID has 16 characters in base64url"},
	} {
		method, target, _ := strings.Cut(c.request, " ")
		for i, id := range known {
			target = strings.ReplaceAll(target, fmt.Sprint("$", i+1), id)
		}
		if got := name(statusAndBody(call(a, method, target, c.body))); got != c.want {
			t.Errorf("%s %s:\n%s, want\n%s", c.request, c.body, got, c.want)
		}
	}
}
