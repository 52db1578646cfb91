package ui

import (
	"encoding/json"
	"html"
	"io"
	"maps"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/actor-consul/consul/messages/wire"
)

// withAccess adds a token, a policy, a role and an auth method to the answers of an API. All have the name.
func withAccess(api *fakeAPI, name string) *fakeAPI {
	link := []wire.ACLLink{{ID: "p", Name: name}}
	ids := wire.ACLIdentities{
		ServiceIdentities: []*wire.ACLServiceIdentity{{ServiceName: name, Datacenters: []string{"dc1"}}}, NodeIdentities: []*wire.ACLNodeIdentity{{NodeName: name, Datacenter: "dc1"}},
		TemplatedPolicies: []*wire.ACLTemplatedPolicy{{TemplateName: "builtin/dns"}},
	}
	ends := time.Now().Add(3 * time.Hour)
	t := &wire.ACLToken{AccessorID: "t", SecretID: "s3cret", Description: name, Policies: link, Roles: []wire.ACLLink{{ID: "r", Name: name}}, ACLIdentities: ids, ExpirationTime: &ends}
	t.ModifyIndex = 7
	p := &wire.ACLPolicy{ID: "p", Name: name, Description: name, Rules: name}
	p.ModifyIndex = 7
	role := &wire.ACLRole{ID: "r", Name: name, Description: name, Policies: link, ACLIdentities: ids}
	role.ModifyIndex = 7
	bound := &wire.ACLBindingRule{ID: "b", AuthMethod: "m", BindType: wire.ACLBindPolicy, BindName: name, Selector: name}
	bound.ModifyIndex = 7
	method := &wire.ACLAuthMethod{Name: "m", Type: "jwt", Description: name, MaxTokenTTL: time.Hour, Config: map[string]any{"Issuer": name, "ClaimMappings": map[string]any{"t": name}}}
	method.ModifyIndex = 7
	for path, answer := range map[string]any{
		"/v1/acl/tokens": []any{t}, "/v1/acl/token/t": struct {
			*wire.ACLToken
			wire.ACLExpandedToken
		}{t, wire.ACLExpandedToken{ExpandedPolicies: []*wire.ACLPolicy{p}, AgentACLDefaultPolicy: "deny"}},
		"/v1/acl/policies": []any{p}, "/v1/acl/policy/p": p, "/v1/acl/policy": p, "/v1/acl/policy/name/" + name: p,
		"/v1/acl/roles": []any{role}, "/v1/acl/role/r": role, "/v1/acl/role": role,
		"/v1/acl/binding-rules": []any{bound}, "/v1/acl/auth-methods": []any{method.Stub()}, "/v1/acl/auth-method/m": method, "/v1/acl/binding-rule/b": bound,
		"/v1/acl/explain": &wire.ACLExplanation{Right: `key:write on "a"`, Rule: `key "a" { policy = "deny" }`, Policy: name},
	} {
		api.answers[path] = answer
	}
	return api
}

var accessTests = map[string]string{ // the texts that a page shows in this order
	"acls/tokens":                                   `aria-current="page">Tokens|web</a>|role |service |node |builtin/dns|expires |in 3 hours`,
	"acls/tokens?filter=WEB+dns":                    `expires `,
	"acls/tokens?filter=db":                         `No token matches`,
	"acls/tokens/t":                                 `<h1>web|/edit">Edit|?secret=show">Show</a>|<pre>web</pre>|is denied`,
	"acls/tokens/t?secret=show":                     `s3cret`,
	"acls/tokens/t/edit":                            `name="index"|value="p" checked|value="r" checked|web:dc1</textarea>|builtin/dns</textarea>`,
	"acls/tokens/create":                            `value="p">|name="ttl"`,
	"acls/tokens/t/clone":                           `value="web"`,
	"acls/tokens/t/delete":                          `Delete the token web?|lose access immediately|Keep it`,
	"acls/policies":                                 `acls/policies/p">web`,
	"acls/policies?filter=db":                       `No policy matches`,
	"acls/policies/p":                               `<pre class="rules">web</pre>|1 token|1 role|through <a`,
	"acls/policies/p/edit":                          `web</textarea>`,
	"acls/policies/create":                          `Create a policy</h1>`,
	"acls/policies/p/delete":                        `Delete the policy web?|1 token|1 role|Keep it`,
	"acls/roles":                                    `acls/roles/r">web|node `,
	"acls/roles/r":                                  `<h1>web|1 token`,
	"acls/roles/r/edit":                             `value="p" checked`,
	"acls/roles/create":                             `value="p">`,
	"acls/roles/r/delete":                           `Delete the role web?|1 token`,
	"acls/auth-methods":                             `auth-methods/m">m</a>|jwt`,
	"acls/auth-methods/m":                           `after 1h|&#34;Issuer&#34;: &#34;web&#34;|policy <a href="/ui/dc1/acls/policies/p">web|if <code>web|/acls/auth-methods/m/rules/b/edit`,
	"acls/auth-methods/~/create":                    `aria-current="page">Auth methods|Create an auth method</h1>`,
	"acls/auth-methods/m/edit":                      `name="index"|value="web"|value="1h"|&#34;Issuer&#34;: &#34;web&#34;`,
	"acls/auth-methods/m/delete":                    `Delete the auth method m?|1 token|1 binding rule|if <code>web|Keep it`,
	"acls/auth-methods/m/rules/create":              `Add a binding rule to m|value.web == &#34;web&#34;`,
	"acls/auth-methods/m/rules/b/edit":              `name="index"|web</textarea>|selected>policy|value="web"`,
	"acls/auth-methods/m/rules/b/delete":            `Delete the binding rule for policy web?|New logins through m|Keep it`,
	"acls/explain":                                  `Explain</button>`,
	"acls/explain?resource=key&access=write&name=a": `denied|policies/p">web</a>|A "deny" overrides|key &#34;a&#34; { policy = &#34;write&#34; }`,
	"acls/bootstrap":                                `Create the first token`,
}

