package dns

import (
	"net/netip"
	"slices"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// nodesAndServices are the rights to read these nodes, and all services.
type nodesAndServices []string

// Allows implements acl.Rights.
func (n nodesAndServices) Allows(r acl.Right) bool {
	return r.Resource == acl.ServiceResource || r.Resource == acl.NodeResource && slices.Contains(n, r.Name)
}

// TestUnknownToken asks an agent whose token for DNS was deleted. The log says once why there is no answer.
func TestUnknownToken(t *testing.T) {
	core, logged := observer.New(zap.WarnLevel)
	s := newFixture(t, func(cfg *Config) {
		cfg.Logger, cfg.Rights = zap.New(core), func() acl.Rights { return &acl.Unresolved{Err: wire.ErrACLNotFound} }
	}).put(t, node("srv1", "10.0.0.1")).open(t)
	for range 2 {
		if got := formatAnswer(s.ask(t, askOptions{}, "srv1.node.consul", "A")); !slices.Equal(got, []string{"SERVFAIL aa"}) {
			t.Errorf("answered %q", got)
		}
	}
	if got := formatAnswer(s.ask(t, askOptions{}, "1.0.0.10.in-addr.arpa", "PTR")); !slices.Equal(got, []string{"SERVFAIL aa"}) {
		t.Errorf("answered a reverse query with %q", got)
	}
	if logged.Len() != 1 || logged.FilterMessageSnippet("the DNS token is invalid").Len() != 1 {
		t.Errorf("logged %v, want one line about the token", logged.All())
	}
}

// TestServersNeedRights asks for the servers of the zone, which the catalog or only the gossip pool knows.
func TestServersNeedRights(t *testing.T) {
	const soa = "consul. 0 IN SOA ns.consul. hostmaster.consul. 0 3600 600 86400 0"
	for name, tt := range map[string]struct {
		rights acl.Rights
		qtype  string
		want   []string
	}{
		"all":          {acl.Everything, "NS", []string{"NOERROR aa", "consul. 0 IN NS srv1.node.dc1.consul.", "+ srv1.node.dc1.consul. 0 IN A 10.0.0.1"}},
		"one_node":     {nodesAndServices{"srv1"}, "SOA", []string{"NOERROR aa", soa, "ns consul. 0 IN NS srv1.node.dc1.consul.", "+ srv1.node.dc1.consul. 0 IN A 10.0.0.1"}},
		"another_node": {nodesAndServices{"x"}, "NS", []string{"NOERROR aa", "ns " + soa}},
		"none":         {acl.Nothing, "SOA", []string{"NOERROR aa", soa}},
	} {
		for _, registered := range []bool{true, false} {
			t.Run(name, func(t *testing.T) {
				pool := new(messages.Published[messages.PoolView])
				pool.Publish(&messages.PoolView{Members: []messages.Member{{
					Name: "srv1", Addr: netip.MustParseAddr("10.0.0.1"), Status: messages.MemberAlive,
					Tags: map[string]string{"role": "consul", "dc": "dc1", "port": "8300", "id": "1", "vsn": "2"},
				}}})
				s := newFixture(t, func(cfg *Config) {
					cfg.Rights, cfg.LAN = func() acl.Rights { return tt.rights }, pool
				})
				if registered {
					req := node("srv1", "10.0.0.1")
					req.Service = &wire.NodeService{ID: wire.ConsulServiceID, Service: wire.ConsulServiceName, Port: 8300}
					s.put(t, req)
				} else {
					s.put(t, node("other", "10.0.0.2"))
				}
				if got := formatAnswer(s.open(t).ask(t, askOptions{}, "consul", tt.qtype)); !slices.Equal(got, tt.want) {
					t.Errorf("in the catalog: %t\ngot  %q\nwant %q", registered, got, tt.want)
				}
			})
		}
	}
}

// During an outage, resolving the token takes seconds and then fails.
func TestQueriesThatNeedNoToken(t *testing.T) {
	recursor := newFakeRecursor(t, answerAddress("192.0.2.2"))
	s := newFixture(t, func(cfg *Config) {
		cfg.DNS.Recursors = []string{recursor.addr}
		cfg.Rights = func() acl.Rights {
			t.Error("the query waits for the token")
			return &acl.Unresolved{Err: wire.ErrPermissionDenied}
		}
	}).open(t)
	for _, name := range []string{"example.com", "printer.home.arpa", "c0000202.addr.dc1.consul"} {
		if reply := s.ask(t, askOptions{}, name, "A"); len(reply.Answer) != 1 {
			t.Errorf("%s: %q", name, formatAnswer(reply))
		}
	}
}

func TestHiddenNamesHaveNoOtherLookup(t *testing.T) {
	const readAll = `node_prefix "" { policy = "read" } service_prefix "" { policy = "read" } `
	for rules, want := range map[string][2]int{ // the records for the sidecar, and for the instance's address
		``:                                    {1, 1},
		`service "vault" { policy = "deny" }`: {0, 0},
		`node "a" { policy = "deny" }`:        {0, 0},
	} {
		rights := acl.Compile([]acl.NamedPolicy{{Policy: acl.ParseStored(readAll + rules)}}, acl.Options{})
		service, sidecar := node("a", "10.0.0.1"), node("a", "10.0.0.1")
		service.Service = &wire.NodeService{ID: "vault", Service: "vault", Address: "10.0.0.9"}
		sidecar.Service = &wire.NodeService{ID: "proxy", Service: "proxy", Kind: wire.ServiceKindConnectProxy, Port: 21000}
		sidecar.Service.Proxy.DestinationServiceName = "vault"
		s := newFixture(t, func(cfg *Config) { cfg.Rights = func() acl.Rights { return rights } }).put(t, service, sidecar).open(t)
		connect, reverse := s.ask(t, askOptions{}, "vault.connect.consul", "A"), s.ask(t, askOptions{}, "9.0.0.10.in-addr.arpa", "PTR")
		if got := [2]int{len(connect.Answer), len(reverse.Answer)}; got != want {
			t.Errorf("with %q: %v records, want %v", rules, got, want)
		}
	}
}
