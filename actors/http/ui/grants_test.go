package ui

import (
	"io"
	"math"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/messages/wire"
)

func TestTokenInOneForm(t *testing.T) {
	api, sent := withAccess(cluster("web"), "web"), ""
	api.answers["/v1/acl/policies"] = []*wire.ACLPolicyStub{{ID: "p", Name: "team-search"}}
	api.answers["/v1/acl/policy"], api.answers["/v1/acl/token"] = &wire.ACLPolicy{ID: "new"}, &wire.ACLToken{AccessorID: "t"}
	h := handler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if body, _ := io.ReadAll(r.Body); r.Method == http.MethodPut || r.Method == http.MethodDelete {
			sent += r.Method + " " + r.URL.Path + " " + string(body) + "\n"
		}
		if r.URL.Query().Get("cas") == version(math.MaxUint64) { // the token is valid
			http.Error(w, wire.ErrCASConflict.Error(), http.StatusConflict)
			return
		}
		api.ServeHTTP(w, r)
	}))
	const form = "/ui/dc1/acls/tokens/create"
	shows(t, get(h, form+"?policy=p&folder=a/").Body.String(), "the form for a policy and a folder", `name="object" value="a/"|value="p" checked`)
	typed := url.Values{
		"description": {"Team Search!"}, "access": {"write", "read", "write"}, "resource": {"key_prefix", "service", "key_prefix"},
		"object": {"/config/prod/search", `a"b`, " "}, "rules": {`operator = "read"`},
	}
	post(h, form, typed)
	shows(t, sent, "a token with new rights", `PUT /v1/acl/policy |"team-search-2"|"operator = \"read\"\nkey_prefix \"config/prod/search/\" { policy = \"write\" }\n`+
		`service \"a\\\"b\" { policy = \"read\" }\n"|PUT /v1/acl/token |"Policies":[{"ID":"new"`)
	if strings.Contains(sent, "DELETE") {
		t.Errorf("the policy is deleted: %s", sent)
	}

	api.answers["/v1/acl/token"] = "400 no such time"
	shows(t, post(h, form, typed).Body.String(), "a token that is refused", `The token was not saved|value="/config/prod/search"|<details open>|value="read" selected`)
	shows(t, sent, "its policy", `DELETE /v1/acl/policy/new`)
}

func TestLocalTokenAwaitsItsPolicy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api, replicated := withAccess(cluster("web"), "web"), time.Now().Add(time.Second)
		api.answers["/v1/acl/token"] = &wire.ACLToken{AccessorID: "t"}
		h := New(Config{Datacenter: "dc1", ACLs: true, PrimaryDatacenter: func() string { return "main" }, API: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			needsPolicy := r.URL.Path == "/v1/acl/policy/p" || r.URL.Path == "/v1/acl/token" && r.URL.Query().Get("cas") == "0"
			if needsPolicy && time.Now().Before(replicated) {
				http.NotFound(w, r)
				return
			}
			api.ServeHTTP(w, r)
		})})
		if got := post(h, "/ui/dc1/acls/tokens/create", url.Values{"local": {"1"}, "rules": {`acl = "read"`}}); got.Code != http.StatusSeeOther {
			t.Errorf("status %d: %s", got.Code, got.Body)
		}
	})
}
