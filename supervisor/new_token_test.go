package supervisor

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/actor-consul/consul/messages/toprpc"
)

func TestFollowerAcceptsNewToken(t *testing.T) {
	c := startReadsCluster(t)
	// A paused machine can exceed the follower's timeout. Without the wait, nearly every request fails.
	const tokens = 10
	var failures []matrixResponse
	for range tokens {
		secret := jsonField(c.must(t, c.server, "PUT /v1/acl/token", `{"Policies": [{"Name": "global-management"}]}`), "SecretID")
		if got := c.sendHTTP(t.Context(), c.follower, "GET /v1/agent/self", "", secret); got.failed {
			failures = append(failures, got)
		}
	}
	if len(failures) > 2 {
		t.Errorf("%d of %d requests failed: %v", len(failures), tokens, failures)
	}
}

// TestFirstReadCachesItsToken uses each token once, and then again without a server.
func TestFirstReadCachesItsToken(t *testing.T) {
	t.Parallel()
	c := newMatrixServer(t)
	c.client = newACLSite(t, "client", 2, c.server, false)
	c.client.cfg.Audit = nil // the audit log resolves each token first
	c.startAgent(c.client)
	c.must(t, c.server, "PUT /v1/kv/a", "1")
	const rules = `key "a" { policy = "read" } agent "client" { policy = "read" } #`
	var tokens []matrixToken
	for _, tt := range []struct {
		request string
		padding int // of the rules
		status  int
		calls   int64
	}{
		{"GET /v1/kv/a", 0, http.StatusOK, 1},
		{"GET /v1/kv/a", 15_000, http.StatusOK, 1},
		{"GET /v1/kv/denied", 0, http.StatusForbidden, 1},
		{"GET /v1/kv/a", 100_000, http.StatusOK, 2}, // too large for a header, so it is omitted as by an older server
		{"GET /v1/kv/a?index=1", 0, http.StatusOK, 2},
		{"GET /v1/catalog/register", 0, http.StatusMethodNotAllowed, 1},
		{"GET /v1/kv/" + strings.Repeat("k", 55_000), 14_000, http.StatusForbidden, 2}, // the error fills the header
		{"GET /v1/agent/self", 0, http.StatusOK, 1},
	} {
		var calls int64
		for range 5 { // the previous request may still occupy the address's share, and a server counts a call after its response
			token := c.newToken(t, rules+strings.Repeat("x", tt.padding))
			tokens = append(tokens, token)
			if got := c.sendHTTP(t.Context(), c.client, tt.request, "", token.secret); got.status != tt.status {
				t.Errorf("%+v: %v", tt, got)
			}
			if calls = requestsOf(t, c.server, token); calls == tt.calls {
				break
			}
		}
		if calls != tt.calls {
			t.Errorf("%+v: %d calls", tt, calls)
		}
	}

	c.server.stop()
	for i, token := range tokens {
		if got := c.sendHTTP(t.Context(), c.client, "GET /v1/agent/self", "", token.secret); got.failed {
			t.Errorf("token %d without a server: %v", i, got)
		}
	}
	if got := c.sendHTTP(t.Context(), c.client, "PUT /v1/agent/reload", "", tokens[0].secret); !got.denied {
		t.Errorf("a request beyond the token's rules: %v", got)
	}
}

// requestsOf returns how many requests an agent has counted for a token.
func requestsOf(t *testing.T, s *site, token matrixToken) int64 {
	var top toprpc.Top
	if err := json.Unmarshal([]byte(readOperator(t, s, "top", matrixManager)), &top); err != nil {
		t.Fatal(err)
	}
	for _, usage := range top.Tokens {
		if usage.Name == token.accessor {
			return usage.Requests
		}
	}
	return 0
}
