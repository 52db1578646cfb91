package local

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// centralConfig is a fake of the config entries. It belongs to the test while the actor is idle.
type centralConfig struct {
	asked   []*wire.ServiceConfigRequest
	tokens  []string
	ctx     context.Context // of the last one
	deliver func(*wire.ServiceConfigResponse, error)
}

func (c *centralConfig) follow(ctx context.Context, token string, args *wire.ServiceConfigRequest, deliver func(*wire.ServiceConfigResponse, error)) {
	c.asked, c.tokens, c.ctx, c.deliver = append(c.asked, args), append(c.tokens, token), ctx, deliver
}

func protocol(name string) *wire.ServiceConfigResponse {
	return &wire.ServiceConfigResponse{ProxyConfig: map[string]any{"protocol": name, "own": "central"}, MeshGateway: api.MeshGatewayConfig{Mode: "remote"}}
}

func sidecar(upstreams ...string) *messages.RegisterService {
	p := wire.ConnectProxyConfig{DestinationServiceName: "web", Config: map[string]any{"own": "registered"}}
	for i, name := range upstreams {
		p.Upstreams = append(p.Upstreams, wire.Upstream{DestinationType: "service", DestinationName: name, LocalBindPort: 9000 + i})
	}
	return &messages.RegisterService{Service: &wire.NodeService{Kind: wire.ServiceKindConnectProxy, ID: "side", Service: "web-sidecar-proxy", Port: 21000, Proxy: p}, Token: "secret"}
}

// TestCentralConfig checks that the view shows a proxy with what config entries add to it.
func TestCentralConfig(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		central := new(centralConfig)
		s := newStage(t, func(c *Config) { c.FollowCentral = central.follow })
		shows := func(when, protocol string) {
			t.Helper()
			p := s.view.Load().Service("side").Proxy
			if got, _ := p.Config["protocol"].(string); got != protocol || p.Config["own"] != "registered" {
				t.Errorf("%s: the configuration is %v, want the protocol %q", when, p.Config, protocol)
			}
		}

		must(t, s, web("plain"))
		if len(central.asked) != 0 {
			t.Errorf("asked %v for a service that is no proxy", central.asked)
		}
		must(t, s, sidecar())
		inCatalog := send(s, &messages.AwaitSync{})
		synctest.Wait()
		shows("before the first answer", "")
		if s.service("side") != nil || len(inCatalog) > 0 {
			t.Error("the write of a new proxy, and its requester, must wait for the config entries")
		}
		if len(central.asked) != 1 || central.asked[0].Name != "web" || central.tokens[0] != "secret" {
			t.Fatalf("asked %+v with %q, want once, for web, with the token of the registration", central.asked, central.tokens)
		}
		central.deliver(protocol("http"), nil)
		synctest.Wait()
		if err := received(t, inCatalog); err != nil {
			t.Fatal(err)
		}
		shows("after the first answer", "http")
		if config := s.service("side").Proxy.Config; config["protocol"] != "http" || config["own"] != "registered" {
			t.Errorf("the catalog has %v, want what the view has", config)
		}

		before := s.view.Load()
		central.deliver(protocol("grpc"), nil)
		<-before.Changed
		shows("after a change", "grpc")
		central.deliver(nil, wire.ErrNoServers)
		must(t, s, sidecar())
		shows("after an error and the same registration", "grpc")
		if len(central.asked) != 1 {
			t.Errorf("asked %d times, although nothing that matters has changed", len(central.asked))
		}

		first := central.ctx
		must(t, s, sidecar("db"))
		shows("while the settings of another upstream are unknown", "grpc")
		if len(central.asked) != 2 || len(central.asked[1].UpstreamServiceNames) != 1 || first.Err() == nil {
			t.Errorf("asked %+v (first one ended: %v), want another question instead of the first one", central.asked, first.Err())
		}

		s.crash()
		synctest.Wait()
		shows("after a restart of the actor", "grpc")
		central.deliver(nil, wire.ErrPermissionDenied)
		must(t, s, &messages.AwaitSync{})
		if !s.logged("cannot read the config entries for a proxy") {
			t.Error("a refusal must be logged")
		}

		must(t, s, &messages.DeregisterService{ID: "side"})
		if v := s.view.Load(); v.Service("side") != nil || v.Central.Len() != 0 || central.ctx.Err() == nil {
			t.Errorf("after the deregistration there are %v, and the watch has ended with %v", v.Central, central.ctx.Err())
		}
	})
}

