package gossip

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"io"
	"net"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/hashicorp/memberlist"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/statusrpc"
)

// startReporting also returns a function that lists the agent's causes and their peers. The key is one repeated letter, or none.
func startReporting(t *testing.T, cfg Config, key string) (*agent, func() string) {
	t.Helper()
	var latest atomic.Pointer[statusrpc.SetConditions]
	latest.Store(new(statusrpc.SetConditions))
	sys := actortest.System(t)
	cfg.EncryptKey = base64.StdEncoding.EncodeToString([]byte(strings.Repeat(key, 32)))
	cfg.Conditions.Supervisor = actortest.NewProbeFunc(t, sys, "supervisor", func(ctx actor.Context) bool {
		msg, ok := ctx.Message().(*statusrpc.SetConditions)
		if ok {
			latest.Store(msg)
		}
		return ok
	}).Address[messages.Supervisor](sys)
	return start(t, cfg), func() (text string) {
		for _, c := range latest.Load().Conditions {
			text += fmt.Sprintf("%s %s", c.Cause, c.Peer)
		}
		return strings.TrimSpace(text)
	}
}

// firewalled drops outbound UDP on demand or delays it, and honours the advertise address.
type firewalled struct {
	*memTransport
	blocked atomic.Bool
	delay   atomic.Int64 // a time.Duration
}

func (f *firewalled) WriteToAddress(b []byte, a memberlist.Address) (time.Time, error) {
	if f.blocked.Load() {
		return time.Now(), nil
	}
	if delay := time.Duration(f.delay.Load()); delay > 0 {
		b = bytes.Clone(b)
		time.AfterFunc(delay, func() { _, _ = f.memTransport.WriteToAddress(b, a) })
		return time.Now(), nil
	}
	return f.memTransport.WriteToAddress(b, a)
}

func (f *firewalled) FinalAdvertiseAddr(_ string, port int) (net.IP, int, error) {
	return f.addr().IP, port, nil
}

func TestOnlyTheUnreachableAgentIsBlamed(t *testing.T) {
	for _, want := range []statusrpc.Cause{condition.UDPBlocked, condition.AdvertiseAddress, ""} {
		for _, key := range []string{"", "k"} {
			synctest.Test(t, func(t *testing.T) {
				on := memTransports(2)
				wall := &firewalled{memTransport: on[1]}
				cfg := configOn(wall, "client", "node")
				if want == condition.AdvertiseAddress {
					cfg.Advertise = netip.MustParseAddrPort("127.0.0.1:99")
				}
				server, ofServer := startReporting(t, configOn(on[0], "server", "consul"), key)
				client, ofClient := startReporting(t, cfg, key)
				client.join(t, server)
				wall.blocked.Store(want == condition.UDPBlocked)
				on[0].down.Store(want == "")
				time.Sleep(8 * time.Second)
				for range 60 {
					if time.Sleep(time.Second); ofClient() != string(want) || ofServer() != "" {
						t.Fatalf("key %q: the client reports %q and the server %q, want only %q", key, ofClient(), ofServer(), want)
					}
				}
				wall.blocked.Store(false)
				if time.Sleep(6 * time.Second); ofClient() == string(condition.UDPBlocked) {
					t.Error("the condition outlasts the firewall rule")
				}
				client.kill(t)
				server.kill(t)
				time.Sleep(time.Minute)
			})
		}
	}
}

// The server's packets fall further and further behind, as they do when it is short of CPU.
func TestSlowUDPIsNotBlocked(t *testing.T) {
	for _, key := range []string{"", "k"} {
		synctest.Test(t, func(t *testing.T) {
			on := memTransports(2)
			slow := &firewalled{memTransport: on[0]}
			server, ofServer := startReporting(t, configOn(slow, "server", "consul"), key)
			client, ofClient := startReporting(t, configOn(on[1], "client", "node"), key)
			client.join(t, server)
			for i := range time.Duration(60) {
				slow.delay.Store(int64(min(i, 15) * time.Second))
				if time.Sleep(time.Second); ofClient()+ofServer() != "" {
					t.Errorf("after %d s, the client reports %q and the server %q", i, ofClient(), ofServer())
					break
				}
			}
			client.kill(t)
			server.kill(t)
			time.Sleep(time.Minute)
		})
	}
}

