package http

import (
	"net/http"
	"regexp"
	"strings"
	"testing"
)

// TestAuthMethodPages creates, changes and deletes an auth method with a binding rule.
func TestAuthMethodPages(t *testing.T) {
	s := newTestAgent(t)
	s.cfg.UI.Path = "/ui/"
	a := s.withACLs(t)
	stored := func(path string) string { return call(a, "GET", "/v1/acl/"+path, "").Body.String() }
	leads := func(page, to string, fields ...string) {
		t.Helper()
		if got := submit(t, a, page, fields...); got.Code != http.StatusSeeOther || got.Header().Get("Location") != to {
			t.Fatalf("%s: %d to %q: %s", page, got.Code, got.Header().Get("Location"), got.Body)
		}
	}
	const (
		list    = "/ui/dc1/acls/auth-methods"
		create  = list + "/~/create"
		page    = list + "/ci"
		config  = "{\r\n  \"JWKSURL\": \"https://ci.example\",\r\n  \"ClaimMappings\": {\"t\": \"team\"}\r\n}"
		misspel = "{\r\n  \"JWKSURl\": \"https://ci.example\",\r\n  \"ClaimMaping\": {\"sub\": \"user\"}\r\n}"
	)
	for _, tt := range []struct{ what, name, ttl, config, want string }{
		{"no JSON", "ci", "", "{\r\n x }", `Invalid JSON|at line 2, column 2|2:  x }|name="name" value="ci"| x }</textarea>`},
		{"no object", "ci", "", "[]", "The configuration is not an object"},
		{"a wrong field", "ci", "", misspel, `unknown field "ClaimMaping"|3:   "ClaimMaping": {"sub": "user"}`},
		{"no keys", "ci", "", "{}", "The auth method was not saved|exactly one of 'JWTValidationPubKeys'"},
		{"no duration", "ci", "soon", config, "soon is not a duration"},
		{"a short time", "ci", "1s", config, "MaxTokenTTL 1s cannot be less than"},
		{"no name", " ", "", config, "The auth method has no name"},
		{"a wrong name", "c i", "", config, "Only alphanumeric characters"},
	} {
		got := submit(t, a, create, "name", tt.name, "type", "jwt", "ttl", tt.ttl, "config", tt.config)
		if shows(t, tt.what, got, got.Code, tt.want); got.Code < 400 || stored("auth-methods") != "[]" {
			t.Errorf("%s: %d, then there are %s", tt.what, got.Code, stored("auth-methods"))
		}
	}
	leads(create, page, "name", "ci", "type", "jwt", "ttl", "8 h", "locality", "global", "description", "builds", "config", config)
	shows(t, "a name that exists", submit(t, a, create, "name", "ci", "type", "jwt", "config", config), http.StatusConflict, "An auth method already exists with the name ci|Nothing was saved|Show it")
	leads(page+"/edit", page, "ttl", "30m", "locality", "local", "config", config)
	for _, want := range []string{`"MaxTokenTTL":"30m0s"`, `"Type":"jwt"`, `"TokenLocality":"local"`, `"ClaimMappings":{"t":"team"}`} {
		if got := stored("auth-method/ci"); !strings.Contains(got, want) {
			t.Errorf("the auth method lacks %s: %s", want, got)
		}
	}

	rule := page + "/rules/create"
	shows(t, "a new rule", call(a, "GET", rule, ""), http.StatusOK, `value.team == "web"|${value.team}`)
	for selector, want := range map[string]string{
		"value.team = web": "The binding rule was not saved|Selector is invalid|1: value.team = web\n",
		`value.team == "value.x" and value.crew == "web"`: `No login has value.crew|maps no claim to it|and value.crew == "web"` + "\n" + strings.Repeat(" ", 31) + "^",
	} {
		got := submit(t, a, rule, "selector", selector, "type", "service", "gives", "web")
		if shows(t, selector, got, got.Code, want+`|name="selector"`); got.Code < 400 || stored("binding-rules") != "[]" {
			t.Errorf("%s: %d, then there are %s", selector, got.Code, stored("binding-rules"))
		}
	}
	leads(rule, page, "selector", `value.team == "web"`, "type", "templated-policy", "gives", "builtin/service ${value.team}")
	id := regexp.MustCompile(`"ID":"(.*?)"`).FindStringSubmatch(stored("binding-rules"))[1]
	if got := stored("binding-rules"); !strings.Contains(got, `"BindName":"builtin/service","BindVars":{"name":"${value.team}"}`) {
		t.Errorf("the rule is %s", got)
	}
	rule = page + "/rules/" + id
	shows(t, "a rule", call(a, "GET", rule+"/edit", ""), http.StatusOK, `value.team == "web"</textarea>|selected>templated-policy|value="builtin/service ${value.team}"`)
	shows(t, "an old version", submit(t, a, rule+"/edit", "index", "1", "type", "node", "gives", "oak"), http.StatusConflict, "Edit conflict|templated-policy|builtin/service")
	leads(rule+"/edit", page, "type", "node", "gives", "oak")
	shows(t, "the auth method", call(a, "GET", page, ""), http.StatusOK, "after 30m|node oak|every login|"+id+"/edit|"+id+"/delete")

	shows(t, "the question", call(a, "GET", page+"/delete", ""), http.StatusOK, "Delete the auth method ci?|1 binding rule|node oak for every login|Keep it")
	leads(rule+"/delete", page)
	shows(t, "a rule that is gone", call(a, "GET", rule+"/edit", ""), http.StatusNotFound, "Not found")
	leads(page+"/delete", list)
	if got := stored("auth-methods"); got != "[]" {
		t.Errorf("left are %s", got)
	}
}
