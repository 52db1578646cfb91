package migration

import (
	"io"
	"net/http"
	"slices"
	"testing"
)

func TestUnusableACLObjects(t *testing.T) {
	responses := map[string]string{
		"/v1/acl/policies":          `[{"ID":"1","Name":"valid"},{"ID":"2","Name":"newer"},{"ID":"3","Name":"unreadable"}]`,
		"/v1/acl/policy/1":          `{"Rules":"acl = \"read\""}`,
		"/v1/acl/policy/2":          `{"Rules":"acl = \"audit\""}`,
		"/v1/acl/auth-methods":      `[{"Name":"ci","Type":"jwt"},{"Name":"newer","Type":"jwt"},{"Name":"other","Type":"new"}]`,
		"/v1/acl/auth-method/ci":    `{"Config":{"JWKSURL":"https://ci.invalid","ClaimMappings":{"sub":"name"}}}`,
		"/v1/acl/auth-method/newer": `{"Config":{"JWKSURL":"https://ci.invalid","NewSetting":true}}`,
		"/v1/acl/binding-rules": `[{"AuthMethod":"ci","BindType":"role","BindName":"${value.name}","Selector":"value.name != root"},
			{"AuthMethod":"CI","BindType":"role","BindName":"r${1 + 1}"},{"AuthMethod":"ci","BindType":"role","BindName":"r","Selector":"("}]`,
	}
	r := &rehearsal{restored: restoredServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.WriteString(w, responses[r.URL.Path]) // to memory
	}))}
	r.tryPolicies(t.Context())
	r.tryLogins(t.Context())
	var got []string
	for _, f := range r.Broken {
		got = append(got, f.Subject)
	}
	want := []string{"ACL policy newer", "binding rule for r${1 + 1} of the auth method ci", "binding rule for r of the auth method ci", "auth method newer"}
	if !slices.Equal(got, want) || len(r.Unchecked) != 1 {
		t.Errorf("got %q, and did not check %q; want %q and one policy", got, r.Unchecked, want)
	}
}
