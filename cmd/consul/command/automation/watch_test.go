package automation

import (
	"bytes"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/actor-consul/consul/messages/wire"
)

// TestWatchUsesLaterToken starts a watch without ACLs. They are enabled during a query, and the token file is written later.
func TestWatchUsesLaterToken(t *testing.T) {
	dir := t.TempDir()
	tokenFile, results := filepath.Join(dir, "token"), filepath.Join(dir, "results")
	write := func(token string) {
		if err := os.WriteFile(tokenFile, []byte(token), 0o600); err != nil {
			t.Error(err)
		}
	}
	write("")
	var queries atomic.Int32
	agent := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == "/v1/status/leader":
			fmt.Fprint(w, `"10.0.0.1:8300"`)
		case r.URL.Path == "/v1/acl/token/self" && queries.Load() < 2: // ACLs are enabled during the second query
			http.Error(w, wire.ErrACLDisabled.Error(), http.StatusUnauthorized)
		case r.URL.Path == "/v1/acl/token/self":
			write(fmt.Sprint("secret-", queries.Load()))
			http.Error(w, "ACL not found", http.StatusForbidden)
		default:
			if r.Header.Get("X-Consul-Token") != "" {
				write("") // the watch keeps the token
			}
			w.Header().Set("X-Consul-Index", fmt.Sprint(queries.Add(1)))
			fmt.Fprintf(w, `[{"Key":"query %d with [%s]"}]`, queries.Load(), r.Header.Get("X-Consul-Token"))
		}
	}))
	defer agent.Close()
	var output bytes.Buffer
	handler := fmt.Sprintf(`cat >>%s; ! grep -q "query 4" %[1]s`, results)
	Commands.Run([]string{"watch", "-http-addr=" + agent.URL, "-token-file=" + tokenFile, "-type=keyprefix", "-prefix=q", handler}, &output, &output)
	got, _ := os.ReadFile(results)
	want := []string{"query 1 with []", "query 3 with [secret-2]", "query 4 with [secret-2]"}
	if !slices.Equal(regexp.MustCompile(`query [^"]*`).FindAllString(string(got), -1), want) {
		t.Errorf("the handler got %s, want %q; output: %s", got, want, &output)
	}
}

// An empty token file delays nothing while ACLs are disabled, even in an outage.
func TestWatchWithoutACLsDoesNotWait(t *testing.T) {
	tokenFile := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(tokenFile, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	agent := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/v1/status/leader":
			fmt.Fprint(w, `""`)
		case "/v1/acl/token/self":
			http.Error(w, wire.ErrACLDisabled.Error(), http.StatusUnauthorized)
		default:
			w.Header().Set("X-Consul-Index", "1")
			fmt.Fprint(w, `[{"Key":"a"}]`)
		}
	}))
	for _, want := range []string{"Error executing handler", "Error querying Consul agent"} { // the agent then stops
		var output bytes.Buffer
		status := Commands.Run([]string{"watch", "-http-addr=" + agent.URL, "-token-file=" + tokenFile, "-stale", "-type=key", "-key=a", "false"}, &output, &output)
		if got := output.Bytes(); status != 1 || !bytes.Contains(got, []byte(want)) || bytes.Contains(got, []byte("Waiting")) {
			t.Errorf("exit status %d, want 1 and %q: %s", status, want, got)
		}
		agent.Close()
	}
}