// TestCentralConfigInCatalog checks that the catalog gets what config entries add to a proxy, with no more writes than that needs.
func TestCentralConfigInCatalog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		central, dir := new(centralConfig), t.TempDir()
		options := func(c *Config) { c.FollowCentral, c.DataDir = central.follow, dir }
		entries := func(name string) *wire.ServiceConfigResponse {
			config := protocol(name)
			config.Mode, config.EnvoyExtensions = api.ProxyModeTransparent, []api.EnvoyExtension{{Name: "builtin/lua", Arguments: map[string]any{"Script": "x"}}}
			for _, upstream := range []string{"db", wire.WildcardName} {
				config.UpstreamConfigs = append(config.UpstreamConfigs, wire.UpstreamSettings{
					Upstream: wire.PeeredServiceName{ServiceName: wire.ServiceName{Name: upstream}},
					Config:   map[string]any{"limits": &api.UpstreamLimits{MaxPendingRequests: new(7)}, "passive_health_check": &api.PassiveHealthCheck{Interval: time.Second}},
				})
			}
			return config
		}
		s := newStage(t, options)
		s.want(t, "at the start", "node")
		proxy := sidecar("db")
		proxy.Checks = []messages.CheckDefinition{{
			Check: &wire.HealthCheck{CheckID: "up", Name: "up", Type: "tcp"}, Run: &wire.CheckType{TCP: "127.0.0.1:21000", Interval: time.Second},
		}}
		must(t, s, proxy)
		must(t, s, result("up", wire.HealthPassing, ""))
		central.deliver(entries("http"), nil)
		s.want(t, "for a new proxy", "side+up")
		central.deliver(entries("http"), nil)
		s.local.Tell(&messages.StateRestored{})
		s.want(t, "without a change")
		central.deliver(entries("grpc"), nil)
		s.want(t, "after a change of an entry", "side+up")
		if p := s.service("side").Proxy; p.Config["protocol"] != "grpc" || p.MeshGateway.Mode != "remote" || len(p.Upstreams) != 2 {
			t.Errorf("the catalog has %+v", p)
		}

		restart := func() {
			s.stop()
			s = newStageOn(t, s.catalog, options)
			central.deliver(nil, wire.ErrNoServers)
			s.want(t, "after a restart of the agent")
		}
		restart()
		central.deliver(entries("grpc"), nil)
		s.want(t, "when the entries are known again")
		restart()
		central.deliver(entries("http"), nil)
		s.want(t, "when an entry has changed meanwhile, and the check has no result yet", "side")
		restart()
		central.deliver(nil, wire.ErrPermissionDenied)
		s.want(t, "when the entries cannot be read", "side+up")
		if p := s.service("side").Proxy; len(p.Config) != 1 {
			t.Errorf("the catalog has %+v, want the registration", p)
		}
	})
}

func TestLeafIsPrepared(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var got []messages.PrepareLeaf
		s := newStage(t, func(c *Config) {
			sys := actortest.System(t)
			c.Certs = actortest.NewProbeFunc(t, sys, "certs", func(ctx actor.Context) bool {
				msg, ok := ctx.Message().(*messages.PrepareLeaf)
				if ok {
					got = append(got, *msg)
				}
				return ok
			}).Address[messages.Certs](sys)
		})
		must(t, s, web("plain"))
		must(t, s, sidecar())
		must(t, s, &messages.DeregisterService{ID: "side"})
		synctest.Wait()
		if want := []messages.PrepareLeaf{{Service: "web", Datacenter: "dc1", Token: "secret"}}; !slices.Equal(got, want) {
			t.Errorf("the certs actor got %+v, want %+v", got, want)
		}
	})
}
