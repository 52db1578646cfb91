package gossip

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/memberlist"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/messages"
)

// TestMoved has a member come back at another address. The other member detects no
// failures in this test, and still has to find it. Subscribers have to see a failure
// and a join, but no leave, which would deregister the services.
func TestMoved(t *testing.T) {
	for _, tt := range []struct{ key, ip string }{{"", "127.0.0.1"}, {keyHere, "127.0.0.1"}, {"", "127.0.0.2"}, {keyHere, "127.0.0.2"}} {
		t.Run(fmt.Sprintf("to_%s_encrypted_%t", tt.ip, tt.key != ""), func(t *testing.T) {
			agenttest.RequireLoopback(t, tt.ip)
			cfg := func(name, bind string) Config {
				c := config(name)
				c.Bind, c.EncryptKey = netip.MustParseAddrPort(bind), tt.key
				c.Gossip.ProbeInterval = time.Hour
				return c
			}
			a, b := start(t, cfg("a", "127.0.0.1:0")), start(t, cfg("b", agenttest.FreeAddr(t).String()))
			b.join(t, a)
			a.awaitChange(t, messages.Joined, "b")
			b.kill(t)
			b = start(t, cfg("b", tt.ip+":0"))
			b.join(t, a)
			a.awaitChanges(t, "b", messages.Failed, messages.Joined)
			if m, _ := a.view.Load().Member("b"); m.Status != messages.MemberAlive || address(m) != b.address() {
				t.Errorf("a has b as %s at %s, want alive at %s", m.Status, address(m), b.address())
			}
			checkPool(t, a, b)
		})
	}
}

// TestMembersSwapAddresses swaps the addresses of two members, so that another agent
// answers at each known address.
func TestMembersSwapAddresses(t *testing.T) {
	cfg := func(name, bind string) Config {
		c := config(name)
		c.Bind = netip.MustParseAddrPort(bind)
		c.Gossip.ProbeInterval = time.Hour
		return c
	}
	a := start(t, cfg("a", "127.0.0.1:0"))
	b, c := start(t, cfg("b", agenttest.FreeAddr(t).String())), start(t, cfg("c", agenttest.FreeAddr(t).String()))
	b.join(t, a)
	c.join(t, a)
	a.awaitChange(t, messages.Joined, "c")
	atB, atC := b.address(), c.address()
	b.kill(t)
	c.kill(t)
	b, c = start(t, cfg("b", atC)), start(t, cfg("c", atB))
	b.join(t, a)
	c.join(t, a)
	for name, at := range map[string]string{"b": atC, "c": atB} {
		a.awaitAddress(t, name, at)
	}
}

// TestMovedAfterFailure checks that a member is found at its new address at once, even
// if its failure was detected just before.
func TestMovedAfterFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Minute) }) // until the last probe has given up
		transports := memTransports(3)
		a, b := startAt(t, "a", transports[0]), startAt(t, "b", transports[1])
		b.join(t, a)
		a.awaitChange(t, messages.Joined, "b")
		b.kill(t)
		a.awaitChange(t, messages.Failed, "b")
		restarted := time.Now()
		b = startAt(t, "b", transports[2])
		b.join(t, a)
		a.awaitAddress(t, "b", b.address())
		if took := time.Since(restarted); took > 10*time.Second { // of virtual time
			t.Errorf("it took %s", took)
		}
	})
}

// In a secure cluster, a different node takes a failed member's name immediately. An open cluster reserves it at first, as Consul does.
func TestNameOfFailedMember(t *testing.T) {
	for managed, want := range map[bool]messages.MemberStatus{true: messages.MemberAlive, false: messages.MemberFailed} {
		synctest.Test(t, func(t *testing.T) {
			t.Cleanup(func() { time.Sleep(time.Minute) }) // until the last probe has given up
			transports := memTransports(3)
			startNode := func(name string, i int) *agent {
				cfg := config(name)
				cfg.NodeID = fmt.Sprint("id-", i)
				cfg.Tags["id"] = cfg.NodeID
				cfg.network = func(*memberlist.NetTransportConfig) (network, error) { return transports[i], nil }
				if managed {
					manage(&cfg, "a")
				}
				return start(t, cfg)
			}
			a, b := startNode("a", 0), startNode("b", 1)
			b.join(t, a)
			a.awaitChange(t, messages.Joined, "b")
			b.kill(t)
			a.awaitChange(t, messages.Failed, "b")
			time.Sleep(time.Second)
			startNode("b", 2).join(t, a)
			if time.Sleep(time.Second); a.status("b") != want {
				t.Errorf("managed keys %t: b is %s, want %s", managed, a.status("b"), want)
			}
		})
	}
}

