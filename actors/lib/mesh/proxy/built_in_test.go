package proxy

import (
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/wire"
)

func TestBuiltInRefuses(t *testing.T) {
	type args = map[string]any
	type refused struct{ inRequests, inConnections, outRequests, outConnections bool }
	inbound, outbound := refused{inRequests: true, inConnections: true}, refused{outRequests: true, outConnections: true}
	grpc := args{"GrpcService": args{"Target": args{"URI": "127.0.0.1:1"}}}
	lua := func(listener string) args { return args{"Listener": listener, "Script": "x"} }
	for name, c := range map[string]struct {
		extension string
		required  bool
		args      args
		want      refused
		silent    bool
	}{
		"required Lua":          {api.BuiltinLuaExtension, true, lua("inbound"), inbound, false},
		"required outbound Lua": {api.BuiltinLuaExtension, true, lua("outbound"), refused{outRequests: true}, false},
		"optional Lua":          {api.BuiltinLuaExtension, false, lua("inbound"), refused{}, false},
		"no valid direction":    {api.BuiltinLuaExtension, true, lua("sideways"), refused{true, true, true, true}, false},
		"ext-proc":              {api.BuiltinExtProcExtension, true, args{"ListenerType": "outbound"}, outbound, false},
		"for another proxy":     {api.BuiltinExtProcExtension, true, args{"ProxyType": "api-gateway"}, refused{}, true},
		"access logging":        {api.BuiltinOTELAccessLoggingExtension, true, nil, refused{}, false},
		"ext-authz":             {api.BuiltinExtAuthzExtension, true, args{"Config": grpc}, refused{}, true},
		"optional ext-authz with an argument for Envoy": {
			api.BuiltinExtAuthzExtension, false, args{"Config": grpc, "InsertOptions": args{"Location": "First"}}, inbound, false,
		},
		"HTTP ext-authz for a TCP service": {
			api.BuiltinExtAuthzExtension, true, args{"Config": args{"HttpService": grpc["GrpcService"]}}, refused{inConnections: true}, false,
		},
	} {
		snap := &Snapshot{Node: &wire.Node{}, Service: &wire.NodeService{Kind: wire.ServiceKindConnectProxy}}
		snap.Service.Proxy.EnvoyExtensions = []wire.EnvoyExtension{{Name: c.extension, Required: c.required, Arguments: c.args}}
		b := snap.BuiltIn()
		got := refused{b.Inbound.Requests != nil, b.Inbound.Connections != nil, b.Outbound.Requests != nil, b.Outbound.Connections != nil}
		if got != c.want || (len(b.Problems) == 0) != c.silent {
			t.Errorf("%s: refuses %+v, want %+v; problems: %v", name, got, c.want, b.Problems)
		}
	}
}

func TestBuiltInRefusesCustomListeners(t *testing.T) {
	snap := &Snapshot{Service: &wire.NodeService{Kind: wire.ServiceKindConnectProxy}, Upstreams: []*Upstream{
		{ID: "custom", Settings: &wire.Upstream{Config: map[string]any{"envoy_listener_json": "{}"}}}, {ID: "plain", Settings: &wire.Upstream{}},
	}}
	snap.Service.Proxy.Config = map[string]any{"envoy_public_listener_json": "{}"}
	if b := snap.BuiltIn(); b.Inbound.Requests == nil || b.Inbound.Connections == nil || b.Upstreams["custom"] == nil || b.Upstreams["plain"] != nil {
		t.Errorf("%+v", b)
	}
}

func TestAuthzFailsClosed(t *testing.T) {
	type args = map[string]any
	at := func(service string) args { return args{"Target": args{"Service": args{"Name": service}}} }
	local := args{"Target": args{"URI": "127.0.0.1:1"}}
	for name, c := range map[string]struct {
		config   args
		required bool
		want     string
	}{
		"default":                     {args{"GrpcService": local}, false, "denies on failure"},
		"advisory":                    {args{"GrpcService": local, "FailureModeAllow": true}, false, "allows on failure"},
		"required and advisory":       {args{"GrpcService": local, "FailureModeAllow": true}, true, "allows on failure"},
		"not an upstream":             {args{"GrpcService": at("authz")}, false, "refuses"},
		"advisory, not an upstream":   {args{"GrpcService": at("authz"), "FailureModeAllow": true}, false, "skips"},
		"the authorizer's sidecar":    {args{"GrpcService": at("web")}, false, "skips"},
		"HTTP check on a TCP service": {args{"HttpService": at("authz")}, false, "skips"},
	} {
		snap := &Snapshot{Node: &wire.Node{}, Service: &wire.NodeService{Kind: wire.ServiceKindConnectProxy}}
		snap.Service.Proxy.DestinationServiceName = "web"
		snap.Service.Proxy.EnvoyExtensions = []wire.EnvoyExtension{{Name: api.BuiltinExtAuthzExtension, Required: c.required, Arguments: args{"Config": c.config}}}
		got := "denies on failure"
		switch in := snap.BuiltIn().Inbound; {
		case in.Connections != nil:
			got = "refuses"
		case len(in.Authz) == 0:
			got = "skips"
		case in.Authz[0].FailOpen:
			got = "allows on failure"
		}
		if got != c.want {
			t.Errorf("%s: the proxy %s, want: %s", name, got, c.want)
		}
	}
}
