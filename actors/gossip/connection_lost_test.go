package gossip

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/memberlist"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/actor-consul/consul/messages"
)

const (
	crashCheckTime = time.Second // two rounds without an answer
	suspectTime    = 4 * time.Second
	leeway         = 50 * time.Millisecond // for the delay of packets
)

// TestConnectionLost loses a connection to server b in different situations. If the
// process of b is gone, b has to fail after the suspicion timeout, and not only after a
// failed probe.
func TestConnectionLost(t *testing.T) {
	const probed = time.Minute // by then a probe has detected a failure anyway
	tests := []struct {
		name    string
		happens func(t *testing.T, b *agent, s *pausableNetwork, restart func())
		logged  int           // lines about a suspicion
		failed  time.Duration // when b has failed; 0: never
	}{
		{"killed", func(t *testing.T, b *agent, _ *pausableNetwork, _ func()) { b.kill(t) }, 1, crashCheckTime + suspectTime},
		{"back_during_the_check", func(t *testing.T, b *agent, _ *pausableNetwork, restart func()) {
			b.kill(t)
			time.AfterFunc(crashCheckTime-100*time.Millisecond, restart)
		}, 0, 0},
		{"back_while_suspected", func(t *testing.T, b *agent, _ *pausableNetwork, restart func()) {
			b.kill(t)
			time.AfterFunc(crashCheckTime+suspectTime-100*time.Millisecond, restart)
		}, 1, 0},
		{"closed", func(*testing.T, *agent, *pausableNetwork, func()) {}, 0, 0},
		{"silent", func(_ *testing.T, _ *agent, s *pausableNetwork, _ func()) { s.pause() }, 0, probed},
		{"left", func(t *testing.T, b *agent, _ *pausableNetwork, _ func()) {
			b.leave(t)
			b.kill(t)
		}, 0, 0},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				t.Cleanup(func() { time.Sleep(time.Minute) }) // until the last probe has given up
				core, logs := observer.New(zap.InfoLevel)
				transports := memTransports(2)
				a := startServer(t, "a", func() network { return transports[0] }, zap.New(core))
				var s *pausableNetwork
				startB := func() *agent {
					return startServer(t, "b", func() network {
						transports[1].down.Store(false)
						s = newPausableNetwork(transports[1])
						return s
					}, zap.NewNop())
				}
				b := startB()
				b.join(t, a)
				a.awaitChange(t, messages.Joined, "b")

				tt.happens(t, b, s, func() { startB().join(t, a) })
				lost := time.Now()
				for _, port := range []string{"9999", "1", "2", "2"} { // an unknown port, a's own, and b's
					a.actor.Tell(&messages.ConnectionLost{Address: "127.0.0.1:" + port})
				}
				a.awaitFailed(t, "b", lost, tt.failed)
				time.Sleep(probed)
				if tt.failed == 0 && a.status("b") == messages.MemberFailed {
					t.Error("b has failed")
				}
				logged := logs.FilterMessage(`(LAN) agent "b" (ID id-b, 127.0.0.1:2) seems to be down, suspecting it`).Len()
				if logged != tt.logged {
					t.Errorf("suspected %d times for that, want %d: %v", logged, tt.logged, logs.All())
				}
			})
		})
	}
}

// TestConnectionsLost has three members lose their connections to a fourth one. In a
// pool of four, a suspicion takes six times as long unless two other members confirm
// it.
func TestConnectionsLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Minute) }) // until the last probe has given up
		var all []*agent
		for i, transport := range memTransports(4) {
			a := startServer(t, fmt.Sprint("m", i), func() network { return transport }, zap.NewNop())
			if i > 0 {
				a.join(t, all[0])
			}
			all = append(all, a)
		}
		for _, a := range all {
			for i := range all {
				a.awaitAddress(t, fmt.Sprint("m", i), fmt.Sprint("127.0.0.1:", i+1))
			}
		}
		all[3].kill(t)
		lost := time.Now()
		for _, a := range all[:3] {
			a.actor.Tell(&messages.ConnectionLost{Address: "127.0.0.1:4"})
		}
		for _, a := range all[:3] {
			a.awaitFailed(t, "m3", lost, crashCheckTime+suspectTime)
		}
	})
}

