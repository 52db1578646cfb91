package http

import (
	"net/http"
	"net/netip"
	"strings"
	"testing"

	"github.com/actor-consul/consul/actors/lib/dispatch"
	"github.com/actor-consul/consul/actors/lib/mesh/ignored"
	"github.com/actor-consul/consul/messages"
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
