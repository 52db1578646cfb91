package dns

import (
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"
	"github.com/miekg/dns"

	"github.com/actor-consul/consul/actors/lib/mesh/apigateway"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

func TestNamedPorts(t *testing.T) {
	h := newFixture(t, nil).put(t, &wire.RegisterRequest{Node: "n", Address: "10.0.0.1", Service: &wire.NodeService{
		ID: "db", Service: "db", Tags: []string{"v1"}, Ports: wire.ServicePorts{{Name: "sql", Port: 5432, Default: true}, {Name: "Metrics", Port: 9090}, {Name: "node", Port: 1}, {Name: "zero"}},
	}}).handler(t)
	for question, want := range map[string]string{
		"db.service.consul.":                     " 5432 n.node.dc1.consul.",
		"db.service.metrics.port.consul.":        " 9090 n.node.dc1.consul.",
		"v1.db.service.metrics.port.dc1.consul.": " 9090 n.node.dc1.consul.",
		"db.service.node.port.dc1.dc.consul.":    " 1 n.node.dc1.consul.",
		"_db._tcp.service.metrics.port.consul.":  " 9090 n.node.dc1.consul.",
		"db.service.typo.port.consul.":           "NXDOMAIN",
		"db.service.zero.port.consul.":           "NXDOMAIN",
		"v2.db.service.metrics.port.consul.":     "NXDOMAIN",
		"db.connect.metrics.port.consul.":        "NXDOMAIN",
		"service.metrics.port.consul.":           "NOERROR", // resolvers that minimize names query these first
		"metrics.port.consul.":                   "NOERROR",
		"port.consul.":                           "NOERROR",
	} {
		if got := summarize(t, h, question, dns.TypeSRV); !strings.Contains(got, want) {
			t.Errorf("%s: %s, want %s", question, got, want)
		}
	}
}

func TestVirtualIPv6(t *testing.T) {
	s := newFixture(t, func(cfg *Config) { cfg.IPv6 = true })
	s.addMesh(t)
	h := s.handler(t)
	for qtype, want := range map[uint16]string{dns.TypeA: "A 240.0.0.1", dns.TypeAAAA: "AAAA fd63:6f6e:7375:6c00::f000:1"} {
		if got := summarize(t, h, "web.virtual.consul.", qtype); got != "NOERROR; web.virtual.consul. "+want {
			t.Errorf("%s, want %s", got, want)
		}
	}
}

func TestAPIGatewayNames(t *testing.T) {
	s := newFixture(t, nil)
	s.addMesh(t)
	bound, err := (&apigateway.Bound{Name: "front", Listeners: []apigateway.BoundListener{{Name: "l", Routes: []apigateway.Reference{{Kind: api.TCPRoute, Name: "bound"}}}}}).Entry()
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range []wire.ConfigEntry{
		bound,
		&api.TCPRouteConfigEntry{Kind: api.TCPRoute, Name: "bound", Services: []api.TCPService{{Name: "db"}}},
		&api.TCPRouteConfigEntry{Kind: api.TCPRoute, Name: "unbound", Services: []api.TCPService{{Name: "web"}}},
	} {
		s.index++
		if err := s.store.Update(s.index, time.Unix(0, 0), func(tx *state.Tx) error {
			_, err := tx.ConfigEntryApply(&wire.ConfigEntryRequest{Op: wire.ConfigEntryUpsert, Entry: e})
			return err
		}); err != nil {
			t.Fatal(err)
		}
	}
	h := s.put(t, &wire.RegisterRequest{Node: "g", Address: "10.0.0.3", Service: &wire.NodeService{Kind: wire.ServiceKindAPIGateway, ID: "front", Service: "front"}}).handler(t)
	for question, want := range map[string]string{"db.api-gateway.consul.": "NOERROR; db.api-gateway.consul. A 10.0.0.3", "web.api-gateway.consul.": "NXDOMAIN"} {
		if got := summarize(t, h, question, dns.TypeA); got != want {
			t.Errorf("%s: %s, want %s", question, got, want)
		}
	}
}
