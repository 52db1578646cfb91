package http

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/actors/catalog"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// TestUnknownTokensAreSlowed has a program send an unknown token again and again, next to others from the same
// address. Only its own requests are slowed down.
func TestUnknownTokensAreSlowed(t *testing.T) {
	s := newTestAgent(t)
	s.cfg.Invoker = dispatch.New(dispatch.Config{
		Datacenter: "dc1", View: catalog.NewFSM().View, Status: new(messages.Published[messages.RaftStatus]),
		Rights: func(c acl.Caller) acl.Rights {
			if c == acl.Token("good") || c == acl.Token("") {
				return acl.Everything
			}
			return &acl.Unresolved{Err: wire.ErrACLNotFound}
		},
	})
	a := s.api(t)
	synctest.Test(t, func(t *testing.T) {
		a.draining = t.Context()
		send := func(token string) (status int, took time.Duration) {
			r := httptest.NewRequest("GET", "/v1/agent/members", nil)
			r.Header.Set("X-Consul-Token", token)
			begin := time.Now()
			return serveOne(a, r).Code, time.Since(begin)
		}
		for range 100 {
			if status, took := send("s3cr3t"); status != http.StatusForbidden || took > 0 {
				t.Fatalf("within the burst: %d after %v, want 403 at once", status, took)
			}
		}
		for range 3 {
			if status, took := send("s3cr3t"); status == http.StatusTooManyRequests && took == tokenPause {
				return
			}
		}
		t.Error("the client is not slowed down after its burst")
	})
	for _, token := range []string{"good", ""} {
		if got := call(a, "GET", "/v1/agent/members", "", "X-Consul-Token", token); got.Code != http.StatusOK {
			t.Errorf("a neighbour with the token %q: %d %s", token, got.Code, got.Body)
		}
	}
	lines := s.logs.FilterMessageSnippet("unknown ACL token").All()
	if len(lines) != 1 || lines[0].ContextMap()["client"] != "192.0.2.1" {
		t.Errorf("the log has %v, want one line that names the client", lines)
	}
	for _, l := range s.logs.All() {
		if strings.Contains(l.Message, "s3cr3t") {
			t.Errorf("the log has the token: %s", l.Message)
		}
	}
}
