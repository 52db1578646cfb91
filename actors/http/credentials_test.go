package http

import (
	"context"
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/operations"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/credentialrpc"
	"github.com/actor-consul/consul/messages/wire"
)

// TestCredentialsRoutes uses a client agent, which gets only the text of a server's error.
func TestCredentialsRoutes(t *testing.T) {
	const create, rotate, remove = "PUT /v1/join-tokens", "PUT /v1/operator/credentials/rotate", "DELETE /v1/operator/credentials/node/"
	var routes messages.Published[messages.Routes]
	routes.Publish(&messages.Routes{Servers: map[string][]messages.Server{"dc1": {{Datacenter: "dc1", Addr: netip.MustParseAddrPort("10.0.0.1:8300")}}}})
	s := newTestAgent(t)
	for _, tt := range []struct {
		request, body string
		fails         error
		status        int
		response      string
		sent          string // part of the RPC request; empty: there is none
	}{
		{"GET /v1/join-tokens", "", nil, 200, "[]", "JoinToken.List"},
		{"GET /v1/operator/credentials", "", nil, 200, `"Nodes":[]`, "Credentials.Status"},
		{create, "", nil, 200, `"ID"`, "Server:false Description: TTL:0s MaxUses:0"},
		{create, `{"Server":true,"TTL":"90m","MaxUses":2,"Description":"d"}`, nil, 200, `"ID"`, "Server:true Description:d TTL:1h30m0s MaxUses:2"},
		{create, `{"TTL":"0s"}`, nil, 400, "positive duration", ""},
		{create, `{"TTL":"1d"}`, nil, 400, "positive duration", ""},
		{create, `{"TTL":60}`, nil, 400, "TTL", ""},
		{create, `{"Uses":1}`, nil, 400, "unknown field", ""},
		{create, "", credentialrpc.Rejectf("the reason"), 400, "the reason", "JoinToken.Create"},
		{create, "", credentialrpc.ErrNotSecure, 409, "-secure", "JoinToken.Create"},
		{create, "", wire.RemoteError("rpc: can't find service JoinToken.Create"), 501, "upgrade all servers", "JoinToken.Create"},
		{"DELETE /v1/join-token/n4kq7xw2bdfe", "", nil, 200, "", "ID:n4kq7xw2bdfe"},
		{"DELETE /v1/join-token/consul-join-1.x", "", nil, 400, "not the token itself", ""},
		{rotate, `{"CA":true,"Skip":["a"]}`, nil, 200, "", "{CA:true GossipKey:false} Skip:[a]"},
		{rotate, `{"Keys":{"CA":true}}`, nil, 400, "unknown field", ""},
		{remove + "a", "", nil, 200, "RevokedJoinTokenID", "Node:a KeepJoinToken:false"},
		{remove + "a?keep-join-token", "", nil, 200, "", "Node:a KeepJoinToken:true"},
		{remove + "a?keep-join-token=no", "", nil, 400, "not a boolean", ""},
		{remove, "", nil, 400, "Missing node name", ""},
	} {
		var sent string
		s.cfg.Invoker = dispatch.New(dispatch.Config{
			Features:   operations.WithoutActors(),
			Datacenter: "dc1", Client: true, View: s.fsm.View, Status: &s.status, Routes: &routes,
			Call: func(_ context.Context, _, method string, args wire.Request, _ any) error {
				if sent = fmt.Sprintf("%s %+v", method, args); tt.fails != nil {
					return wire.RemoteError(tt.fails.Error())
				}
				return nil
			},
		})
		method, path, _ := strings.Cut(tt.request, " ")
		got := call(s.api(t), method, path, tt.body)
		if got.Code != tt.status || !strings.Contains(got.Body.String(), tt.response) || !strings.Contains(sent, tt.sent) || tt.sent == "" && sent != "" {
			t.Errorf("%s %s: %s after %q", tt.request, tt.body, statusAndBody(got), sent)
		}
	}
}
