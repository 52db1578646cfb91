package acl

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/actor-consul/consul/cmd/consul/cli/clitest"
)

// The answers of an agent about ACLs.
const (
	fakePolicy = `{"ID":"b1c5d7e9-0000-4000-8000-000000000001","Name":"app","Description":"reads app","Datacenters":["dc1","dc2"],` +
		`"Rules":"key_prefix \"app/\" {\n  policy = \"read\"\n}\n","Hash":"EjQ=","CreateIndex":7,"ModifyIndex":9}`
	fakePolicies = `[{"ID":"b1c5d7e9-0000-4000-8000-000000000001","Name":"app","Description":"reads app","Datacenters":["dc1","dc2"],"Hash":"EjQ=","CreateIndex":7,"ModifyIndex":9},` +
		`{"ID":"b1c5d7e9-0000-4000-8000-000000000002","Name":"two\u001b[2J","Description":"","Datacenters":null,"Hash":"EjQ=","CreateIndex":8,"ModifyIndex":8}]`
	fakeToken = `{"AccessorID":"4be56c77-0000-4000-8000-000000000001","SecretID":"869c6e91-0000-4000-8000-000000000001","Description":"one",` +
		`"Policies":[{"ID":"b1c5d7e9-0000-4000-8000-000000000001","Name":"app"}],"Roles":[{"ID":"57147d87-0000-4000-8000-000000000001","Name":"crew"}],` +
		`"ServiceIdentities":[{"ServiceName":"web"},{"ServiceName":"db","Datacenters":["dc1","dc2"]}],"NodeIdentities":[{"NodeName":"n1","Datacenter":"dc1"}],` +
		`"TemplatedPolicies":[{"TemplateName":"builtin/dns"},{"TemplateName":"builtin/service","TemplateVariables":{"Name":"api"}}],` +
		`"Local":true,"AuthMethod":"badge","CreateTime":"2026-01-02T03:04:05Z","ExpirationTime":"2026-01-03T03:04:05Z","Hash":"EjQ=","CreateIndex":12,"ModifyIndex":13}`
	fakeRole = `{"ID":"57147d87-0000-4000-8000-000000000001","Name":"crew","Description":"the crew","Policies":[{"ID":"b1c5d7e9-0000-4000-8000-000000000001","Name":"app"}],` +
		`"TemplatedPolicies":[{"TemplateName":"builtin/node","TemplateVariables":{"Name":"n2"}}],"Hash":"EjQ=","CreateIndex":3,"ModifyIndex":4}`
	fakeMethod = `{"Name":"badge","Type":"jwt","DisplayName":"Badge","Description":"keys","MaxTokenTTL":"5m0s","TokenLocality":"global",` +
		`"Config":{"BoundAudiences":["consul"]},"CreateIndex":5,"ModifyIndex":6}`
	fakeRule = `{"ID":"43cb72df-0000-4000-8000-000000000001","Description":"team","AuthMethod":"badge","Selector":"","BindType":"templated-policy",` +
		`"BindName":"builtin/service","BindVars":{"Name":"${value.team}"},"CreateIndex":5,"ModifyIndex":6}`
	fakeTemplates = `{"builtin/service":{"TemplateName":"builtin/service","Schema":"{\"properties\":{\"name\":{}},\"required\":[\"name\"]}",` +
		`"Template":"\nservice \"{{.Name}}\" {\n\tpolicy = \"write\"\n}","Description":"for a service"},` +
		`"builtin/node":{"TemplateName":"builtin/node","Schema":"","Template":"\nnode \"{{.Name}}\" {\n\tpolicy = \"write\"\n}","Description":"for a node"},` +
		`"builtin/dns":{"TemplateName":"builtin/dns","Schema":"","Template":"\nnode_prefix \"\" {\n\tpolicy = \"read\"\n}","Description":"for DNS"}}`
)

func runACL(t *testing.T, line string, answers map[string]string) (status int, stdout, stderr string, requests []string) {
	t.Helper()
	return clitest.Run(t, Commands, line, answers)
}

const (
	policyID, policyRoute = "b1c5d7e9-0000-4000-8000-000000000001", "/v1/acl/policy/b1c5d7e9-0000-4000-8000-000000000001"
	roleID, roleRoute     = "57147d87-0000-4000-8000-000000000001", "/v1/acl/role/57147d87-0000-4000-8000-000000000001"
	tokenID, tokenRoute   = "4be56c77-0000-4000-8000-000000000001", "/v1/acl/token/4be56c77-0000-4000-8000-000000000001"
	ruleID, ruleRoute     = "43cb72df-0000-4000-8000-000000000001", "/v1/acl/binding-rule/43cb72df-0000-4000-8000-000000000001"
)