func TestFirstKind(t *testing.T) {
	for packet, want := range map[string]int{
		"": -1, "\x02a": ackMsg, "\x00a": pingMsg, "\x07\x02\x00\x01\x00\x01\x02\x04": ackMsg, "\x07\x01\x00\x01\x00": pingMsg, "\x07\xff\x02": -1,
	} {
		if got := firstKind([]byte(packet)); got != want {
			t.Errorf("%q: %d, want %d", packet, got, want)
		}
	}
}

// slowAcks takes time to respond to one address. Meanwhile memberlist processes no other packet, as on an agent that is short of CPU.
type slowAcks struct {
	*memTransport
	to   string
	cost time.Duration
}

func (s slowAcks) WriteToAddress(b []byte, a memberlist.Address) (time.Time, error) {
	if a.Addr == s.to {
		time.Sleep(s.cost)
	}
	return s.memTransport.WriteToAddress(b, a)
}

func TestBacklogIsNotBlockedUDP(t *testing.T) {
	for name, tt := range map[string]struct {
		cost    time.Duration // of each of 10 pings a second
		blocked bool
		want    statusrpc.Cause
	}{
		"backlog":          {cost: 300 * time.Millisecond},
		"busy_and_blocked": {cost: 10 * time.Millisecond, blocked: true, want: condition.UDPBlocked},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				on := memTransports(3)
				wall, pinger := &firewalled{memTransport: on[0]}, on[2]
				server, _ := startReporting(t, configOn(wall, "server", "consul"), "")
				client, ofClient := startReporting(t, configOn(slowAcks{on[1], pinger.addr().String(), tt.cost}, "client", "node"), "")
				client.join(t, server)
				wall.blocked.Store(tt.blocked)
				for seq := range uint32(300) {
					_, _ = pinger.WriteTo(encodePing(seq, "client"), on[1].addr().String())
					time.Sleep(100 * time.Millisecond)
				}
				if got := ofClient(); got != string(tt.want) {
					t.Errorf("the client reports %q, want %q", got, tt.want)
				}
				time.Sleep(2 * time.Minute)
				client.kill(t)
				server.kill(t)
				time.Sleep(time.Minute)
			})
		})
	}
}

func TestRejectedJoinIsReportedOnBothSides(t *testing.T) {
	for name, tt := range map[string]struct{ serverKey, key, datacenter, want string }{
		"other_key":        {"a", "b", "dc1", "gossip-key-mismatch"},
		"no_key":           {"a", "", "dc1", "gossip-key-mismatch"},
		"needless_key":     {"", "b", "dc1", "gossip-key-mismatch"},
		"other_datacenter": {"a", "a", "dc2", "join-rejected"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server, ofServer := startReporting(t, config("server"), tt.serverKey)
			cfg := config("client")
			cfg.Datacenter, cfg.Tags["dc"], cfg.Tags["role"] = tt.datacenter, tt.datacenter, "node"
			client, ofClient := startReporting(t, cfg, tt.key)
			both := func() string { return ofServer() + ", " + ofClient() }
			// Only one attempt: the server could reject a later one after the repaired client has joined.
			if _, err := do(t, client, &messages.JoinPool{Addresses: []string{server.address()}}); err == nil {
				t.Fatal("the client has joined")
			}
			eventually(t, func() bool { return both() == tt.want+" 127.0.0.1, "+tt.want }, both)
			repaired, _ := startReporting(t, config("client"), tt.serverKey)
			repaired.join(t, server)
			eventually(t, func() bool { return ofServer() == "" }, ofServer)
		})
	}
}

func TestRejectionNamesTheClaimant(t *testing.T) {
	const sender = "10.0.0.7"
	up := messages.MemberAlive
	known := newHolders(member("self", "id-self", "10.0.0.1:8301", up), []messages.Member{member("b", "id-b", "10.0.0.2:8301", up)})
	for want, newcomer := range map[string]messages.Member{
		"10.0.0.8": member("b", "id-x", "10.0.0.8:8301", up),
		"10.0.0.9": member("self", "id-x", "10.0.0.9:8301", up),
		"fd00::1":  member("c", "id-b", "[fd00::1]:8301", up),
		sender:     member("", "id-x", "10.0.0.8:8301", up),
	} {
		err := joinRules{pool: messages.LAN, datacenter: "dc1"}.check(newcomer, known, false)
		r, _ := rejectionIn(fmt.Sprintf("[ERR] memberlist: Failed push/pull merge: %v from=%s:50000", err, sender))
		if r.from.String() != want {
			t.Errorf("%v: the rejection names %v, want %s", err, r.from, want)
		}
	}
}

