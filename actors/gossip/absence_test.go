package gossip

import (
	"fmt"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
	"github.com/actor-consul/consul/messages"
)

// startClients starts a server and clients without retry_join, and lets the pool settle.
func startClients(t *testing.T, at []*memTransport) (server *agent, clients []*agent) {
	server = start(t, configOn(at[0], "server", "consul"))
	for i, on := range at[1:] {
		clients = append(clients, start(t, configOn(on, fmt.Sprint("client", i), "node")))
		clients[i].join(t, server)
		time.Sleep(70 * time.Millisecond) // so that the agents do not probe in step
	}
	time.Sleep(time.Minute)
	return server, clients
}

func TestReturnAfterForceLeave(t *testing.T) {
	tier.Long(t)
	for _, away := range []time.Duration{0, 15 * time.Second, 40 * time.Second, 10 * time.Minute} {
		for _, prune := range []bool{false, true} {
			t.Run(fmt.Sprint(away, "_prune_", prune), func(t *testing.T) {
				inVirtualTime(t, 6, func(t *testing.T, at []*memTransport) {
					server, clients := startClients(t, at)
					at[1].down.Store(true)
					time.Sleep(away)
					if _, err := do(t, server, &messages.ForceLeave{Node: "client0", Prune: prune}); err != nil {
						t.Fatal(err)
					}
					time.Sleep(time.Second)
					clients[0].rejoins.Store(0)
					at[1].down.Store(false)
					time.Sleep(4 * time.Second)
					synctest.Wait()
					syncs := clients[0].rejoins.Load()
					if server.status("client0") != messages.MemberAlive || clients[0].status("server") != messages.MemberAlive {
						time.Sleep(2 * time.Minute) // in about one of 300 runs, the news reaches one side only with a later push/pull sync
					}
					there, here := server.status("client0"), clients[0].status("server")
					if there != messages.MemberAlive || here != messages.MemberAlive || syncs == 0 {
						t.Errorf("the client is %q, the server is %q, and %d syncs were requested", there, here, syncs)
					}
				})
			})
		}
	}
}

// In TestReturnWithoutUDP, an agent whose UDP is blocked misses some probes over TCP too. It cannot hear or refute that by gossip.
func TestReturnWithoutUDP(t *testing.T) {
	tier.Long(t)
	inVirtualTime(t, 6, func(t *testing.T, at []*memTransport) {
		server, others := startClients(t, at[:5])
		knownAlive := func() bool { // gossip now and then misses one member
			return slices.ContainsFunc(others, func(a *agent) bool { return a.status("blocked") == messages.MemberAlive })
		}
		wall := &firewalled{memTransport: at[5]}
		wall.blocked.Store(true)
		wall.deaf.Store(true)
		client := start(t, configOn(wall, "blocked", "node"))
		client.join(t, server)
		time.Sleep(time.Minute)

		client.rejoins.Store(0)
		time.Sleep(2 * time.Minute)
		if extra := client.rejoins.Load(); extra > 2 {
			t.Errorf("%d extra syncs as a member", extra)
		}
		late := 0
		for range 8 {
			wall.down.Store(true)
			for knownAlive() {
				time.Sleep(100 * time.Millisecond)
			}
			wall.down.Store(false)
			time.Sleep(15 * time.Second)
			if !knownAlive() { // it has synced with a member that gossip has missed, so it needs the periodic sync
				late++
				time.Sleep(2 * time.Minute)
			}
			if late > 1 || !knownAlive() {
				t.Fatalf("%d returns were late; alive now: %t", late, knownAlive())
			}
		}
	})
}

// withoutStreams receives no streams.
type withoutStreams struct{ *memTransport }

func (withoutStreams) StreamCh() <-chan net.Conn { return nil }

func TestUnreachableAgentDoesNotKeepReturning(t *testing.T) {
	tier.Long(t)
	inVirtualTime(t, 4, func(t *testing.T, at []*memTransport) {
		server, _ := startClients(t, at[:3])
		at[3].deaf.Store(true)
		client := start(t, configOn(withoutStreams{at[3]}, "unreachable", "node"))
		client.join(t, server)
		time.Sleep(time.Second)
		client.rejoins.Store(0)
		time.Sleep(2 * time.Minute)
		if syncs := client.rejoins.Load(); syncs > 1 {
			t.Errorf("it has returned %d times", syncs)
		}
	})
}

func TestRefutationOfReturnedMemberIsAnnounced(t *testing.T) {
	announced := announcedMembers{}
	announced.apply(messages.Joined, []messages.Member{{Name: "a", Status: messages.MemberLeaving}})
	for _, want := range []int{1, 0} {
		if changes := announced.diff([]messages.Member{{Name: "a", Status: messages.MemberAlive}}); len(changes) != want {
			t.Errorf("%d changes, want %d", len(changes), want)
		}
	}
}