// TestACLWrites checks what the commands send.
func TestACLWrites(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{
		"app.hcl": `key "a" { policy = "read" }`, "method.json": `{"BoundAudiences": ["consul"]}`, "secret": "s3cr3t\n",
		"tpl.hcl": "TemplatedPolicy \"builtin/dns\" {}\nTemplatedPolicy \"builtin/service\" {\n  Name = \"api\"\n}\n",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	t.Chdir(dir)
	answers := map[string]string{
		"PUT /v1/agent/token/agent_recovery": "", "PUT /v1/agent/token/default": "",
		"GET /v1/acl/policies": fakePolicies, "GET /v1/acl/policy/name/app": fakePolicy, "GET " + policyRoute: fakePolicy,
		"PUT /v1/acl/policy": fakePolicy, "PUT " + policyRoute: fakePolicy, "DELETE " + policyRoute: "true",
		"GET /v1/acl/roles": "[" + fakeRole + "]", "GET /v1/acl/role/name/crew": fakeRole, "GET " + roleRoute: fakeRole,
		"PUT /v1/acl/role": fakeRole, "PUT " + roleRoute: fakeRole, "DELETE " + roleRoute: "true",
		"GET /v1/acl/tokens": "[" + fakeToken + "]", "GET " + tokenRoute: fakeToken, "PUT /v1/acl/token": fakeToken, "PUT " + tokenRoute: fakeToken,
		"PUT " + tokenRoute + "/clone": fakeToken, "DELETE " + tokenRoute: "true", "DELETE /v1/acl/token/" + anonymousTokenID: "true",
		"PUT /v1/acl/auth-method": fakeMethod, "GET /v1/acl/auth-method/badge": fakeMethod, "PUT /v1/acl/auth-method/badge": fakeMethod,
		"DELETE /v1/acl/auth-method/badge": "true",
		"GET /v1/acl/binding-rules":        "[" + fakeRule + "]", "PUT /v1/acl/binding-rule": fakeRule, "GET " + ruleRoute: fakeRule,
		"PUT " + ruleRoute: fakeRule, "DELETE " + ruleRoute: "true",
		"POST /v1/acl/templated-policy/preview/builtin/service": fakePolicy, "POST /v1/acl/logout": "",
	}
	const noIndex = `"CreateIndex":0,"ModifyIndex":0`
	for _, tt := range []struct{ line, request string }{ // the last request, without what the objects of the table above have
		{"acl set-agent-token recovery @secret", `PUT /v1/agent/token/agent_recovery {"Token":"s3cr3t"}`},
		{"acl set-agent-token default s", `PUT /v1/agent/token/default {"Token":"s"}`},

		{"acl policy create -name=app -description=reads_app -rules=@app.hcl -valid-datacenter=dc1 -valid-datacenter=dc2 -datacenter=dc3",
			`PUT /v1/acl/policy?dc=dc3 {"ID":"","Name":"app","Description":"reads app","Rules":"key \"a\" { policy = \"read\" }","Datacenters":["dc1","dc2"],"Hash":null,` + noIndex + "}"},
		{"acl policy update -name=app -description=", `PUT ` + policyRoute + ` {"ID":"` + policyID + `","Name":"app","Description":"",` +
			`"Rules":"key_prefix \"app/\" {\n  policy = \"read\"\n}\n","Datacenters":["dc1","dc2"],"Hash":"EjQ=","CreateIndex":7,"ModifyIndex":9}`},
		{"acl policy update -id=b1c5d7e9-0000-4000-8000-000000000001 -name=b -no-merge", `PUT ` + policyRoute + ` {"ID":"` + policyID + `","Name":"b","Description":"","Rules":"","Datacenters":null,"Hash":null,` + noIndex + "}"},
		{"acl policy delete -id=app", "DELETE " + policyRoute},

		{"acl role create -name=crew -policy-name=app -policy-id=" + policyID + " -service-identity=web -node-identity=n1:dc1 -templated-policy=builtin/node -var=name:n2",
			`PUT /v1/acl/role {"ID":"","Name":"crew","Description":"","Policies":[{"ID":"","Name":"app"},{"ID":"` + policyID + `","Name":""}],"ServiceIdentities":[{"ServiceName":"web"}],` +
				`"NodeIdentities":[{"NodeName":"n1","Datacenter":"dc1"}],"TemplatedPolicies":[{"TemplateName":"builtin/node","TemplateVariables":{"Name":"n2"}}],"Hash":null,` + noIndex + "}"},
		{"acl role update -id=57147d87 -policy-name=more -replace-templated-policy=builtin/dns",
			`PUT ` + roleRoute + ` {"ID":"` + roleID + `","Name":"crew","Description":"the crew","Policies":[{"ID":"` + policyID + `","Name":"app"},{"ID":"","Name":"more"}],` +
				`"TemplatedPolicies":[{"TemplateName":"builtin/dns"}],"Hash":"EjQ=","CreateIndex":3,"ModifyIndex":4}`},
		{"acl role update -id=57147d87 -name=b -policy-name=more -no-merge",
			`PUT ` + roleRoute + ` {"ID":"` + roleID + `","Name":"b","Description":"","Policies":[{"ID":"","Name":"more"}],"Hash":null,` + noIndex + "}"},
		{"acl role delete -name=crew", "DELETE " + roleRoute},

		{"acl token create -templated-policy-file=tpl.hcl -expires-ttl=1h -local", `PUT /v1/acl/token {` + noIndex + `,"AccessorID":"","SecretID":"","Description":"",` +
			`"TemplatedPolicies":[{"TemplateName":"builtin/dns","TemplateVariables":{"Name":""}},{"TemplateName":"builtin/service","TemplateVariables":{"Name":"api"}}],` +
			`"Local":true,"ExpirationTTL":3600000000000,"CreateTime":"0001-01-01T00:00:00Z"}`},
		{"acl token clone -accessor-id=4be5 -description=twin", `PUT ` + tokenRoute + `/clone {"Description":"twin"}`},
		{"acl token delete -accessor-id=anonymous", "DELETE /v1/acl/token/" + anonymousTokenID},

		{"acl auth-method create -name=badge -type=jwt -max-token-ttl=5m -config=@method.json",
			`PUT /v1/acl/auth-method {"MaxTokenTTL":"5m0s","Name":"badge","Type":"jwt","Config":{"BoundAudiences":["consul"]},` + noIndex + "}"},
		{"acl auth-method create -name=pods -type=kubernetes -kubernetes-host=h -kubernetes-ca-cert=@secret -kubernetes-service-account-jwt=j",
			`PUT /v1/acl/auth-method {"Name":"pods","Type":"kubernetes","Config":{"CACert":"s3cr3t\n","Host":"h","ServiceAccountJWT":"j"},` + noIndex + "}"},
		{"acl auth-method update -name=badge -description=b", `PUT /v1/acl/auth-method/badge {"MaxTokenTTL":"5m0s","Name":"badge","Type":"jwt","DisplayName":"Badge","Description":"b",` +
			`"TokenLocality":"global","Config":{"BoundAudiences":["consul"]},"CreateIndex":5,"ModifyIndex":6}`},
		{"acl auth-method update -name=badge -config=@method.json -no-merge",
			`PUT /v1/acl/auth-method/badge {"Name":"badge","Type":"jwt","Config":{"BoundAudiences":["consul"]},` + noIndex + "}"},
		{"acl auth-method delete -name=badge", "DELETE /v1/acl/auth-method/badge"},

		{"acl binding-rule create -method=badge -bind-name=crew", `PUT /v1/acl/binding-rule {"ID":"","Description":"","AuthMethod":"badge","Selector":"","BindType":"service","BindName":"crew",` + noIndex + "}"},
		{"acl binding-rule update -id=43cb -description=b", `PUT ` + ruleRoute + ` {"ID":"` + ruleID + `","Description":"b","AuthMethod":"badge","Selector":"","BindType":"templated-policy",` +
			`"BindName":"builtin/service","BindVars":{"Name":"${value.team}"},"CreateIndex":5,"ModifyIndex":6}`},
		{"acl binding-rule delete -id=43cb", "DELETE " + ruleRoute},
		{"acl templated-policy preview -name=builtin/service -var=Name:api", `POST /v1/acl/templated-policy/preview/builtin/service {"Name":"api"}`},
		{"logout", "POST /v1/acl/logout"},
	} {
		status, _, stderr, requests := runACL(t, tt.line, answers)
		if status != 0 || stderr != "" || len(requests) == 0 || requests[len(requests)-1] != tt.request {
			t.Errorf("%s: exit status %d, stderr %q, requests\n%s\nwant\n%s", tt.line, status, stderr, strings.Join(requests, "\n"), tt.request)
		}
	}
}

// TestTokenUpdate checks which rights a token has after an update.
func TestTokenUpdate(t *testing.T) {
	const (
		before = `"Policies":[{"ID":"p1","Name":"app"}],"ServiceIdentities":[{"ServiceName":"web"}]`
		merged = "merge-policies is deprecated and will be removed in a future Consul version. Use `append-policy-name` or `append-policy-id` instead.\n"
	)
	for flags, tt := range map[string]struct{ rights, stderr string }{
		"-description=b":                            {before, ""}, // Consul removes the service identities
		"-policy-name=b":                            {`"Policies":[{"ID":"","Name":"b"}],"ServiceIdentities":[{"ServiceName":"web"}]`, ""},
		"-append-policy-name=b":                     {`"Policies":[{"ID":"p1","Name":"app"},{"ID":"","Name":"b"}],"ServiceIdentities":[{"ServiceName":"web"}]`, ""},
		"-append-policy-name=app":                   {`"Policies":[{"ID":"","Name":"app"}],"ServiceIdentities":[{"ServiceName":"web"}]`, ""},
		"-merge-policies -policy-name=b":            {`"Policies":[{"ID":"p1","Name":"app"},{"ID":"","Name":"b"}],"ServiceIdentities":[{"ServiceName":"web"}]`, merged},
		"-service-identity=db":                      {`"Policies":[{"ID":"p1","Name":"app"}],"ServiceIdentities":[{"ServiceName":"db"}]`, ""},
		"-append-service-identity=web:dc1":          {`"Policies":[{"ID":"p1","Name":"app"}],"ServiceIdentities":[{"ServiceName":"web","Datacenters":["dc1"]}]`, ""},
		"-append-templated-policy=builtin/dns":      {before + `,"TemplatedPolicies":[{"TemplateName":"builtin/dns"}]`, ""},
		"-role-name=crew -append-node-identity=n:d": {`"Policies":[{"ID":"p1","Name":"app"}],"Roles":[{"ID":"","Name":"crew"}],"ServiceIdentities":[{"ServiceName":"web"}],"NodeIdentities":[{"NodeName":"n","Datacenter":"d"}]`, ""},
	} {
		answers := map[string]string{"GET " + tokenRoute: `{"AccessorID":"` + tokenID + `",` + before + `}`, "PUT " + tokenRoute: fakeToken}
		status, _, stderr, requests := runACL(t, "acl token update -accessor-id="+tokenID+" "+flags, answers)
		if status != 0 || stderr != tt.stderr || !strings.Contains(requests[len(requests)-1], tt.rights+`,"Local"`) {
			t.Errorf("%s: exit status %d, stderr %q, requests\n%s\nwant %s", flags, status, stderr, strings.Join(requests, "\n"), tt.rights)
		}
	}
}

// TestACLErrors compares the errors with those of Consul 1.19.2, to which advice is added.
func TestACLErrors(t *testing.T) {
	const unexpected = "Unexpected response code: "
	answers := map[string]string{
		"GET /v1/acl/policies": fakePolicies, "GET /v1/acl/roles": "[" + fakeRole + "]", "GET /v1/acl/policy/name/ap": "!404 ",
		"GET /v1/acl/policy/name/other": "!404 ", "GET /v1/acl/role/name/crwe": "!404 ", "GET /v1/acl/auth-method/bagde": "!404 ",
		"GET /v1/acl/auth-methods": "[" + fakeMethod + "]", "PUT /v1/acl/token": `!No such ACL policy with name "ap"`,
		"GET /v1/acl/tokens":    "!403 Permission denied: anonymous token lacks permission 'acl:read'.",
		"GET " + policyRoute:    "!403 ACL not found",
		"PUT /v1/acl/bootstrap": "!403 Permission denied: ACL bootstrap no longer allowed (reset index: 13)",
		"PUT /v1/acl/role":      "!templated policy with an invalid templated name: builtin/servce for this role", "GET /v1/acl/templated-policies": fakeTemplates,
		"PUT /v1/acl/policy":      "!401 ACL support disabled",
		"PUT /v1/agent/token/dns": `!403 Permission denied: token with AccessorID 'a' lacks permission 'agent:write' on "box7"`,
	}
	for _, tt := range []struct{ line, stderr string }{
		{"acl policy read", "Must specify either the -id or -name parameters\n"},
		{"acl policy read -name=other", "Error policy not found: other\n"},
		{"acl policy read -name=ap", "Error policy not found: ap; did you mean \"app\"?\n"},
		{"acl policy read -id=b1c5", "Error determining policy ID: Partial policy ID is not unique\n"},
		{"acl policy read -id=c", "Error determining policy ID: No such policy ID with prefix: c\n"},
		{"acl policy read -id=" + policyID, `Error reading policy "id:` + policyID + `": ` + unexpected + "403 (ACL not found)\n" +
			"No token has this secret ID. Pass another token with -token, -token-file or CONSUL_HTTP_TOKEN.\n"},
		{"acl policy update -id=" + policyID + " -rules=", "-rules is empty, which would erase the policy's rules: check the variable or file, or add -no-merge to erase them\n"},
		{"acl policy update -name=other", "Error determining policy ID: No such policy with name: other\n"},
		{"acl policy create -name=a -rules=@nofile", "Error loading rules: Failed to read file: open nofile: no such file or directory\n"},
		{"acl policy create -name=a -rules=acl.go", "Error loading rules: acl.go is a file: use @acl.go to read it\n"},
		{"acl policy create -name=a", "Failed to create new policy: " + unexpected + "401 (ACL support disabled)\n" +
			"Set acl.enabled = true and acl.default_policy on all servers, remove acl.enabled = false from this agent, and restart them.\n"},
		{"acl role read -name=crwe", "Role not found with name \"crwe\"; did you mean \"crew\"?\n"},
		{"acl role create -name=none", "Cannot create a role without specifying -policy-name, -policy-id, -service-identity, -node-identity, -templated-policy-file or -templated-policy at least once\n"},
		{"acl token create", "Cannot create a token without specifying -policy-name, -policy-id, -role-name, -role-id, -service-identity, -node-identity, -templated-policy, or -templated-policy-file at least once\n"},
		{"acl token create -policy-name=ap", "Failed to create new token: " + unexpected + "500 (No such ACL policy with name \"ap\"); did you mean \"app\"?\n"},
		{"acl role create -name=a -templated-policy=builtin/servce", "Failed to create new role: " + unexpected +
			"500 (templated policy with an invalid templated name: builtin/servce for this role); did you mean \"builtin/service\"?\n"},
		{"acl token create -node-identity=n1", "Malformed -node-identity argument: \"n1\"\n"},
		{"acl token create -service-identity=web:", "Malformed -service-identity argument: \"web:\"\n"},
		{"acl token create -templated-policy-file=nofile", "Failed to read file: open nofile: no such file or directory\n"},
		{"acl token read -self -expanded", "Cannot use both -expanded and -self. Instead, use -expanded and -accessor-id=<accessor id>.\n"},
		{"acl token update -accessor-id=" + tokenID + " -role-id=a -append-role-name=b",
			"Cannot combine the use of role-name/role-id with append- variants: the first replaces the token's links, the second adds to them\n"},
		{"acl token list", "Failed to retrieve the token list: " + unexpected + "403 (Permission denied: anonymous token lacks permission 'acl:read'.)\n" +
			"The token needs a policy with this rule: acl = \"read\". Pass another token with -token, -token-file or CONSUL_HTTP_TOKEN.\n"},
		{"acl bootstrap", "Failed ACL bootstrapping: " + unexpected + "403 (Permission denied: ACL bootstrap no longer allowed (reset index: 13))\n" +
			resetSteps("13", leaderPlace{}) + "\n"},
		{"acl bootstrap - extra", "This command takes up to one argument\n"},
		{"acl set-agent-token dns s", "Failed to set ACL token \"dns\": " + unexpected + "403 (Permission denied: token with AccessorID 'a' lacks permission 'agent:write' on \"box7\")\n" +
			"The token needs a policy with this rule: agent \"box7\" { policy = \"write\" }. Pass another token with -token, -token-file or CONSUL_HTTP_TOKEN.\n"},
		{"acl set-agent-token nope s", "Unknown token type\n"},
		{"acl auth-method read -name=bagde", "Auth method not found with name \"bagde\"; did you mean \"badge\"?\n"},
		{"acl auth-method create -type=kubernetes -name=kube", "Missing required '-kubernetes-host' flag\n"},
		{"acl templated-policy preview", "Cannot preview a templated policy without specifying -name or -file\n"},
		{"login -bearer-token-file=jwt -token-sink-file=sink", "Missing required '-method' flag\n"},
		{"login -method=badge -bearer-token-file=nofile -token-sink-file=sink", "open nofile: no such file or directory\n"},
	} {
		if status, stdout, stderr, _ := runACL(t, tt.line, answers); status != 1 || stdout != "" || stderr != tt.stderr {
			t.Errorf("%s: exit status %d, stdout %q, stderr\n%s\nwant\n%s", tt.line, status, stdout, stderr, tt.stderr)
		}
	}
}

func TestMissingFlagShowsHelp(t *testing.T) {
	status, _, stderr, _ := runACL(t, "acl policy create -rules=x", nil)
	if status != 1 || !strings.HasPrefix(stderr, "Missing required '-name' flag\nUsage: consul acl policy create -name NAME [options]\n") {
		t.Errorf("exit status %d, stderr %q", status, stderr)
	}
}

func TestACLExplain(t *testing.T) {
	const answer = `{"Allowed":true,"Right":"key:read on \"app/a\"","Policy":"app","Rule":"key_prefix \"app/\" { policy = \"read\" }","Default":false}`
	for _, tt := range []struct {
		line, answer, request string
		status                int
		output                string
	}{
		{"acl explain key:read app/a", answer, "GET /v1/acl/explain?access=read&name=app%2Fa&resource=key", 0,
			"Allowed: key:read on \"app/a\"\nPolicy:  app\nRule:    key_prefix \"app/\" { policy = \"read\" }\n"},
		{"acl explain -accessor=" + tokenID + " key:write on b", `{"Right":"key:write on \"b\"","Default":true}`,
			"GET /v1/acl/explain?access=write&accessor=" + tokenID + "&name=b&resource=key", 1,
			"Denied:  key:write on \"b\"\nRule:    none matches, so default_policy decides\nMissing: key \"b\" { policy = \"write\" }\n"},
		{"acl explain acl:read", "!403 ACL not found", "GET /v1/acl/explain?access=read&resource=acl", 2, ""},
		{"acl explain acl:read", "!404 ", "GET /v1/acl/explain?access=read&resource=acl", 2, ""},
		{"acl explain app/a", "", "", 2, ""},
	} {
		status, stdout, stderr, requests := runACL(t, tt.line, map[string]string{"GET /v1/acl/explain": tt.answer})
		if status != tt.status || stdout != tt.output || strings.Join(requests, "\n") != tt.request {
			t.Errorf("%s: exit status %d, stderr %q, requests %q, output\n%s", tt.line, status, stderr, requests, stdout)
		}
	}
}

// TestLogin checks that the token is in the file and nowhere else, and that the old one is not sent.
func TestLogin(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	if err := os.WriteFile("jwt", []byte("bearer\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	answers := map[string]string{"POST /v1/acl/login": fakeToken}
	status, stdout, stderr, requests := runACL(t, "login -method=badge -type=jwt -bearer-token-file=jwt -token-sink-file=new/sink -meta=pod=a", answers)
	secret, err := os.ReadFile("new/sink")
	if status != 0 || stdout+stderr != "" || err != nil || string(secret) != "869c6e91-0000-4000-8000-000000000001" {
		t.Errorf("exit status %d, output %q, file %q, %v", status, stdout+stderr, secret, err)
	}
	want := `POST /v1/acl/login {"AuthMethod":"badge","BearerToken":"bearer","Meta":{"pod":"a"}}`
	if got := strings.Join(requests, "\n"); got != want {
		t.Errorf("requests %s, want %s", got, want)
	}
	if info, err := os.Stat("new/sink"); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("file %v, %v", info, err)
	}
	status, _, stderr, _ = runACL(t, "login -method=badge -bearer-token-file=jwt -token-sink-file=sink", map[string]string{"POST /v1/acl/login": "!403 Permission denied"})
	if _, err := os.Stat("sink"); status != 1 || stderr != "Error logging in: Unexpected response code: 403 (Permission denied)\n" || err == nil {
		t.Errorf("exit status %d, stderr %q, file %v", status, stderr, err)
	}
}

func TestEnterpriseFlags(t *testing.T) {
	answers := map[string]string{"GET /v1/acl/policies": "[]"}
	if status, _, stderr, _ := runACL(t, "acl policy list -namespace= -partition=default", answers); status != 0 {
		t.Errorf("exit status %d, stderr %q", status, stderr)
	}
	status, _, stderr, _ := runACL(t, "acl policy list -namespace=team", answers)
	if status != 1 || !strings.Contains(stderr, "namespaces are a Consul Enterprise feature") {
		t.Errorf("exit status %d, stderr %q", status, stderr)
	}
}
