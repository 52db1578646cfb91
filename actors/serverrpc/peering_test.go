package serverrpc

import (
	"errors"
	"net/http"
	"strings"
	"testing"

	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/serverrpc/frame"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// TestPeeringCallsCheckRights calls each method about peerings as an agent of Consul does. The reads answer with an index.
func TestPeeringCallsCheckRights(t *testing.T) {
	s := startCatalogServerWith(t, "dc1", func(cfg *dispatch.Config) {
		cfg.Rights = func(c acl.Caller) acl.Rights {
			if c == acl.Token("operator") {
				return acl.Everything
			}
			return acl.Nothing
		}
	}, nil)
	s.status.Publish(&messages.RaftStatus{
		State: messages.Leader, Ready: true, LeaderID: "me", LocalReadIndex: func() (messages.ReadIndex, bool) { return messages.ReadIndex{}, true },
	})
	for method, serve := range peeringCalls {
		call := &peeringCall{ctx: t.Context(), cfg: Config{Invoker: s.invoker}, in: http.Header{}, out: http.Header{}}
		if _, err := serve(call); !errors.Is(err, wire.ErrPermissionDenied) {
			t.Errorf("%s without a token: %v", method, err)
		}
		if !strings.Contains(method, "Read") && !strings.Contains(method, "List") {
			continue
		}
		call.in.Set(frame.TokenHeader, "operator")
		if _, err := serve(call); err != nil || call.out.Get("Index") == "" {
			t.Errorf("%s with a token: %v, %v", method, err, call.out)
		}
	}
}
