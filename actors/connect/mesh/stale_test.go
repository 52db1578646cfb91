package mesh

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/statusrpc"
	"github.com/actor-consul/consul/messages/wire"
)

// staleFixture has a registered proxy whose port is open, and records the actor's conditions.
type staleFixture struct {
	*fixture
	dataDir    string
	dialError  atomic.Pointer[error]
	conditions atomic.Pointer[[]statusrpc.Condition] // nil until the actor sets any
}

func newStaleFixture(t *testing.T, client bool) *staleFixture {
	s := &staleFixture{dataDir: t.TempDir()}
	sys := actortest.System(t)
	supervisor := actortest.NewProbeFunc(t, sys, "supervisor", func(ctx actor.Context) bool {
		s.conditions.Store(&ctx.Message().(*statusrpc.SetConditions).Conditions)
		return true
	})
	s.fixture = newFixture(t, client, func(cfg *Config) {
		cfg.DataDir, cfg.Conditions = s.dataDir, condition.Reporter{Supervisor: supervisor.Address[messages.Supervisor](sys)}
		cfg.dial = func(context.Context, string, string) (net.Conn, error) {
			if err := s.dialError.Load(); err != nil {
				return nil, *err
			}
			conn, _ := net.Pipe()
			return conn, nil
		}
	})
	s.publish("web", sidecar("db"))
	return s
}

// start connects the proxy, and lets it run for a while. Like a real stream, this one closes after an error.
func (s *staleFixture) start(node string) (stream *messages.Published[messages.ProxyStream], disconnect func()) {
	until, cancel := context.WithCancel(s.Context())
	stream = new(messages.Published[messages.ProxyStream])
	stream.Publish(&messages.ProxyStream{})
	s.mesh.Tell(&proxy.WatchProxy{Until: until, ID: "web-proxy", Node: node, Token: "web", Stream: stream, Deliver: func(u proxy.Update) {
		if u.Err != nil {
			cancel()
		} else if u.Snapshot != nil && stream.Load().Described.IsZero() {
			stream.Publish(&messages.ProxyStream{Described: time.Now()})
		}
	}})
	time.Sleep(5 * time.Second)
	return stream, cancel
}

func (s *staleFixture) failDials(err error) { s.dialError.Store(&err) }

// restart replaces the actor with one that has only the data directory.
func (s *staleFixture) restart() {
	s.break_("localChanged")
	s.publish("web", sidecar("db"))
	synctest.Wait()
}

// want waits, and then expects one condition that contains the text, or none for "".
func (s *staleFixture) want(when string, after time.Duration, want string) {
	s.Helper()
	time.Sleep(after)
	synctest.Wait()
	var got []string
	if all := s.conditions.Load(); all != nil {
		for _, c := range *all {
			got = append(got, fmt.Sprintf("%s %s %s: %s", c.Cause, c.Service, c.Subject, c.Detail))
		}
	}
	if len(got) != min(len(want), 1) || !strings.Contains(strings.Join(got, ""), want) {
		s.Errorf("%s: the conditions are %q, want %q", when, got, want)
	}
}

func (s *staleFixture) setPolicy(token, rules string) {
	s.update(func(tx *state.Tx) error {
		return tx.ACLPolicySet(&wire.ACLPolicyBatchSet{Policies: []*wire.ACLPolicy{{ID: token, Name: token, Rules: rules}}})
	})
	s.update(func(tx *state.Tx) error {
		return tx.ACLTokenSet(&wire.ACLTokenBatchSet{Tokens: []*wire.ACLToken{{AccessorID: "accessor-of-" + token, SecretID: token, Policies: []wire.ACLLink{{ID: token}}}}})
	})
}

// inTime leaves ten seconds of a minute for the report to reach the leader.
const inTime = 50 * time.Second