func TestOtherProtocolsAreNoRejections(t *testing.T) {
	for _, key := range []string{"", base64.StdEncoding.EncodeToString(make([]byte, 32))} {
		cfg := config("server").withDefaults()
		cfg.EncryptKey = key
		lib, err := open(openOptions{cfg: cfg, tags: cfg.Tags}, nil)
		if err != nil {
			t.Fatal(err)
		}
		for _, data := range []string{"", "\n", "\n\n\n\n\n\n\n\n", "\tHELP me\r\n", "GET / HTTP/1.0\r\n\r\n", "\x16\x03\x01\x02\x00\x01\x00\x01"} {
			conn, err := net.DialTCP("tcp", nil, &net.TCPAddr{IP: lib.self.Addr.AsSlice(), Port: int(lib.port)})
			if err != nil {
				t.Fatal(err)
			}
			_, _ = io.WriteString(conn, data)
			_ = conn.CloseWrite()
			_, _ = io.Copy(io.Discard, conn) // until memberlist has handled the stream
			if _ = conn.Close(); len(lib.rejections) > 0 {
				t.Errorf("%q: %+v", data, <-lib.rejections)
			}
		}
		_ = lib.serf.Shutdown()
	}
}

func TestRejectionsAreBoundedAndExpire(t *testing.T) {
	all, now := rejections{}, time.Now()
	from := func(i byte) rejection {
		return rejection{from: netip.AddrFrom4([4]byte{10, 0, 0, i}), cause: condition.GossipKeyMismatch}
	}
	for i := range byte(100) {
		all.add(from(i), now)
	}
	all.add(from(1), now.Add(time.Minute))
	if got := all.conditions(now, false); len(got) != maxRejections {
		t.Errorf("%d conditions, want %d", len(got), maxRejections)
	}
	if got := all.conditions(now.Add(time.Second), false); len(got) != 1 || got[0].Peer != "10.0.0.1" {
		t.Errorf("%v, want only the address that has retried", got)
	}
}

func TestSilenceCountsOnlyWhileRaftWorks(t *testing.T) {
	for _, inQuorum := range []bool{false, true} {
		var r reachability
		for range confirmTests {
			r.record(pathTest{inQuorum: inQuorum}, true)
		}
		if (r.cause == "gossip-blocked") != inQuorum {
			t.Errorf("in a quorum: %v, cause %q", inQuorum, r.cause)
		}
	}
}

func TestStarvedTestsProveNothing(t *testing.T) {
	for want, result := range map[statusrpc.Cause]pathTest{
		condition.UDPBlocked: {byTCP: make([]messages.Member, 2)}, condition.AdvertiseAddress: {echoed: true}, condition.GossipBlocked: {inQuorum: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			const timeout = 500 * time.Millisecond
			var r reachability
			test := func(paused time.Duration) {
				result.starved = new(transport).starved(time.Now().Add(-paused), timeout)
				r.record(result, true)
			}
			for range confirmTests {
				test(timeout)
			}
			if r.cause != "" {
				t.Errorf("a starved agent reports %s", r.cause)
			}
			for range confirmTests {
				test(timeout / 10)
				test(timeout)
			}
			if r.cause != want {
				t.Errorf("a busy agent reports %q, want %s", r.cause, want)
			}
		})
	}
}

func TestOldManagedKeyCountsOnlyIfItPersists(t *testing.T) {
	all, now := rejections{}, time.Now()
	attempt := rejection{from: netip.IPv6Loopback(), cause: condition.GossipKeyMismatch}
	for _, after := range []time.Duration{0, time.Second, rejoinInterval} {
		all.add(attempt, now.Add(after+rejoinInterval+rejectionMargin))
		if got := all.conditions(now.Add(after), true); (len(got) == 1) != (after == rejoinInterval) {
			t.Errorf("after %v: %v", after, got)
		}
	}
}
