package dns

import (
	"context"
	"fmt"
	"testing"

	"github.com/miekg/dns"

	"github.com/actor-consul/consul/messages/wire"
)

var zoneA = &wire.Locality{Region: "eu", Zone: "a"}

// threeZones registers web-1 and web-2 in the agent's zone, web-3 in its region, web-4 in another region, and web-5 without a locality.
// All but web-3 have their node's locality.
func threeZones(t *testing.T, tweak func(*Config)) *fixture {
	s := newFixture(t, func(cfg *Config) {
		cfg.Locality, cfg.DNS.LocalityAware = zoneA, true
		tweak(cfg)
	})
	near, far := node("near", "10.0.1.1"), node("far", "10.0.1.2")
	near.Locality, far.Locality = zoneA, &wire.Locality{Region: "us", Zone: "a"}
	return s.put(t, near, far, node("unknown", "10.0.1.3"),
		service("near", "web", 1, withAddress("10.0.0.1"), withWeights(3, 1)),
		service("near", "web", 2, withAddress("10.0.0.2")),
		service("near", "web", 3, withAddress("10.0.0.3"), func(s *wire.NodeService) { s.Locality = &wire.Locality{Region: "eu", Zone: "b"} }),
		service("far", "web", 4, withAddress("10.0.0.4"), withWeights(4, 1)),
		service("unknown", "web", 5, withAddress("10.0.0.5")),
	)
}

func TestLocalitySpillsOverAndReturns(t *testing.T) {
	s := threeZones(t, func(cfg *Config) { cfg.DNS.ARecordWeights = true })
	h := s.handler(t)
	for _, step := range []struct {
		id, status string
		want       map[string]float64
	}{
		{"web-1", "passing", map[string]float64{"10.0.0.1": .75, "10.0.0.2": .25}},
		{"web-1", "critical", map[string]float64{"10.0.0.2": .7, "10.0.0.3": .3}},
		{"web-3", "critical", map[string]float64{"10.0.0.2": .7, "10.0.0.4": .24, "10.0.0.5": .06}},
		{"web-2", "critical", map[string]float64{"10.0.0.4": .8, "10.0.0.5": .2}},
		{"web-3", "passing", map[string]float64{"10.0.0.3": 1}},
		{"web-2", "passing", map[string]float64{"10.0.0.2": .7, "10.0.0.3": .3}},
		{"web-1", "warning", map[string]float64{"10.0.0.1": .5, "10.0.0.2": .5}},
	} {
		s.put(t, check("near", step.id, step.status))
		expectShares(t, firstShares(t, h, dns.TypeA), step.want)
		if m := respondTo(h, "web.service.consul.", dns.TypeA); len(m.Answer) != len(step.want) {
			t.Errorf("%s is %s: got %v, want only %v", step.id, step.status, m.Answer, step.want)
		}
	}
	s.put(t, check("near", "web-1", "critical"))
	expectShares(t, firstShares(t, h, dns.TypeSRV), map[string]float64{"2": .7, "3": .3})
}

func TestLocalityScope(t *testing.T) {
	const all = "NOERROR 0 10.0.0.1 10.0.0.2 10.0.0.3 10.0.0.4 10.0.0.5"
	unchanged := func(*Config) {}
	remote := func(cfg *Config) {
		cfg.Limits = DefaultLimits()
		cfg.Remote = &RemoteCatalog{Instances: func(context.Context, *wire.ServiceSpecificRequest) (wire.CheckServiceNodes, error) {
			return wire.CheckServiceNodes{
				{Node: &wire.Node{Node: "x", Address: "10.2.0.1", Locality: zoneA}, Service: &wire.NodeService{}},
				{Node: &wire.Node{Node: "y", Address: "10.2.0.2"}, Service: &wire.NodeService{}},
			}, nil
		}}
	}
	for _, tc := range []struct {
		name     string
		tweak    func(*Config)
		question string
		qtype    uint16
		want     string
	}{
		{"off", func(cfg *Config) { cfg.DNS.LocalityAware = false }, "web.service", dns.TypeA, all},
		{"no_locality", func(cfg *Config) { cfg.Locality = nil }, "web.service", dns.TypeA, all},
		{"only_a_region", func(cfg *Config) { cfg.Locality = &wire.Locality{Region: "eu"} }, "web.service", dns.TypeA, "NOERROR 0 10.0.0.1 10.0.0.2 10.0.0.3"},
		{"other_IP_version", unchanged, "web.service", dns.TypeAAAA, "NOERROR 0 fd00::1"},
		{"tag", unchanged, "six.web.service", dns.TypeAAAA, "NOERROR 0 fd00::1"},
		{"datacenter", remote, "web.service.dc2", dns.TypeA, "NOERROR 0 10.2.0.1"},
		{"peer", remote, "web.service.west.peer", dns.TypeA, "NOERROR 0 10.2.0.1 10.2.0.2"},
	} {
		h := threeZones(t, tc.tweak).put(t, service("far", "web", 6, withAddress("fd00::1"), withTags("six"))).handler(t)
		if got := summarizeChain(respondTo(h, tc.question+".consul.", tc.qtype)); got != tc.want {
			t.Errorf("%s: %s, want %s", tc.name, got, tc.want)
		}
	}
}

func TestLocalityKeepsTheLastInstance(t *testing.T) {
	s := newFixture(t, func(cfg *Config) { cfg.Locality, cfg.DNS.LocalityAware = zoneA, true })
	registerMany(t, s, 200)
	for i := 1; i < 200; i++ {
		s.put(t, check(fmt.Sprintf("node-%04d", i), "", "critical"))
	}
	if got := summarizeChain(respondTo(s.handler(t), "many.service.consul.", dns.TypeA)); got != "NOERROR 0 10.0.0.0" {
		t.Errorf("got %s, want the only healthy instance", got)
	}
}

func TestLocalitySkipsDrainedZone(t *testing.T) {
	for _, weighted := range []bool{false, true} {
		s := newFixture(t, func(cfg *Config) { cfg.Locality, cfg.DNS.LocalityAware, cfg.DNS.ARecordWeights = zoneA, true, weighted })
		near := node("near", "10.0.0.1")
		near.Locality = zoneA
		h := s.put(t, near, node("far", "10.0.0.2"), service("near", "web", 1, withWeights(9, 0)), service("far", "web", 2, withWeights(9, 0))).handler(t)
		for _, step := range []struct{ node, status, want string }{{"near", "warning", "2"}, {"far", "warning", "1"}, {"far", "critical", "1"}} {
			s.put(t, check(step.node, "", step.status))
			expectShares(t, firstShares(t, h, dns.TypeA), map[string]float64{"10.0.0." + step.want: 1})
			expectShares(t, firstShares(t, h, dns.TypeSRV), map[string]float64{step.want: 1})
		}
	}
}
