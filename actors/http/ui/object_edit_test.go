package ui

import (
	"encoding/json"
	"net/http"
	"slices"
	"testing"

	"github.com/actor-consul/consul/messages/wire"
)

// TestEditWithOtherServers checks the writes of a form if the servers lack check-and-set, or only replicate the object.
func TestEditWithOtherServers(t *testing.T) {
	const page = "/ui/dc1/acls/policies/p/edit"
	for name, tt := range map[string]struct {
		rejection, inPrimary string
		status, want         int
		writes               []string
	}{
		"older servers":   {"no cas", "web", http.StatusNotImplemented, http.StatusSeeOther, []string{"cas=7&dc=dc1", "dc=dc1"}},
		"secondary":       {wire.ErrCASSecondary.Error(), "web", http.StatusBadRequest, http.StatusSeeOther, []string{"cas=7&dc=dc1", "cas=90&dc=main"}},
		"lagging replica": {wire.ErrCASSecondary.Error(), "newer", http.StatusBadRequest, http.StatusConflict, []string{"cas=7&dc=dc1"}},
	} {
		api := withAccess(cluster("web"), "web")
		var writes []string
		h := New(Config{Datacenter: "dc1", ACLs: true, PrimaryDatacenter: func() string { return "main" }, API: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodPut {
				writes = append(writes, r.URL.RawQuery)
			}
			switch query := r.URL.Query(); {
			case query.Get("dc") == "main":
				p := *api.answers["/v1/acl/policy/p"].(*wire.ACLPolicy)
				p.Rules, p.ModifyIndex = tt.inPrimary, 90
				_ = json.NewEncoder(w).Encode(p)
			case query.Has("cas"):
				http.Error(w, tt.rejection, tt.status)
			default:
				api.ServeHTTP(w, r)
			}
		})})
		got := post(h, page, filledIn(get(h, page).Body.String(), "rules", "web", "description", "mine"))
		if got.Code != tt.want || !slices.Equal(writes, tt.writes) {
			t.Errorf("%s: status %d after the writes %q", name, got.Code, writes)
		}
	}
}
