package http

import (
	"context"
	"net/http"
	"net/netip"
	"strconv"
	"strings"
	"testing"

	"github.com/actor-consul/consul/actors/lib/mesh/ignored"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

func TestWritesWithAnOlderServer(t *testing.T) {
	var lan messages.Published[messages.PoolView]
	lan.Publish(&messages.PoolView{Members: []messages.Member{{
		Name: "old", Addr: netip.MustParseAddr("10.0.0.1"), Status: messages.MemberAlive, Tags: map[string]string{"role": "consul", "port": "8300", "build": "1.16.4:a"},
	}}})
	s := newTestAgent(t)
	s.cfg.Invoker = dispatch.New(dispatch.Config{Datacenter: "dc1", View: s.fsm.View, Status: &s.status, Raft: s.cfg.Raft, LAN: &lan})
	a := s.api(t)

	got := call(a, "PUT", "/v1/catalog/register", `{"Node": "n", "Address": "10.0.0.2", "Check": {"Name": "c", "Definition": {"SessionName": "s"}}}`)
	if got.Code != http.StatusBadRequest || !strings.Contains(got.Body.String(), `the server "old"`) {
		t.Errorf("catalog: status %d, %q", got.Code, got.Body)
	}
	got = call(a, "PUT", "/v1/agent/service/register",
		`{"Name": "web", "Connect": {"SidecarService": {"Proxy": {"Upstreams": [{"DestinationName": "db", "DestinationPort": "sql", "LocalBindPort": 1}]}}}}`)
	if warning := got.Header().Get(ignored.Header); got.Code != http.StatusOK || !strings.Contains(warning, `the server "old"`) {
		t.Errorf("agent: status %d, %q, warning %q", got.Code, got.Body, warning)
	}
}

func oneServer() *messages.Published[messages.Routes] {
	routes := new(messages.Published[messages.Routes])
	routes.Publish(&messages.Routes{Servers: map[string][]messages.Server{"dc1": {{Datacenter: "dc1", Addr: netip.MustParseAddrPort("10.0.0.1:8300")}}}})
	return routes
}

func TestKeyChangesAtAnOlderServer(t *testing.T) {
	s := newTestAgent(t)
	s.cfg.Invoker = dispatch.New(dispatch.Config{
		Datacenter: "dc1", Client: true, View: s.fsm.View, Status: &s.status, Routes: oneServer(),
		Call: func(_ context.Context, _, method string, _ wire.Request, _ any) error {
			return wire.RemoteError("rpc: can't find method " + method)
		},
	})
	if got := call(s.api(t), "GET", "/v1/kv/app/?recurse&since=0", ""); got.Code != http.StatusNotImplemented {
		t.Errorf("status %d, %q", got.Code, got.Body)
	}
}

func TestLogoutCheckAtAnOlderServer(t *testing.T) {
	for failure, want := range map[string]string{"rpc: can't find method ACL.WebLogoutRead": "200 false", "disk failure": "500 disk failure"} {
		s := newTestAgent(t)
		s.cfg.Invoker = dispatch.New(dispatch.Config{
			Datacenter: "dc1", Client: true, View: s.fsm.View, Status: &s.status, Routes: oneServer(),
			Call: func(context.Context, string, string, wire.Request, any) error { return wire.RemoteError(failure) },
		})
		got := call(s.withACLs(t), "GET", "/v1/internal/ui/logout/0123456789abcdef?stale", "")
		status, text, _ := strings.Cut(want, " ")
		if strconv.Itoa(got.Code) != status || !strings.Contains(got.Body.String(), text) {
			t.Errorf("%s: %d %s, want %s", failure, got.Code, got.Body, want)
		}
	}
}

// TestIntentionsWithIDsAtOtherServers checks which methods a client agent calls. Consul keeps IDs and metadata only in Intention.Apply.
func TestIntentionsWithIDsAtOtherServers(t *testing.T) {
	const id = "/aaaaaaaa-0000-4000-8000-000000000000"
	s := newTestAgent(t)
	for _, tt := range []struct{ method, path string }{{"POST", ""}, {"PUT", id}, {"DELETE", id}} {
		var last string
		s.cfg.Invoker = dispatch.New(dispatch.Config{
			Datacenter: "dc1", Client: true, View: s.fsm.View, Status: &s.status, Routes: oneServer(),
			Call: func(_ context.Context, _, method string, _ wire.Request, reply any) error {
				last = method
				if written, ok := reply.(*bool); ok {
					*written = true
				}
				return nil
			},
		})
		got := call(s.api(t), tt.method, "/v1/connect/intentions"+tt.path, `{"SourceName":"a","DestinationName":"b","Action":"deny","Meta":{"k":"v"}}`)
		if got.Code != http.StatusOK || last != "Intention.Apply" {
			t.Errorf("%+v: called %s: %d %s", tt, last, got.Code, got.Body)
		}
	}
}