func TestAccessPages(t *testing.T) {
	h := handler(withAccess(cluster("web"), "web"))
	for target, want := range accessTests {
		shows(t, get(h, "/ui/dc1/"+target, "Cookie", loginWith("x")).Body.String(), target, want)
	}
	self := map[string]any{"AccessorID": "t", "SecretID": "x", "Description": "me", "Policies": []any{map[string]string{"ID": "p", "Name": "mine"}}}
	api := &fakeAPI{answers: map[string]any{"/v1/acl/token/self": self, "/v1/acl/explain": &wire.ACLExplanation{Allowed: true, Policy: "mine", Rule: "r"}}}
	shows(t, get(handler(api), "/ui/dc1/acls/tokens/self", "Cookie", loginWith("x")).Body.String(), "the own token", `logged in with this token|mine</a>|/ui/dc1/acls/explain">Explain its permissions`)
	shows(t, get(handler(api), "/ui/dc1/acls/explain?resource=key&access=read&name=a", "Cookie", loginWith("x")).Body.String(), "a right of the own token", `allowed|By this rule of the policy mine`)
	if text := get(h, "/ui/dc1/acls/tokens/t", "Cookie", loginWith("x")).Body.String(); strings.Contains(text, "s3cret") {
		t.Error("the page shows a secret that nobody has asked for")
	}
}

func TestTokenOwnerIsShown(t *testing.T) {
	api := withAccess(cluster("web"), "web")
	api.answers["/v1/acl/tokens"].([]any)[0].(*wire.ACLToken).Name = "leaver@example.com"
	h := handler(api)
	for _, page := range []string{"tokens", "tokens?filter=leaver", "tokens/t", "tokens/t/edit", "tokens/t/delete", "policies/p", "roles/r"} {
		shows(t, get(h, "/ui/dc1/acls/"+page, "Cookie", loginWith("x")).Body.String(), page, "leaver@example.com (web)")
	}
}

// shows checks that a page has texts in this order. They are separated by |.
func shows(t *testing.T, text, page, wants string) {
	t.Helper()
	rest := text
	for want := range strings.SplitSeq(wants, "|") {
		_, after, found := strings.Cut(rest, want)
		if !found {
			t.Errorf("%s does not show %q there:\n%s", page, want, text)
			return
		}
		rest = after
	}
}

func TestHostileAccess(t *testing.T) {
	h := handler(withAccess(cluster(hostile), hostile))
	for target := range accessTests {
		text := get(h, "/ui/dc1/"+target, "Cookie", loginWith("x")).Body.String()
		if strings.Contains(text, "<script>") || strings.Contains(text, "<img src=x") || strings.Contains(text, `"'>`) {
			t.Errorf("%s has markup of a user:\n%s", target, text)
		}
		if !strings.Contains(html.UnescapeString(text), hostile) {
			t.Errorf("%s does not show the text", target)
		}
	}
}

// recorded returns a handler of pages, and the body of the last PUT or DELETE that the API got.
func recorded(api *fakeAPI) (http.Handler, *string) {
	sent := new(string)
	return handler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet && !isLocal(r.URL.Path) || r.Method == http.MethodPut {
			body, _ := io.ReadAll(r.Body)
			*sent = r.Method + " " + r.URL.RequestURI() + " " + string(body)
		}
		api.ServeHTTP(w, r)
	})), sent
}

// withVersion returns a form with the version that its page has now, unless it has another.
func withVersion(h http.Handler, page string, form url.Values) url.Values {
	sent := url.Values{"index": filledIn(get(h, page).Body.String())["index"]}
	maps.Copy(sent, form)
	return sent
}

