package dns

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/miekg/dns"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/rules/healthtag"
	"github.com/actor-consul/consul/actors/lib/state/omitted"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

func nodeID(n int) string { return fmt.Sprintf("00000000-0000-0000-0000-%012d", n) }

// webOn returns the instance of "web" on the node with a number. The number is also the last byte of its address.
func webOn(n int) wire.CheckServiceNode {
	return wire.CheckServiceNode{
		Node:    &wire.Node{ID: nodeID(n), Node: fmt.Sprint("n", n), Address: fmt.Sprint("10.0.0.", n)},
		Service: &wire.NodeService{ID: "web", Service: "web", Port: 80},
	}
}

func machine(n int) omitted.Machine {
	return omitted.Machine{NodeID: nodeID(n), Addr: netip.AddrFrom4([4]byte{10, 0, 0, byte(n)})}
}

// outageSet says that the nodes 2 to 5 have failed, have left, are critical and are warning. Node 1 has moved before the outage.
func outageSet() *omitted.Set {
	return &omitted.Set{
		{NodeID: nodeID(1), Addr: machine(9).Addr}: {Gone: messages.MemberFailed},
		machine(2): {Gone: messages.MemberFailed}, machine(3): {Gone: messages.MemberLeft},
		machine(4): {Tags: []string{reporting(wire.HealthCritical), reporting(wire.HealthWarning)}},
		machine(5): {Tags: []string{reporting(wire.HealthWarning)}},
	}
}

func reporting(status string) string {
	return healthtag.Encode(map[string]string{"": wire.HealthPassing, "web": status}, false, healthtag.MaxClient)
}

// outageFixture has five instances of "web". Every prepared query and every other datacenter returns the same instances.
func outageFixture(t *testing.T, tweak func(*Config)) *fixture {
	var instances wire.CheckServiceNodes
	s := newFixture(t, func(cfg *Config) {
		cfg.Omitted = new(messages.Published[omitted.Set])
		cfg.Remote = &RemoteCatalog{Instances: func(_ context.Context, args *wire.ServiceSpecificRequest) (found wire.CheckServiceNodes, err error) {
			for n := range instances {
				found = append(found, webOn(n+1))
				found[n].Node.PeerName = args.PeerName
			}
			return found, nil
		}}
		cfg.Execute = func(_ context.Context, args *wire.PreparedQueryExecuteRequest) (*wire.PreparedQueryExecuteResponse, error) {
			found := &wire.PreparedQueryExecuteResponse{Service: "web", Datacenter: "dc1", Nodes: instances}
			switch args.QueryIDOrName {
			case "passing":
				found.OnlyPassing = true
			case "without-agent":
				found.IgnoresSerfHealth = true
			case "without-backup":
				found.IgnoresOtherChecks = true
			case "failover":
				found.Datacenter = "dc2"
			}
			return found, nil
		}
		tweak(cfg)
	})
	for n := 1; n <= 5; n++ {
		instances = append(instances, webOn(n))
		s.putInstance(t, webOn(n), webOn(n).Service)
	}
	s.putInstance(t, webOn(2), &wire.NodeService{ID: "primary", Service: "primary"})
	s.putInstance(t, webOn(2), &wire.NodeService{ID: "dual", Service: "dual"})
	s.putInstance(t, webOn(1), &wire.NodeService{ID: "dual", Service: "dual", Address: "2001:db8::1"})
	return s.open(t)
}

func (s *fixture) putInstance(t *testing.T, on wire.CheckServiceNode, service *wire.NodeService) {
	s.put(t, &wire.RegisterRequest{ID: on.Node.ID, Node: on.Node.Node, Address: on.Node.Address, Service: service})
}

// lastDigits returns the last digits of the addresses in a response, sorted.
func lastDigits(m *dns.Msg) string {
	var all []string
	for _, rr := range m.Answer {
		all = append(all, rr.String()[len(rr.String())-1:])
	}
	slices.Sort(all)
	return strings.Join(all, "")
}

// inOutage runs a test in virtual time, with a listener that has no sockets. expect looks a name up.
func inOutage(t *testing.T, tweak func(*Config), test func(t *testing.T, s *fixture, expect func(name, want string))) {
	synctest.Test(t, func(t *testing.T) {
		responder := new(messages.Published[messages.DNSResponder])
		s := outageFixture(t, func(cfg *Config) { cfg.Addrs, cfg.Responder = nil, responder; tweak(cfg) })
		test(t, s, func(name, want string) {
			t.Helper()
			synctest.Wait()
			msg := new(dns.Msg).SetQuestion(name+".consul.", dns.TypeA)
			raw, _ := msg.Pack()
			raw, err := responder.Load().Answer(raw, netip.MustParseAddr("127.0.0.1"), true)
			if err != nil || msg.Unpack(raw) != nil || lastDigits(msg) != want {
				t.Errorf("%s: the nodes %q, %v; want %q", name, lastDigits(msg), err, want)
			}
		})
	})
}

func TestLookupsDuringOutage(t *testing.T) {
	inOutage(t, func(*Config) {}, func(_ *testing.T, s *fixture, expect func(name, want string)) {
		expect("web.service", "12345")
		s.cfg.Omitted.Publish(outageSet())
		for name, want := range map[string]string{
			"web.service": "15", "web.service.dc1": "15", "any.query": "15", "passing.query": "1", "without-agent.query": "125",
			"without-backup.query": "145",
			"web.service.dc2":      "12345", "web.service.west.peer": "12345", "failover.query": "12345", "n2.node": "2",
			"primary.service": "2", // nothing else would remain
			"dual.service":    "2", // no IPv4 address would remain
		} {
			expect(name, want)
		}
		cfg := defaults()
		cfg.OnlyPassing = true
		s.addr.Tell(&messages.Reconfigure{DNS: cfg})
		expect("web.service", "1")
		s.addr.Unchecked[any]().Tell(hook(func(*dnsActor) { panic("a bug") }))
		actortest.AwaitReady(t, s.parent)
		expect("web.service", "1")
		s.cfg.Omitted.Publish(new(omitted.Set))
		expect("web.service", "12345")
	})
}

func TestCountOfOmittedInstances(t *testing.T) {
	view := outageFixture(t, func(*Config) {}).cfg.View()
	if all, passing := outageSet().Count(view, false), outageSet().Count(view, true); all != 4 || passing != 5 {
		t.Errorf("%d instances are omitted, and %d with only_passing; want 4 and 5", all, passing)
	}
}

func TestOutageInvalidatesPackedResponses(t *testing.T) {
	s := outageFixture(t, func(*Config) {})
	lookUp := func() string { return lastDigits(s.ask(t, askOptions{edns: 4096}, "web.service.consul", "A")) }
	for range 20 { // some sockets have cached it by then
		if got := lookUp(); got != "12345" {
			t.Fatalf("the nodes %q before the outage", got)
		}
	}
	s.cfg.Omitted.Publish(outageSet())
	for range 20 {
		if got := lookUp(); got != "15" {
			t.Fatalf("the nodes %q during the outage", got)
		}
	}
}
