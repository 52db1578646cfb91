package config

import (
	"strings"
	"testing"
)

const firstSecret = "11111111-aaaa-4aaa-8aaa-111111111111"

func TestFirstACLs(t *testing.T) {
	hcl := `
	datacenter = "dc7"
	acl {
		enabled = true
		default_policy = "deny"
		bootstrap {
			policies { name = "app"  rules = "key_prefix \"app/\" { policy = \"write\" }" }
			policies { name = "ops"  rules = "operator = \"read\""  datacenters = ["dc7"] }
			tokens { secret_id = "` + firstSecret + `"  policies = ["app", "global-management"]  service_identities = ["web"]  node_identities = ["n1"] }
		}
	}`
	json := `{"datacenter": "dc7", "acl": {"enabled": true, "default_policy": "deny", "bootstrap": {
		"policies": [{"name": "app", "rules": "key_prefix \"app/\" { policy = \"write\" }"}, {"Name": "ops", "Rules": "operator = \"read\"", "Datacenters": ["dc7"]}],
		"tokens": {"SecretID": "` + firstSecret + `", "Policies": ["app", "global-management"], "ServiceIdentities": ["web"], "NodeIdentities": ["n1"]}}}}`
	for _, text := range []string{hcl, json} {
		rt := load(t, "-dev", "-hcl", text)
		policies, tokens := rt.ACL.FirstPolicies, rt.ACL.FirstTokens
		if len(policies) != 2 || policies[0].Name != "app" || policies[1].Datacenters[0] != "dc7" {
			t.Errorf("the policies are %+v", policies)
		}
		if len(tokens) != 1 {
			t.Fatalf("the tokens are %+v", tokens)
		}
		token := tokens[0]
		if token.SecretID != firstSecret || len(token.Policies) != 2 || token.Policies[1].Name != "global-management" ||
			token.ServiceIdentities[0].ServiceName != "web" || token.NodeIdentities[0].NodeName != "n1" || token.NodeIdentities[0].Datacenter != "dc7" {
			t.Errorf("the token is %+v", token)
		}
	}
}

func TestFirstACLMistakes(t *testing.T) {
	token := func(more string) string { return `tokens { secret_id = "` + firstSecret + `"  ` + more + ` }` }
	tests := map[string]struct{ hcl, want string }{
		"misspelt resource": {"policies {\nname = \"a\"\nrules = <<EOT\nkey \"a\" { policy = \"read\" }\n kye \"b\" { policy = \"read\" }\nEOT\n}", `acl.bootstrap.policies: the rules of policy "a": Failed to parse ACL rules: unknown resource "kye" at line 2, column 2: did you mean key?`},
		"misspelt key":      {`policies { nam = "a" }`, `did you mean "acl.bootstrap.policies.name"?`},
		"name":              {`policies { name = "a b" }`, "Only alphanumeric characters"},
		"same name":         {`policies { name = "a" } policies { name = "a" }`, `two policies with the name "a"`},
		"no secret":         {`tokens { description = "a" }`, "a token needs a secret_id"},
		"secret":            {`tokens { secret_id = "my-secret" }`, "secret_id is not a UUID"},
		"reserved":          {`tokens { secret_id = "00000000-0000-0000-0000-000000000009" }`, "reserved"},
		"accessor":          {token(`accessor_id = "` + firstSecret + `"`), "the accessor ID is not secret"},
		"same secret":       {token("") + " " + token(""), "another token has the same"},
		"unknown policy":    {`policies { name = "app" } ` + token(`policies = ["ap"]`), `[0]: there is no policy "ap" in acl.bootstrap.policies; did you mean "app"?`},
		"service":           {token(`service_identities = ["Web"]`), "invalid name"},
		"management twice":  {token("") + ` } tokens { initial_management = "` + firstSecret + `"`, "also acl.tokens.initial_management"},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			_, _, err := Load(args(t, "-dev", "-hcl", `acl { enabled = true  default_policy = "deny"  bootstrap { `+tt.hcl+` } }`))
			if err == nil || !strings.Contains(err.Error(), tt.want) {
				t.Fatalf("got %v, want %q", err, tt.want)
			}
			if strings.Contains(err.Error(), firstSecret) || strings.Contains(err.Error(), "my-secret") {
				t.Errorf("the error has the secret: %v", err)
			}
		})
	}
}

func TestFirstACLWarnings(t *testing.T) {
	token := func(policy string) string {
		return `bootstrap { tokens { secret_id = "` + firstSecret + `"  policies = ["` + policy + `"] } }`
	}
	for hcl, want := range map[string]string{
		`acl { ` + token("global-management") + ` }`:                                                 "no effect while ACLs are disabled",
		`acl { enabled = true  default_policy = "deny"  ` + token("builtin/global-read-only") + ` }`: "any client can obtain one",
		`acl { enabled = true  default_policy = "deny"  ` + token("global-management") + ` }`:        "",
	} {
		_, warnings, err := Load(args(t, "-dev", "-hcl", hcl))
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, w := range warnings {
			if strings.Contains(w.Text, "bootstrap") {
				got = append(got, w.Text)
			}
		}
		if text := strings.Join(got, "\n"); !strings.Contains(text, want) || want == "" && text != "" {
			t.Errorf("%s: warnings %q, want %q", hcl, text, want)
		}
	}
}