func TestStaleProxyIsReported(t *testing.T) {
	const disconnected = "proxy-config-stale web web-proxy: " + notConnected
	for name, run := range map[string]func(*staleFixture){
		"cannot_reconnect": func(s *staleFixture) {
			_, disconnect := s.start("")
			disconnect()
			s.want("disconnected", inTime, disconnected)
			s.start("")
			s.want("reconnected", 0, "")
		},
		"cannot_reconnect_after_a_restart": func(s *staleFixture) {
			s.start("")
			s.restart()
			s.want("disconnected", inTime, disconnected)
			s.failDials(syscall.ECONNREFUSED)
			s.want("stopped", 15*time.Second, "")
		},
		"token_deleted": func(s *staleFixture) {
			s.start("")
			s.deleteToken("web")
			s.want("without a token", inTime, disconnected)
			s.publish("web")
			s.want("deregistered", 5*time.Second, "")
		},
		"permission_lost": func(s *staleFixture) {
			const rules = `service "web" { policy = "write", intentions = "%s" }`
			s.setPolicy("limited", fmt.Sprintf(rules, "read"))
			s.publish("limited", sidecar())
			s.start("")
			s.failDials(os.ErrDeadlineExceeded) // a connected proxy need not be reachable
			s.setPolicy("limited", fmt.Sprintf(rules, "deny"))
			s.want("without the permission", inTime, "intentions to web: Permission denied")
			s.setPolicy("limited", fmt.Sprintf(rules, "read"))
			s.want("with it", 20*time.Second, "")
		},
		"cannot_be_built": func(s *staleFixture) {
			s.start("")
			renamed := sidecar()
			renamed.Proxy.DestinationServiceName = "other"
			s.publish("web", renamed)
			s.want("for a service that the token may not write", inTime, "cannot build its configuration")
		},
		"rejected": func(s *staleFixture) {
			stream, _ := s.start("")
			stream.Publish(&messages.ProxyStream{Described: time.Now(), Refusing: true})
			s.want("after a NACK", inTime, "Envoy rejects")
		},
		"in_the_catalog": func(s *staleFixture) {
			s.register("n1", sidecar())
			_, disconnect := s.start("n1")
			disconnect()
			s.want("disconnected", inTime, "web n1/web-proxy")
			s.update(func(tx *state.Tx) error { tx.DeleteNode("n1"); return nil })
			s.want("deregistered", 15*time.Second, "")
		},
		"port_unreachable_for_a_while": func(s *staleFixture) {
			_, disconnect := s.start("")
			s.failDials(os.ErrDeadlineExceeded)
			disconnect()
			s.want("unreachable", time.Hour, "")
			s.dialError.Store(nil)
			s.want("reachable", 15*time.Second, disconnected)
		},
	} {
		for _, client := range []bool{true, false} {
			t.Run(fmt.Sprintf("%s/client=%t", name, client), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { run(newStaleFixture(t, client)) })
			})
		}
	}
}

