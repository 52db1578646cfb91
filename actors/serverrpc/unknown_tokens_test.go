package serverrpc

import (
	"strings"
	"testing"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// TestUnknownTokenIsNamed sends many requests with a token that does not exist. The log names the agent once, and
// each request gets its answer.
func TestUnknownTokenIsNamed(t *testing.T) {
	s := newTestServer(t)
	cfg := s.config("dc1")
	invoker := s.invokeConfig("dc1")
	invoker.Rights = func(acl.Caller) acl.Rights { return &acl.Unresolved{Err: wire.ErrACLNotFound} }
	cfg.Invoker = dispatch.New(invoker)
	s.spawn(t, cfg)
	actortest.AwaitReady(t, s.parent)
	s.status.Publish(&messages.RaftStatus{State: messages.Follower})
	for range 30 {
		_ = s.pool.Call(t.Context(), s.addr(), "Operator.RaftGetConfiguration", // as the leader asks a new server
			&wire.DCSpecificRequest{Datacenter: "dc1", QueryOptions: wire.QueryOptions{AllowStale: true, Token: "s3cr3t"}}, new(wire.RaftConfigurationResponse))
	}
	if lines := s.drainLog(); len(lines) > 0 {
		t.Errorf("a server without a leader logs %q", lines)
	}
	s.becomeLeader(s.addr())
	for range 300 {
		_, err := s.get(t.Context(), s.addr(), "k", wire.QueryOptions{Token: "s3cr3t"})
		if err == nil || !strings.Contains(err.Error(), "ACL not found") {
			t.Fatalf("err = %v, want ACL not found", err)
		}
	}
	lines := s.drainLog()
	if len(lines) != 1 || !strings.Contains(lines[0], "unknown ACL token") || strings.Contains(lines[0], "s3cr3t") {
		t.Errorf("the log has %q, want one line about the agent", lines)
	}
}