func TestAccessChanges(t *testing.T) {
	api := withAccess(cluster("web"), "web")
	api.answers["/v1/acl/token"] = api.answers["/v1/acl/token/t"]
	api.answers["/v1/acl/token/t/clone"] = api.answers["/v1/acl/token/t"]
	api.answers["/v1/acl/bootstrap"] = api.answers["/v1/acl/token/t"]
	api.answers["/v1/acl/auth-method"] = true
	h, sent := recorded(api)
	rights := url.Values{"description": {" d "}, "policy": {"p", "q"}, "role": {"r"}, "services": {"web:dc1,dc2\r\n\r\ndb"}, "nodes": {"oak"}, "name": {"web"}, "templates": {"builtin/service web:dc2"}}
	rightsSent := `"Policies":[{"ID":"p","Name":""},{"ID":"q","Name":""}]|"ServiceIdentities":[{"ServiceName":"web","Datacenters":["dc1","dc2"]},{"ServiceName":"db"}]|{"NodeName":"oak","Datacenter":"dc1"}|{"TemplateName":"builtin/service","TemplateVariables":{"name":"web"},"Datacenters":["dc2"]}`
	tests := []struct {
		page string
		form url.Values
		sent string // in this order
		next string
	}{
		{"acls/tokens/t/edit", rights, "PUT /v1/acl/token/t?|\"AccessorID\":\"t\"|\"Description\":\"d\"|" + rightsSent, "acls/tokens/t"},
		{"acls/tokens/create", url.Values{"ttl": {"8 h"}, "local": {"1"}}, `PUT /v1/acl/token?|"Local":true|"ExpirationTTL":28800000000000`, "acls/tokens/t?secret=show"},
		{"acls/tokens/t/clone", url.Values{"description": {"copy"}}, `PUT /v1/acl/token/t|clone?|{"Description":"copy"}`, "acls/tokens/t?secret=show"},
		{"acls/tokens/t/delete", nil, `DELETE /v1/acl/token/t?`, "acls/tokens"},
		{"acls/policies/create", url.Values{"name": {"n"}, "rules": {"a\r\nb"}, "datacenters": {"dc1, dc2"}}, `PUT /v1/acl/policy?|"Rules":"a\nb"|["dc1","dc2"]`, "acls/policies/p"},
		{"acls/policies/p/edit", url.Values{"name": {"n"}, "anyway": {"n"}}, `PUT /v1/acl/policy/p?|"ID":"p","Name":"n"`, "acls/policies/p"},
		{"acls/policies/p/delete", nil, `DELETE /v1/acl/policy/p?`, "acls/policies"},
		{"acls/roles/r/edit", rights, "PUT /v1/acl/role/r?|\"Description\":\"d\"|" + rightsSent, "acls/roles/r"},
		{"acls/roles/r/delete", nil, `DELETE /v1/acl/role/r?`, "acls/roles"},
		{"acls/auth-methods/m/edit", url.Values{"ttl": {"90m"}, "config": {"{}"}}, `PUT /v1/acl/auth-method?|"MaxTokenTTL":"1h30m0s","Name":"m","Type":"jwt"|"Config":{}`, "acls/auth-methods/m"},
		{"acls/auth-methods/m/delete", nil, `DELETE /v1/acl/auth-method/m?`, "acls/auth-methods"},
		{"acls/auth-methods/m/rules/b/edit", url.Values{"type": {"role"}, "gives": {" r "}}, `PUT /v1/acl/binding-rule/b?|"ID":"b"|"AuthMethod":"m"|"BindType":"role","BindName":"r"`, "acls/auth-methods/m"},
		{"acls/auth-methods/m/rules/b/delete", nil, `DELETE /v1/acl/binding-rule/b?`, "acls/auth-methods/m"},
		{"acls/bootstrap", nil, `PUT /v1/acl/bootstrap?`, "acls/tokens/t?secret=show"},
	}
	for _, tt := range tests {
		got := post(h, "/ui/dc1/"+tt.page, withVersion(h, "/ui/dc1/"+tt.page, tt.form))
		if got.Code != http.StatusSeeOther || got.Header().Get("Location") != "/ui/dc1/"+tt.next {
			t.Errorf("%s: %d to %q, want %q: %s", tt.page, got.Code, got.Header().Get("Location"), tt.next, got.Body)
		}
		shows(t, *sent, tt.page, tt.sent)
	}
}

