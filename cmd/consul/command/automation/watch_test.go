package automation

import (
	"bytes"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/actor-consul/consul/messages/wire"
)

// TestWatchUsesLaterToken starts a watch without ACLs. They are enabled after its first result, and the token file is written later still.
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
		case r.URL.Path == "/v1/acl/token/self" && queries.Load() == 0:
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
	handler := fmt.Sprintf(`cat >>%s; ! grep -q "query 3" %[1]s`, results)
	Commands.Run([]string{"watch", "-http-addr=" + agent.URL, "-token-file=" + tokenFile, "-type=keyprefix", "-prefix=q", handler}, &output, &output)
	if got, _ := os.ReadFile(results); !strings.Contains(string(got), "query 1 with []") || !strings.Contains(string(got), "query 3 with [secret-1]") {
		t.Errorf("the handler got %s; output: %s", got, &output)
	}
}
