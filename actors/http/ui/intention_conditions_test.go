package ui

import (
	"encoding/json"
	"html"
	"reflect"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/wire"
)

// withPermissions has the HTTP service web, and an intention from db if there are permissions.
func withPermissions(stored ...*api.IntentionPermission) *formAPI {
	f := newFormAPI()
	f.answers["/v1/discovery-chain/web"] = json.RawMessage(`{"Chain": {"Protocol": "http"}}`)
	if delete(f.answers, "/v1/connect/intentions/exact"); stored != nil {
		f.answers["/v1/connect/intentions/exact"] = &wire.Intention{SourceName: "db", DestinationName: "web", Permissions: stored}
	}
	return f
}

// createDeny submits the form for a new intention with one deny permission.
func createDeny(f *formAPI, fields ...string) string {
	form := filledIn("", append([]string{"source", "db", "destination", "web", "action", "l7", "p1.action", "deny", "p1.test", "prefix"}, fields...)...)
	return html.UnescapeString(post(handler(f), "/ui/dc1/intentions/create", form).Body.String())
}

func TestConditionsThatCannotMatch(t *testing.T) {
	path := func(test, path string) []string { return []string{"p1.test", test, "p1.path", path} }
	header := func(name, test, value string) []string {
		return []string{"p1.h1.name", name, "p1.h1.test", test, "p1.h1.value", value}
	}
	for _, tt := range []struct {
		fields                         []string
		normalization, saved, rejected string
	}{
		{fields: path("prefix", " /admin "), saved: `"PathPrefix":"/admin"`},
		{fields: path("exact", "/top secret/é"), saved: `"/top secret/é"`},
		{fields: path("prefix", "/."), saved: `"/."`},
		{fields: path("prefix", "/a//b%3F"), saved: `"/a//b%3F"`},
		{fields: path("regex", `^(?i)/a/?(b|\?)$ `), saved: `)$"`},
		{fields: path("regex", `.*admin`), saved: `".*admin"`},
		{fields: path("prefix", "/export?all=1"), rejected: "contains a query|Remove the query"},
		{fields: path("prefix", "/admin/*"), rejected: `not a wildcard|Use the prefix "/admin/"`},
		{fields: path("exact", "/*/secret"), rejected: "not a wildcard"},
		{fields: path("prefix", "/logs-*/_search"), saved: `"/logs-*/_search"`},
		{fields: path("regex", "/admin/.*"), saved: `"/admin/.*"`},
		{fields: path("exact", "/a#b"), rejected: "contains a fragment"},
		{fields: path("prefix", "/a/../b"), rejected: `as "/b"`},
		{fields: path("exact", "/a%00"), rejected: "Proxies reject requests"},
		{fields: path("regex", `/export\?all=.*`), rejected: "matches no path"},
		{fields: path("regex", `admin.*`), rejected: "matches no path"},
		{fields: path("regex", `/a b`), rejected: "matches no path"},
		{fields: path("exact", "/a//b"), normalization: `"MergeSlashes": true`, rejected: `as "/a/b"`},
		{fields: path("exact", "/a b"), normalization: `"InsecureDisablePathNormalization": true`, rejected: `as "/a%20b"`},
		{fields: path("exact", "/a/../b"), normalization: `"InsecureDisablePathNormalization": true`, saved: `"/a/../b"`},
		{fields: header(" x_team ", "exact", " a b "), saved: `"Name":"x_team","Exact":"a b"`},
		{fields: header("authorization", "prefix", " Bearer "), saved: `"Prefix":"Bearer "`},
		{fields: header(":path", "contains", "?all=1"), saved: `":path"`},
		{fields: header("x team:", "exact", "a"), rejected: `No request has a header named "x team:"`},
		{fields: header("a", "exact", "a\x01"), rejected: "control characters"},
		{fields: header("x_team", "exact", "a"), normalization: `"HeadersWithUnderscoresAction": "DROP_HEADER"`, rejected: "without underscores"},
	} {
		f := withPermissions()
		f.answers["/v1/config/mesh/mesh"] = json.RawMessage(`{"HTTP": {"Incoming": {"RequestNormalization": {` + tt.normalization + `}}}}`)
		text := createDeny(f, tt.fields...)
		if writes := strings.Join(f.writes, ""); !strings.Contains(writes, tt.saved) || tt.saved == "" && writes != "" {
			t.Errorf("%q saved %q, want %q", tt.fields, writes, tt.saved)
		}
		if tt.rejected != "" {
			shows(t, text, tt.rejected, "Permission 1 has a condition that cannot match|"+tt.rejected)
		}
	}
}

func TestStoredConditionsStay(t *testing.T) {
	const page = "/ui/dc1/intentions/db/web"
	stored := []*api.IntentionPermission{
		{Action: "deny", HTTP: &api.IntentionHTTPPermission{PathPrefix: "/admin "}},
		{Action: "allow", HTTP: &api.IntentionHTTPPermission{PathExact: "/a?b", Header: []api.IntentionHTTPHeaderPermission{{Name: " x:", Exact: "a"}, {Name: "y", Exact: "a "}}}},
	}
	f := withPermissions(stored...)
	text := get(handler(f), page).Body.String()
	shows(t, text, page, "Permission 1|ends with a space|Permission 2|contains a query|No request has a header|HTTP strips the spaces")
	shows(t, post(handler(f), page, filledIn(text, "p2.path", "/a?c")).Body.String(), "a new query", "Permission 2 has a condition that cannot match")
	post(handler(f), page, filledIn(text, "description", "edited"))
	var saved wire.Intention
	if _, body, _ := strings.Cut(strings.Join(f.writes, ""), " "); json.Unmarshal([]byte(body), &saved) != nil || !reflect.DeepEqual(saved.Permissions, stored) {
		t.Errorf("saved as %q", f.writes)
	}
}

func TestIntentionConflictInWords(t *testing.T) {
	const words = "<pre>L7\n1. deny: GET or PUT, path begins with /admin, unless header x-team contains ops (ignoring case), with a JWT from okta</pre>"
	f := withPermissions(&api.IntentionPermission{
		Action: "deny", JWT: &api.IntentionJWTRequirement{Providers: []*api.IntentionJWTProvider{{Name: "okta"}}},
		HTTP: &api.IntentionHTTPPermission{
			PathPrefix: "/admin", Methods: []string{"GET", "PUT"}, Header: []api.IntentionHTTPHeaderPermission{{Name: "x-team", Contains: "ops", Invert: true, IgnoreCase: true}},
		},
	})
	shows(t, createDeny(f, "p1.path", "/"), "a duplicate", "already exists|"+words)
	shows(t, post(handler(f), "/ui/dc1/intentions/db/web", filledIn("", "index", "old", "action", "deny")).Body.String(), "a conflict", "Edit conflict|"+strings.TrimPrefix(words, "<pre>L7")[:50])
}

func TestDeniedChangeAdvisesWrite(t *testing.T) {
	f := withPermissions()
	f.answers["/v1/connect/intentions/exact"] = `403 Permission denied: token lacks permission 'intention:read' on "web"`
	shows(t, createDeny(f, "p1.path", "/"), "an intention", `intention:write permission on "web"|intentions = "write"`)
	f.answers["/v1/acl/auth-method/m"] = `403 Permission denied: token lacks permission 'acl:read'`
	shows(t, post(handler(f), "/ui/dc1/acls/auth-methods/~/create", filledIn("", "name", "m", "config", "{}")).Body.String(), "an auth method", "acl:write permission")
}