// TestRefusedAccess checks what a page says about a change that the API refuses, and that nothing of what the user has
// typed is lost.
func TestRefusedAccess(t *testing.T) {
	api := withAccess(cluster("web"), "web")
	api.answers["/v1/acl/policy"] = `500 Failed to parse ACL rules: unknown resource "ke" at line 2, column 3: did you mean key?`
	h, sent := recorded(api)
	got := post(h, "/ui/dc1/acls/policies/create", url.Values{"name": {"n"}, "rules": {"# mine\r\n  ke \"a\" {}"}})
	shows(t, html.UnescapeString(got.Body.String()), "a mistake in rules", "did you mean key?|2:   ke \"a\" {}\n     ^</pre>|value=\"n\"|# mine\r\n  ke \"a\" {}</textarea>")

	*sent = ""
	got = post(h, "/ui/dc1/acls/tokens/t/edit", url.Values{"index": {"6"}, "description": {"typed"}})
	if *sent != "" || got.Code != http.StatusConflict {
		t.Errorf("a token that somebody else has changed: %d, and the API got %s", got.Code, *sent)
	}
	shows(t, got.Body.String(), "a token that somebody else has changed", `Edit conflict|web:dc1|value="typed"|value="p" checked`)

	got = post(h, "/ui/dc1/acls/roles/create", url.Values{"nodes": {"oak:dc1,dc2"}})
	shows(t, got.Body.String(), "a node in two datacenters", `A node identity takes one datacenter|oak:dc1,dc2</textarea>`)
}

// TestWithoutToken checks what a new user sees: how to log in, how to get the first token, and how to turn access control on.
func TestWithoutToken(t *testing.T) {
	api := withAccess(cluster("web"), "web")
	api.answers["/v1/acl/tokens"] = `403 Permission denied: anonymous token lacks permission 'acl:read'`
	shows(t, get(handler(api), "/ui/dc1/acls/tokens").Body.String(), "without a token", `Log in to view this page|/ui/dc1/acls/bootstrap">Create the first token|Log in</a>`)
	shows(t, get(handler(api), "/ui/dc1/acls/tokens", "Cookie", loginWith("x")).Body.String(), "with a weak token", `Not allowed|acl = &#34;read&#34;|/ui/dc1/acls/tokens/self">See your own token`)

	api = withAccess(cluster("web"), "web")
	api.answers["/v1/internal/acl/authorize"] = []wire.ACLAuthorizationResponse{{ACLAuthorizationRequest: right{Resource: "acl", Access: "write"}}}
	for _, page := range []string{"policies/p", "auth-methods", "auth-methods/m"} {
		if text := get(handler(api), "/ui/dc1/acls/"+page).Body.String(); !strings.Contains(text, "<h1>") || strings.Contains(text, "/edit") || strings.Contains(text, "/delete") || strings.Contains(text, "/create") {
			t.Errorf("%s offers what the user may not do:\n%s", page, text)
		}
	}
	api.answers["/v1/acl/tokens"] = "401 ACL support disabled"
	off := New(Config{API: api, Datacenter: "dc1"})
	for _, page := range []string{"dc1/acls/tokens", "dc1/acls/explain", "dc1/acls/bootstrap", "~/login"} {
		shows(t, get(off, "/ui/"+page).Body.String(), page, `ACLs are disabled|acl { enabled = true`)
	}
}

func TestPointAt(t *testing.T) {
	long := strings.Repeat("é", 100)
	tests := []struct {
		text         string
		line, column int
		want         string
	}{
		{"a\n\tbc", 2, 3, "2:  bc\n     ^"},
		{"a", 1, 9, "1: a\n    ^"},
		{"a", 2, 1, ""},
		{"a", 0, 0, ""},
		{long + "x" + long, 1, 101, "1: " + long[:120] + "x" + long[:118] + "\n" + strings.Repeat(" ", 63) + "^"},
	}
	for _, tt := range tests {
		if got := pointAt(tt.text, tt.line, tt.column); got != tt.want {
			t.Errorf("%q at %d:%d:\n%s\nwant:\n%s", tt.text, tt.line, tt.column, got, tt.want)
		}
	}
	var value any
	for text, want := range map[string]string{"{}": "", "{\n \"a\": x}": "at line 2, column 7", "{": "unexpected end"} {
		p := checkJSON(text)
		if (p == nil) != (json.Unmarshal([]byte(text), &value) == nil) || p != nil && !strings.Contains(p.Text, want) {
			t.Errorf("%q: %v, want %q", text, p, want)
		}
	}
}

func TestLoginTokenNames(t *testing.T) {
	for want, token := range map[string]*wire.ACLToken{
		"jwt (nomad_task_web)":        {AuthMethod: "m", Name: "jwt", Description: `token created via login: {"node_id":"1","requested_by":"nomad_task_web"}`},
		"token created via login (a)": {AuthMethod: "m", Description: `token created via login: {"pod":"a"}`},
		"edited: by hand":             {AuthMethod: "m", Description: "edited: by hand"},
		`own: {"pod":"a"}`:            {Description: `own: {"pod":"a"}`},
	} {
		if got := tokenName(token); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