// TestWorkingProxyIsNeverReported has situations that resemble a stale proxy.
func TestWorkingProxyIsNeverReported(t *testing.T) {
	for name, run := range map[string]func(*staleFixture){
		"run_by_other_software": func(*staleFixture) {},
		"quiet":                 func(s *staleFixture) { s.start(""); time.Sleep(tier.Size(20*time.Minute, 2*time.Hour)) },
		"never_authorized": func(s *staleFixture) {
			s.watch("", "") // it gets no configuration
		},
		"stopped_and_replaced_by_other_software": func(s *staleFixture) {
			_, disconnect := s.start("")
			disconnect()
			s.failDials(syscall.ECONNREFUSED)
			time.Sleep(15 * time.Second)
			s.dialError.Store(nil)
			s.restart()
		},
		"replaced_by_the_next_deployment": func(s *staleFixture) {
			_, disconnect := s.start("")
			green := sidecar("db")
			green.ID = "green-proxy"
			s.publish("web", sidecar("db"), green)
			disconnect()
			stream := new(messages.Published[messages.ProxyStream])
			stream.Publish(&messages.ProxyStream{Described: time.Now()})
			s.mesh.Tell(&proxy.WatchProxy{Until: s.Context(), ID: green.ID, Token: "web", Stream: stream, Deliver: func(proxy.Update) {}})
		},
		"proxy_restart": func(s *staleFixture) {
			_, disconnect := s.start("")
			disconnect()
			time.Sleep(30 * time.Second)
			s.start("")
		},
		"agent_restart": func(s *staleFixture) {
			s.start("")
			s.restart()
			time.Sleep(30 * time.Second)
			s.start("")
		},
		"damaged_file": func(s *staleFixture) {
			if err := os.WriteFile(filepath.Join(s.dataDir, proxiesFile), []byte(`{"web-proxy": `), 0o600); err != nil {
				s.Fatal(err)
			}
			s.restart()
		},
		"old_process_rejects": func(s *staleFixture) {
			stream, _ := s.start("")
			stream.Publish(&messages.ProxyStream{Described: time.Now(), Refusing: true})
			s.start("")
		},
		"other_datacenter_lost": func(s *staleFixture) {
			s.connectWAN()
			s.publish("web", sidecar("far@dc2"))
			s.start("")
			s.wan.Load().lose()
		},
		"servers_down": func(s *staleFixture) {
			s.start("")
			for outage := 5 * time.Second; outage < 3*time.Minute; outage += tier.Size[time.Duration](43, 7) * time.Second {
				s.disconnect()
				time.Sleep(outage)
				s.connect()
				time.Sleep(time.Minute)
			}
			s.disconnect()
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newStaleFixture(t, true)
				run(s)
				time.Sleep(10 * time.Minute)
				if got := s.conditions.Load(); got != nil {
					t.Errorf("the actor has reported a proxy; its last conditions are %+v", *got)
				}
			})
		})
	}
}

// TestElectionHidesNoStaleProxy checks that an outage only keeps further proxies from becoming stale.
func TestElectionHidesNoStaleProxy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStaleFixture(t, true)
		_, disconnect := s.start("")
		disconnect()
		s.want("disconnected", inTime, notConnected)
		s.leaderLost.Store(new(time.Now()))
		s.want("without a leader", time.Minute, notConnected)
	})
}

func TestInboundBindings(t *testing.T) {
	bound := map[string]any{"envoy_gateway_no_default_bind": true, "envoy_gateway_bind_addresses": map[string]any{"a": map[string]any{"Address": "10.0.0.3", "Port": 1}}}
	ingress := &proxy.Ingress{Entry: &api.IngressGatewayConfigEntry{Listeners: []api.IngressListener{{Port: 80}, {Port: 81}}}}
	routed := &proxy.API{Listeners: []*proxy.APIListener{{APIGatewayListener: &api.APIGatewayListener{Port: 443}}}}
	for _, tt := range []struct {
		name, address string
		kind          wire.ServiceKind
		config        map[string]any
		snap          proxy.Snapshot
		want          string
	}{
		{name: "sidecar", kind: wire.ServiceKindConnectProxy, want: " 10.0.0.1:8443"},
		{name: "own_address", kind: wire.ServiceKindTerminatingGateway, address: "10.0.0.2", want: " 10.0.0.2:8443"},
		{name: "bind_address", kind: wire.ServiceKindMeshGateway, config: bound, want: " 10.0.0.3:1"},
		{name: "ingress", kind: wire.ServiceKindIngressGateway, snap: proxy.Snapshot{Ingress: ingress}, want: " 10.0.0.1:80 10.0.0.1:81"},
		{name: "ingress_without_entry", kind: wire.ServiceKindIngressGateway, snap: proxy.Snapshot{Ingress: &proxy.Ingress{}}},
		{name: "api", kind: wire.ServiceKindAPIGateway, config: bound, snap: proxy.Snapshot{API: routed}, want: " 10.0.0.3:443"},
	} {
		tt.snap.Node, tt.snap.Service = &wire.Node{Address: "10.0.0.1"}, &wire.NodeService{Kind: tt.kind, Address: tt.address, Port: 8443}
		tt.snap.Service.Proxy.Config = tt.config
		got := ""
		for _, b := range inboundBindings(&tt.snap) {
			got += fmt.Sprintf(" %s:%d", b.Address, b.Port)
		}
		if got != tt.want {
			t.Errorf("%s: got%s, want%s", tt.name, got, tt.want)
		}
	}
}