// TestDuplicateMember starts two agents with the same name and ID, as after a copy of a
// disk. The first one stays a member. Each of the three agents warns about the two
// once.
func TestDuplicateMember(t *testing.T) {
	core, logged := observer.New(zap.WarnLevel)
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Minute) }) // until the last probe has given up
		const rounds = 10
		transports := memTransports(3 + rounds)
		cfg := config("a")
		cfg.Logger, cfg.network = zap.New(core), func(*memberlist.NetTransportConfig) (network, error) { return transports[0], nil }
		a, conditions := startReporting(t, cfg, "")
		b := startAt(t, "b", transports[1])
		b.join(t, a)
		a.awaitChange(t, messages.Joined, "b")
		second := startAt(t, "b", transports[2])
		for i := range rounds {
			startAt(t, fmt.Sprint("new", i), transports[3+i]).join(t, a) // pings carry this news to the copy
			if n, err := do(t, second, &messages.JoinPool{Addresses: []string{a.address()}}); n != 0 || !strings.Contains(fmt.Sprint(err), errCopy.Error()) {
				t.Fatalf("the copy joined %d, %v", n, err)
			}
			time.Sleep(3 * time.Second)
			if members := second.view.Load().Members; len(members) != 1 {
				t.Fatalf("the copy knows %v", members)
			}
			if m, _ := a.view.Load().Member("b"); m.Status != messages.MemberAlive || address(m) != b.address() {
				t.Fatalf("a has b as %s at %s, want alive at %s", m.Status, address(m), b.address())
			}
		}
		lines := logged.FilterMessageSnippet(fmt.Sprintf(`(LAN) agent "b" (ID id-b, %s) also responds at %s`, b.address(), second.address()))
		if got := conditions(); got != "duplicate-node 127.0.0.1" || lines.Len() != 1 {
			t.Errorf("a reports %q, and logs %v", got, logged.All())
		}
		b.kill(t)
		if n, _ := do(t, second, &messages.JoinPool{Addresses: []string{a.address()}}); n != 0 {
			t.Error("the copy takes the place of an original that restarts")
		}
	})
}

// An agent with a new advertise address may still receive what is sent to the old one. It must not take itself for its original.
func TestOldAddressLeadsToTheSameAgent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Minute) }) // until the last probe has given up
		transports := memTransports(3)
		transports[2].alias = transports[1].addr().String()
		transports[2].down.Store(true)
		a, b := startAt(t, "a", transports[0]), startAt(t, "b", transports[1])
		b.join(t, a)
		a.awaitChange(t, messages.Joined, "b")
		b.kill(t)
		transports[2].down.Store(false)
		startAt(t, "b", transports[2]).join(t, a)
	})
}

// startAt starts an agent with a transport in memory.
func startAt(t *testing.T, name string, transport *memTransport) *agent {
	t.Helper()
	cfg := config(name)
	cfg.network = func(*memberlist.NetTransportConfig) (network, error) { return transport, nil }
	return start(t, cfg)
}

// awaitChanges waits until the agent announces these changes of a member. Other changes
// fail the test, except for updates, which depend on when the view is published.
func (a *agent) awaitChanges(t *testing.T, name string, changes ...messages.MembershipChange) {
	t.Helper()
	for len(changes) > 0 {
		msg := actortest.Next[*messages.MembersChanged](t, a.events)
		for _, m := range msg.Members {
			switch {
			case m.Name != name || msg.Change == messages.Updated:
			case msg.Change != changes[0]:
				t.Fatalf("change of %s is %s, want %s", name, msg.Change, changes[0])
			default:
				changes = changes[1:]
			}
		}
	}
}

// awaitAddress waits until a member is alive at an address.
func (a *agent) awaitAddress(t *testing.T, name, at string) {
	t.Helper()
	deadline := time.After(30 * time.Second)
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for {
		m, _ := a.view.Load().Member(name)
		if m.Status == messages.MemberAlive && address(m) == at {
			return
		}
		select {
		case <-tick.C:
		case <-deadline:
			t.Fatalf("%s is %s at %s, want alive at %s", name, m.Status, address(m), at)
		}
	}
}
