package ui

import (
	"encoding/json"
	"html/template"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/actor-consul/consul/messages/wire"
)

// TestMay shows a page that asks about three rights, one of them only if the user lacks another.
func TestMay(t *testing.T) {
	const text = `{{if .May "key" "read" "a"}}read {{end}}{{if .May "key" "write" "a"}}write{{else if .May "operator" "write"}}operate{{else}}look{{end}}`
	tests := map[string]struct {
		config  Config
		allowed string // the rights that the token has
		refused string // instead of an answer
		want    string
		batches int
	}{
		"all":               {Config{ACLs: true}, "key:read a, key:write a", "", "read write", 1},
		"another right":     {Config{ACLs: true}, "key:read a, operator:write ", "", "read operate", 2},
		"none":              {Config{ACLs: true}, "", "", "look", 2},
		"no answer":         {Config{ACLs: true}, "", "500 No cluster leader", "read write", 1},
		"from elsewhere":    {Config{ACLs: true}, "", "403 Access is restricted", "read look", 2},
		"no access control": {Config{}, "", "", "read write", 0},
		"read-only":         {Config{ReadOnly: true}, "", "", "read look", 0},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			api, batches := cluster("web"), 0
			tt.config.Datacenter = "dc1"
			tt.config.API = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.URL.Path != "/v1/internal/acl/authorize" {
					api.ServeHTTP(w, r)
					return
				}
				batches++
				if tt.refused != "" {
					http.Error(w, tt.refused[4:], http.StatusForbidden)
					return
				}
				var questions []right
				if err := json.NewDecoder(r.Body).Decode(&questions); err != nil {
					t.Error(err)
				}
				answers := []wire.ACLAuthorizationResponse{}
				for _, q := range questions {
					answers = append(answers, wire.ACLAuthorizationResponse{
						ACLAuthorizationRequest: q, Allow: strings.Contains(tt.allowed, q.Resource+":"+q.Access+" "+q.Segment),
					})
				}
				_ = json.NewEncoder(w).Encode(answers)
			})
			u := newUI(tt.config, []page{{path: "x", template: "empty", view: func(*pageRequest) (any, error) { return true, nil }}})
			template.Must(u.templates["empty"]().New("page").Parse(text))
			got := get(u, "/ui/dc1/x").Body.String()
			if !strings.Contains(got, "\n"+tt.want+"\n") || batches != tt.batches {
				t.Errorf("want %q after %d requests, got %d requests and\n%s", tt.want, tt.batches, batches, got)
			}
		})
	}
}

func TestReadOnly(t *testing.T) {
	h := newUI(Config{API: cluster("web"), Datacenter: "dc1", ACLs: true, ReadOnly: true}, []page{{path: "kv/{key...}", template: "login", view: keyPage, change: func(*pageRequest) (string, error) {
		t.Error("the change is made")
		return "/", nil
	}}})
	got := post(h, "/ui/dc1/kv/a", url.Values{"value": {"x"}})
	if got.Code != http.StatusForbidden || !strings.Contains(got.Body.String(), "ui_config.read_only") {
		t.Errorf("a change: %d %s", got.Code, got.Body)
	}
	if got := post(h, "/ui/~/login", url.Values{"token": {"x"}}); got.Code != http.StatusSeeOther {
		t.Errorf("logging in: %d %s", got.Code, got.Body)
	}
}
