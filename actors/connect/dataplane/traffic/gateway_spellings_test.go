package traffic

import (
	"net/http"
	"testing"

	"github.com/actor-consul/consul/actors/lib/mesh/match"
)

// A rule with a JWT is followed by an open one. Other spellings of its requests must not reach that one, and all other requests must.
func TestGatewayJWTHoldsForEverySpelling(t *testing.T) {
	const jwt, shop = `"Filters":{"JWT":{"Providers":[{"Name":"idp"}]}},`, `"Services":[{"Name":"shop"}]}`
	const root = `"Path":{"Match":"prefix","Value":"/"},`
	protect := func(m string) string { return `{"Matches":[{` + m + `}],` + jwt + shop + `,{` + shop }
	header := func(name, kind, value, more string) string {
		return root + `"Headers":[{"Name":"` + name + `","Match":"` + kind + `","Value":"` + value + `"` + more + `}]`
	}
	for _, c := range []struct {
		rules, part  string
		denied, open []string
	}{
		{protect(root + `"Method":"POST"`), ":method", []string{"POST", "Post", "post"}, []string{"GET", "get", "POSTS"}},
		{protect(`"Method":"POST","Path":{"Match":"prefix","Value":"/a/b"}`), ":method", []string{"Post"}, []string{"GET"}},
		{protect(`"Path":{"Match":"regex","Value":"^/admin$"}`), "path", []string{"/admin", "/admin;x"}, []string{"/admins"}},
		{protect(header("Host", "exact", "a.example", "")), "Host", []string{"a.example", "A.example", "a.example.:80"}, []string{"a.example.org"}},
		{protect(header("X", "regex", "^admin$", "")), "X", []string{"admin", "guest, admin"}, []string{"guest", "admins"}},
		{protect(header("X", "regex", "m[öü]ller", "")), "X", []string{"müller"}, []string{"miller"}},
		{protect(header("X-Role", "exact", "admin", "")), "x_role", []string{"admin", "guest, admin"}, []string{"guest"}},
		{protect(header("x-a-b", "present", "", "")), "x_a-b", []string{"1"}, nil},
		{protect(header("x_a", "present", "", "")), "x-a", nil, []string{"1"}},
		{protect(`"Method":"POST",` + header("x-a", "present", "", "")), "x_a", nil, []string{"1"}},
		{protect(root + `"Headers":[{"Name":"x-a","Match":"present"},{"Name":"x-b","Match":"present"}]`), "x_a", nil, []string{"1"}},
		{
			`{"Matches":[{` + header("x-role", "present", "", `,"Invert":true`) + `}],` + shop + `,{` + jwt + shop,
			"x_role", []string{"admin"}, nil,
		},
		{protect(root + `"Query":[{"Name":"q","Match":"regex","Value":"m.ller"}]`), "query", []string{"q=miller", "q=müller"}, []string{"q=x", "r=müller"}},
		{
			`{"Matches":[{` + header("Host", "exact", "a.example", `,"Invert":true`) + `}],` + shop + `,{` + jwt + shop,
			"Host", []string{"a.example", "A.example:80"}, []string{"b.example"},
		},
	} {
		e := newEdge(t, c.rules, "")
		for want, values := range map[bool][]string{false: c.denied, true: c.open} {
			for _, value := range values {
				parts := map[string]string{":method": "GET", "path": "//a/b", c.part: value}
				headers := http.Header{":method": {parts[":method"]}, ":path": {parts["path"] + "?" + parts["query"]}, http.CanonicalHeaderKey(c.part): {value}}
				r := &Request{Method: parts[":method"], Path: parts["path"], Query: match.ParseQuery(parts["query"]), Header: headers}
				if got, err := e.policies.Allow(e.host, r, nil); got != want || err != nil {
					t.Errorf("%s: the %s %q is allowed: %t, %v", c.rules, c.part, value, got, err)
				}
			}
		}
	}
}