// TestLostAndMoved has a killed server come back at another address. The check of the
// lost connection must not delay the detection of the move.
func TestLostAndMoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Minute) }) // until the last probe has given up
		transports := memTransports(3)
		at := func(i int) func() network { return func() network { return transports[i] } }
		a, b := startServer(t, "a", at(0), zap.NewNop()), startServer(t, "b", at(1), zap.NewNop())
		b.join(t, a)
		a.awaitChange(t, messages.Joined, "b")
		b.kill(t)
		a.actor.Tell(&messages.ConnectionLost{Address: "127.0.0.1:2"})
		b = startServer(t, "b", at(2), zap.NewNop())
		b.join(t, a)
		joined := time.Now()
		a.awaitAddress(t, "b", b.address())
		if took := time.Since(joined); took > suspectTime {
			t.Errorf("it took %s", took)
		}
	})
}

// startServer starts a server with LAN timings in a network in memory. The server
// advertises its gossip port as its port 8300.
func startServer(t *testing.T, name string, transport func() network, log *zap.Logger) *agent {
	t.Helper()
	cfg := config(name)
	n := transport()
	cfg.Logger, cfg.Profile, cfg.Gossip = log, ProfileLAN, messages.GossipConfig{}
	cfg.Tags["port"] = fmt.Sprint(n.GetAutoBindPort())
	cfg.network = func(*memberlist.NetTransportConfig) (network, error) { return n, nil }
	return start(t, cfg)
}

// awaitFailed waits until a member has failed, which has to be after the given time at
// the latest. 0 does not wait.
func (a *agent) awaitFailed(t *testing.T, name string, lost time.Time, after time.Duration) {
	t.Helper()
	for after > 0 && a.status(name) != messages.MemberFailed {
		if took := time.Since(lost); took > after+leeway {
			t.Fatalf("%s is %s after %s", name, a.status(name), took)
		}
		time.Sleep(leeway / 10)
	}
}

// TestForeignServerFound rebuilds a server before its client agent notices. A periodic sync, whose timing is random, would also correct
// the client's entry, so the test is repeated.
func TestForeignServerFound(t *testing.T) {
	for range 3 {
		inVirtualTime(t, 2, func(t *testing.T, at []*memTransport) {
			startOf := func(cluster string) *agent {
				cfg := serverOn(at[0], "s", cluster)
				cfg.NodeID, cfg.Tags["id"], cfg.Tags["port"] = "id-"+cluster, "id-"+cluster, "8300"
				return start(t, cfg)
			}
			core, logs := observer.New(zap.InfoLevel)
			s, cfg := startOf("A"), configOn(at[1], "c", "node", at[0])
			cfg.Logger = zap.New(core)
			c := start(t, cfg)
			for i := range 5 { // each change raises the incarnation
				s.actor.Tell(&messages.SetTags{Set: map[string]string{"n": fmt.Sprint(i)}})
				time.Sleep(10 * time.Second)
			}
			s.kill(t)
			at[0].down.Store(false)
			startOf("B")
			for range 2 { // the second report finds the entry correct
				c.actor.Tell(&messages.ForeignServerFound{Address: "127.0.0.1:8300", Cluster: "B"})
				time.Sleep(5 * time.Second) // the refutation comes with the response to a probe, and then the agent searches
				wantPool(t, c, "B", "c s")
				time.Sleep(time.Minute)
			}
			if suspicions := logs.FilterMessageSnippet("suspecting it").Len(); suspicions > 1 {
				t.Errorf("the server was suspected %d times", suspicions)
			}
		})
	}
}