// The router drops a leaving server whenever it reads the view, so it must learn of the refutation.
func TestRefutationOfKnownMemberIsAnnounced(t *testing.T) {
	inVirtualTime(t, 2, func(t *testing.T, at []*memTransport) {
		client := start(t, configOn(at[0], "client", "node"))
		start(t, configOn(at[1], "server", "consul", at[0]))
		client.awaitChange(t, messages.Joined, "server")
		time.Sleep(10 * time.Second)
		if _, err := do(t, client, &messages.ForceLeave{Node: "server"}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(10 * time.Second)
		client.awaitChange(t, messages.Updated, "server")
		if got := client.status("server"); got != messages.MemberAlive {
			t.Errorf("the server is %s, want alive", got)
		}
	})
}

func TestHealthyPoolRarelyReconnects(t *testing.T) {
	tier.Long(t)
	inVirtualTime(t, 20, func(t *testing.T, at []*memTransport) {
		_, clients := startClients(t, at)
		for _, c := range clients {
			c.rejoins.Store(0)
		}
		const minutes = 10
		time.Sleep(minutes * time.Minute)
		extra := 0
		for _, c := range clients {
			extra += int(c.rejoins.Load())
		}
		if regular := minutes * len(clients); extra > regular/5 {
			t.Errorf("%d extra syncs beside %d regular ones", extra, regular)
		}
	})
}

func TestAbsence(t *testing.T) {
	const limit = 5 * time.Second
	now := time.Now()
	s := absence{since: now}
	for _, step := range []struct {
		name         string
		after        time.Duration
		probed, want bool
	}{
		{"short_silence", limit - 1, true, false},
		{"old_probes_after_a_pause", limit, true, true},
		{"backoff", limit, false, false},
		{"after_the_backoff", limit, false, true},
		{"probed_again", time.Second, true, false},
		{"backoff_is_reset", limit, false, true},
	} {
		now = now.Add(step.after)
		if s.observe(step.probed, limit, now); s.suspected != step.want {
			t.Errorf("%s: suspected is %t", step.name, s.suspected)
		}
		if s.suspected {
			s.reconnected(now)
		}
	}
}

// The server has restarted, and hears of the previous process's leave only after the new one has registered its services.
// A refuted suspicion has not changed the catalog.
func TestLateLeaveCausesASync(t *testing.T) {
	const suspectMsg, deadMsg = 3, 5
	for kind, wantSync := range map[byte]bool{deadMsg: true, suspectMsg: false} {
		inVirtualTime(t, 2, func(t *testing.T, at []*memTransport) {
			a, c := start(t, serverOn(at[0], "a", "A")), start(t, configOn(at[1], "c", "node", at[0]))
			time.Sleep(3 * time.Second)
			c.rejoins.Store(0)
			at[0].receive(encode(kind, &struct {
				Incarnation uint32
				Node, From  string
			}{9, "c", "c"}), at[1].addr())
			time.Sleep(3 * time.Second)
			if synctest.Wait(); c.rejoins.Load() > 0 != wantSync || a.status("c") != messages.MemberAlive {
				t.Errorf("after a message of type %d, the agent is %s, and has requested %d syncs", kind, a.status("c"), c.rejoins.Load())
			}
		})
	}
}

func TestRegistrableOnceFormerNameFails(t *testing.T) {
	tags := map[string]string{"role": "consul", "id": "1"}
	self := messages.Member{Name: "new", Tags: tags, Status: messages.MemberAlive}
	for status, want := range map[messages.MemberStatus]bool{messages.MemberAlive: false, messages.MemberFailed: true} {
		if got := registrable(self, []messages.Member{self, {Name: "old", Tags: tags, Status: status}}); got != want {
			t.Errorf("the former name is %s: got %t", status, got)
		}
	}
}

// Only the client agent remembers the leave, because the other server has restarted since.
func TestClientAcceptsReturnedServer(t *testing.T) {
	inVirtualTime(t, 3, func(t *testing.T, at []*memTransport) {
		a, b := start(t, serverOn(at[0], "a", "A")), start(t, serverOn(at[1], "b", "A", at[0]))
		c := start(t, configOn(at[2], "c", "node", at[0]))
		time.Sleep(2 * time.Second)
		b.leave(t)
		c.awaitChange(t, messages.Left, "b")
		b.kill(t)
		time.Sleep(2 * time.Second)
		a.kill(t)

		at[0].down.Store(false)
		start(t, serverOn(at[0], "a", "A", at[2]))
		time.Sleep(2 * time.Second)
		at[1].down.Store(false)
		start(t, serverOn(at[1], "b", "A", at[0]))
		time.Sleep(2 * time.Second)
		wantPool(t, c, "A", "a b c")
	})
}
