package dns

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/actor-consul/consul/actors/lib/actortest"
	"github.com/actor-consul/consul/actors/lib/healthtag"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/realtime"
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

func member(n int, status messages.MemberStatus, tag string) messages.Member {
	return messages.Member{
		Name: fmt.Sprint("n", n), Addr: netip.AddrFrom4([4]byte{10, 0, 0, byte(n)}), Status: status,
		Tags: map[string]string{"id": nodeID(n), healthtag.Name: tag},
	}
}

func reporting(status string) string {
	return healthtag.Encode(map[string]string{"": wire.HealthPassing, "web": status}, false, healthtag.MaxClient)
}

// outageFixture has five instances of "web". Gossip says that the nodes 2 to 5 have failed, have left, are critical and are warning.
// Every prepared query and every other datacenter returns the same instances.
func outageFixture(t *testing.T, tweak func(*Config)) *fixture {
	var instances wire.CheckServiceNodes
	s := newFixture(t, func(cfg *Config) {
		cfg.LAN = new(messages.Published[messages.PoolView])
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
	s.setMembers(member(1, messages.MemberAlive, ""), member(2, messages.MemberFailed, ""), member(3, messages.MemberLeft, ""),
		member(4, messages.MemberAlive, reporting(wire.HealthCritical)), member(5, messages.MemberAlive, reporting(wire.HealthWarning)))
	return s.open(t)
}

func (s *fixture) putInstance(t *testing.T, on wire.CheckServiceNode, service *wire.NodeService) {
	s.put(t, &wire.RegisterRequest{ID: on.Node.ID, Node: on.Node.Node, Address: on.Node.Address, Service: service})
}

func (s *fixture) setMembers(members ...messages.Member) {
	s.cfg.LAN.Publish(&messages.PoolView{Members: members, Ping: func(m messages.Member) bool { return m.Status == messages.MemberAlive }})
	s.addr.Tell(&messages.MembersChanged{Pool: messages.LAN})
}

func (s *fixture) checkLeader(found bool) {
	s.addr.Tell(&messages.LeaderChecked{Found: found, Began: time.Now()})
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

// inOutage runs a test in virtual time, with a listener that has no sockets. expect looks a name up after the actor has had some time.
func inOutage(t *testing.T, tweak func(*Config), test func(t *testing.T, s *fixture, expect func(name, want string))) {
	synctest.Test(t, func(t *testing.T) {
		responder := new(messages.Published[messages.DNSResponder])
		s := outageFixture(t, func(cfg *Config) { cfg.Addrs, cfg.Responder = nil, responder; tweak(cfg) })
		test(t, s, func(name, want string) {
			t.Helper()
			time.Sleep(2 * outageInterval)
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
		s.checkLeader(true)
		expect("web.service", "12345")
		s.checkLeader(false)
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
		cfg.DisableGossipHealth = true
		s.addr.Tell(&messages.Reconfigure{DNS: cfg})
		expect("web.service", "12345")
		s.setMembers(slices.Delete(slices.Clone(s.cfg.LAN.Load().Members), 1, 2)...) // the failed member is reaped
		s.addr.Tell(&messages.Reconfigure{DNS: defaults()})
		expect("web.service", "15")
	})
}

func TestAgentsThatReturnDuringOutage(t *testing.T) {
	for name, tt := range map[string]struct {
		change func(*messages.Member)
		want   string
	}{
		"as_before":          {func(*messages.Member) {}, "12"},
		"still_starting":     {func(m *messages.Member) { m.Tags[healthtag.Name] = healthtag.Starting }, "1"},
		"with_a_new_name":    {func(m *messages.Member) { m.Name = "renamed" }, "12"},
		"with_a_new_node_ID": {func(m *messages.Member) { m.Tags["id"] = nodeID(9) }, "12"},
		"reimaged_and_failing": {func(m *messages.Member) {
			m.Tags["id"], m.Tags[healthtag.Name] = nodeID(9), reporting(wire.HealthCritical)
		}, "1"},
		"on_a_new_machine": {func(m *messages.Member) { m.Tags["id"], m.Addr = nodeID(9), m.Addr.Next() }, "1"},
	} {
		t.Run(name, func(t *testing.T) {
			inOutage(t, func(*Config) {}, func(_ *testing.T, s *fixture, expect func(name, want string)) {
				members := []messages.Member{member(1, messages.MemberAlive, "")}
				for n := 2; n <= 5; n++ {
					members = append(members, member(n, messages.MemberFailed, ""))
				}
				s.setMembers(members...)
				s.checkLeader(false)
				expect("web.service", "1")
				returned := member(2, messages.MemberAlive, "")
				tt.change(&returned)
				if returned.Name == members[1].Name {
					s.setMembers(members[0], returned) // the others are reaped
				} else {
					s.setMembers(append(members, returned)...)
				}
				expect("web.service", tt.want)
			})
		})
	}
}

func TestNewNodeIDWithoutAFailure(t *testing.T) {
	inOutage(t, func(*Config) {}, func(_ *testing.T, s *fixture, expect func(name, want string)) {
		witness := member(1, messages.MemberAlive, "")
		s.setMembers(witness, member(2, messages.MemberAlive, reporting(wire.HealthCritical)))
		s.checkLeader(false)
		expect("web.service", "1345")
		for _, step := range []struct {
			status messages.MemberStatus
			want   string
		}{{messages.MemberAlive, "12345"}, {messages.MemberFailed, "1345"}} {
			reimaged := member(2, step.status, "")
			reimaged.Tags["id"] = nodeID(9)
			s.setMembers(witness, reimaged)
			time.Sleep(2 * newsTime)
			s.checkLeader(false)
			expect("web.service", step.want)
		}
	})
}

// TestOutageEnds also checks that a restart of the actor loses nothing, and that a catalog that never agrees wins in the end.
func TestOutageEnds(t *testing.T) {
	core, logs := observer.New(zap.InfoLevel)
	inOutage(t, func(cfg *Config) { cfg.Logger = zap.New(core) }, func(t *testing.T, s *fixture, expect func(name, want string)) {
		s.checkLeader(false)
		expect("web.service", "15")
		s.addr.Tell(hook(func(*dnsActor) { panic("a bug") }))
		actortest.AwaitReady(t, s.parent)
		s.checkLeader(true)
		expect("web.service", "15")
		time.Sleep(catchUpTime)
		expect("web.service", "12345")
	})
	lines := logs.FilterMessageSnippet("omits").All()
	if len(lines) != 2 || lines[0].ContextMap()["instances"] != int64(4) || !strings.Contains(lines[1].Message, "no longer") {
		t.Errorf("the log has %v; want one line about 4 instances, and one about the end", lines)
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
	s.checkLeader(false)
	realtime.Poll(10*time.Millisecond, 30*time.Second, func() bool { return lookUp() == "15" }) // the loop below reports a failure
	for range 20 {
		if got := lookUp(); got != "15" {
			t.Fatalf("the nodes %q during the outage", got)
		}
	}
}

func TestPingsOfManyFailures(t *testing.T) {
	const failed, alive = 6000, 4000
	for name, tt := range map[string]struct {
		responds func(n int) bool
		want     int
	}{
		"real_failures":  {func(n int) bool { return n >= failed }, failed},
		"false_failures": {func(int) bool { return true }, 0},
		"cut_off":        {func(int) bool { return false }, 0},
	} {
		pool, numbers := new(messages.PoolView), map[string]int{}
		for n := range failed + alive {
			m := member(n, messages.MemberAlive, "")
			if n < failed {
				m.Status = messages.MemberFailed
			}
			pool.Members, numbers[m.Name] = append(pool.Members, m), n
		}
		o, pings := outage{leaderless: true}, 0
		o.update(pool.Members, false, time.Now())
		round, _ := o.nextPings(pool, time.Now(), rand.Shuffle)
		confirmed := round.confirmed(func(names []string) []string {
			pings += len(names)
			return slices.DeleteFunc(names, func(name string) bool { return !tt.responds(numbers[name]) })
		})
		if len(confirmed) != tt.want || pings > 80 {
			t.Errorf("%s: %d failures confirmed with %d pings; want %d with at most 80", name, len(confirmed), pings, tt.want)
		}
	}
}
