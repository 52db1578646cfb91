package endpoint

import (
	"errors"
	"testing"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

// withoutMeshWrite allows everything except mesh:write.
type withoutMeshWrite struct{}

func (withoutMeshWrite) Allows(r acl.Right) bool { return r != acl.MeshWrite }

func TestEnvoyOverridesInRegistrations(t *testing.T) {
	proxy := func(change func(*wire.ConnectProxyConfig)) *wire.NodeService {
		s := &wire.NodeService{Kind: wire.ServiceKindConnectProxy, ID: "p", Service: "p", Port: 1, Proxy: wire.ConnectProxyConfig{DestinationServiceName: "web"}}
		change(&s.Proxy)
		return s
	}
	config := func(key, value string) *wire.NodeService {
		return proxy(func(p *wire.ConnectProxyConfig) { p.Config = map[string]any{key: value} })
	}
	store := testStore(t)
	write(t, store, func(tx *state.Tx) error { return tx.EnsureService("n1", config("envoy_tracing_json", "{}")) })
	for name, tt := range map[string]struct {
		service *wire.NodeService
		denied  bool
	}{
		"ordinary key": {service: config("envoy_stats_bind_addr", ":1")},
		"unchanged":    {service: config("envoy_tracing_json", "{}")},
		"changed":      {config("envoy_tracing_json", "{ }"), true},
		"added":        {config("EnvoyBootstrapJSONTpl", "{}"), true},
		"extension":    {proxy(func(p *wire.ConnectProxyConfig) { p.EnvoyExtensions = []wire.EnvoyExtension{{Name: "builtin/wasm"}} }), true},
		"upstream": {proxy(func(p *wire.ConnectProxyConfig) {
			p.Upstreams = []wire.Upstream{{DestinationName: "db", LocalBindPort: 2, Config: map[string]any{"envoy_listener_json": "{}"}}}
		}), true},
	} {
		for _, guarded := range []bool{false, true} {
			env := &Env{View: store.View(), Rights: withoutMeshWrite{}, ACL: ACLSettings{GuardEnvoyOverrides: guarded}}
			_, registered := prepareRegister(env, &wire.RegisterRequest{Node: "n1", SkipNodeUpdate: true, Service: tt.service}, nil)
			inTxn := mayWriteServiceOp(env, &wire.TxnServiceOp{Verb: "set", Node: "n1", Service: *tt.service})
			for _, err := range []error{registered, inTxn} {
				if want := guarded && tt.denied; errors.Is(err, wire.ErrPermissionDenied) != want || (err != nil) != want {
					t.Errorf("%s, guarded: %v: got %v, want denied: %v", name, guarded, err, want)
				}
			}
		}
	}
}
