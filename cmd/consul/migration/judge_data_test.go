package migration

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"
)

func TestSessionChecksAreSupported(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if filter := r.URL.Query().Get("filter"); !strings.Contains(filter, `Type != "session"`) {
			t.Errorf("the filter for unsupported checks is %s", filter)
		}
		_, _ = w.Write([]byte("[]"))
	}))
	defer server.Close()
	agent, err := api.NewClient(&api.Config{Address: server.URL})
	if err != nil {
		t.Fatal(err)
	}
	if err := askChecks(t.Context(), &cluster{agent: agent}); err != nil {
		t.Fatal(err)
	}
}

func TestKeysWithLeadingSlash(t *testing.T) {
	for keys, want := range map[string]Outcome{`["/app","web"]`: Differs, `["app/","a//b"]`: Fine} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte(keys)) }))
		t.Cleanup(server.Close)
		agent, err := api.NewClient(&api.Config{Address: server.URL})
		if err != nil {
			t.Fatal(err)
		}
		c := &cluster{agent: agent, oldAgent: true}
		if err := askKeys(t.Context(), c); err != nil || c.findings[0].Outcome != want {
			t.Errorf("%s: findings %v, error %v", keys, c.findings, err)
		}
	}
}
