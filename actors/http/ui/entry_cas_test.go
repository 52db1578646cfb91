package ui

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"
)

// TestEntryChangesInSecondary uses an entry that has the index 5 in dc2, and 9 in the primary datacenter.
func TestEntryChangesInSecondary(t *testing.T) {
	const entry = `{"Kind": "service-splitter", "Name": "web", "Splits": [{"Weight": 50}, {"Weight": 50, "Service": %q}], "ModifyIndex": %d}`
	for _, path := range []string{"config/service-splitter/web/edit", "config/service-splitter/web/delete", "services/web/routing"} {
		for name, tt := range map[string]struct {
			index, inPrimary string
			status           int
		}{
			"current": {"5", "a", http.StatusSeeOther}, "old form": {"4", "a", http.StatusConflict}, "old replica": {"5", "b", http.StatusConflict},
		} {
			others, written := cluster("web"), false
			api := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				switch query := r.URL.Query(); {
				case query.Has("cas"):
					written = query.Get("cas") == "9"
					fmt.Fprint(w, written)
				case !strings.HasPrefix(r.URL.Path, splitterPath):
					others.ServeHTTP(w, r)
				case query.Get("dc") == "dc1":
					fmt.Fprintf(w, entry, tt.inPrimary, 9)
				default:
					fmt.Fprintf(w, entry, "a", 5)
				}
			})
			form := url.Values{"index": {tt.index}, "text": {fmt.Sprintf(entry, "c", 0)}, "weight-web": {"90"}, "weight-a": {"10"}, "confirm": {"90 % web, 10 % a"}}
			got := post(New(Config{API: api, Datacenter: "dc2", PrimaryDatacenter: func() string { return "dc1" }}), "/ui/dc2/"+path, form)
			if got.Code != tt.status || written != (tt.status == http.StatusSeeOther) {
				t.Errorf("%s, %s: status %d, written: %t", path, name, got.Code, written)
			}
		}
	}
}
