package gossip

import (
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-msgpack/v2/codec"

	"github.com/actor-consul/consul/messages"
)

// TestManyFailures silences most members of a pool, and measures when the survivors see them fail, and how many packets they send.
func TestManyFailures(t *testing.T) {
	all := []struct {
		survivors, dead int
		within          time.Duration
	}{{7, 20, 15 * time.Second}, {18, 9, 15 * time.Second}, {20, 80, 30 * time.Second}, {150, 850, 3 * time.Minute}}
	if !*lifeguard {
		all = all[:1]
	}
	for _, tt := range all {
		t.Run(fmt.Sprintf("%d_of_%d", tt.dead, tt.survivors+tt.dead), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				t.Cleanup(func() { time.Sleep(time.Minute) }) // until the last probe has given up
				p := experiment{members: tt.survivors, phantoms: tt.dead}.pool(t)
				p.addPhantoms(t)
				var sent atomic.Int64
				p.network.drop(func(_, to int) bool { sent.Add(1); return to > tt.survivors || rand.Float64() < 0.01 })
				died, peak := time.Now(), int64(0)
				took, wrong := p.failures(died, tt.survivors)
				for ; len(took) < tt.survivors*tt.dead && time.Since(died) < 10*time.Minute; took, wrong = p.failures(died, tt.survivors) {
					time.Sleep(time.Second)
					peak = max(peak, sent.Swap(0))
				}
				last := took[len(took)-1]
				t.Logf("detected after %.1f s (median), %.1f s (99th percentile), %.1f s (last); %d false failures; at most %d packets a second for each survivor",
					took[len(took)/2].Seconds(), took[len(took)*99/100].Seconds(), last.Seconds(), wrong, peak/int64(tt.survivors))
				if len(took) < tt.survivors*tt.dead || took[len(took)/2] > tt.within {
					t.Errorf("%d of %d failures were detected; want all, and half of them within %v", len(took), tt.survivors*tt.dead, tt.within)
				}
			})
		})
	}
}

// TestShortPartitions cuts a third of a pool off for less than the suspicion timeout, and counts how often a member sees another one fail.
func TestShortPartitions(t *testing.T) {
	if !*lifeguard {
		t.Skip("takes a minute: make lifeguard")
	}
	const members, rounds = 27, 20
	for _, seconds := range []time.Duration{2, 3, 4, 5, 6} {
		wrong := 0
		for range rounds {
			synctest.Test(t, func(t *testing.T) {
				t.Cleanup(func() { time.Sleep(time.Minute) })
				p := experiment{members: members}.pool(t)
				time.Sleep(10 * time.Second)
				began := time.Now()
				p.network.drop(func(from, to int) bool { return (from <= members/3) != (to <= members/3) })
				time.Sleep(seconds * time.Second)
				p.network.drop(nil)
				time.Sleep(40 * time.Second)
				_, n := p.failures(began, members)
				wrong += n
			})
		}
		pairs := rounds * members * (members - 1)
		t.Logf("after %d s: %d false failures in %d pairs of members", seconds, wrong, pairs)
		if wrong > pairs/20 {
			t.Errorf("after %d s: more than 5%% of the pairs have failed", seconds)
		}
	}
}

// TestPacketLoss counts how often a member sees a healthy one fail during a minute of heavy packet loss. memberlist's own probes cause
// such failures, and sweeps must not add significantly to them. The seeds fix only the losses, because memberlist's choices have none.
func TestPacketLoss(t *testing.T) {
	if !*lifeguard {
		t.Skip("takes two minutes: make lifeguard")
	}
	const members, zone, rounds = 9, 3, 20
	for name, links := range map[string]cut{
		"whole_pool":  func(int, int) bool { return true },
		"zone_link":   func(from, to int) bool { return (from <= zone) != (to <= zone) },
		"one_machine": func(from, to int) bool { return from == 1 || to == 1 },
	} {
		for _, percent := range []float64{45, 65} {
			t.Run(fmt.Sprint(name, "_", percent), func(t *testing.T) {
				measure := func(e experiment) (mean, standardError float64) {
					var sum, squares float64
					for seed := range uint64(rounds) {
						synctest.Test(t, func(t *testing.T) {
							t.Cleanup(func() { time.Sleep(time.Minute) })
							p := e.pool(t)
							time.Sleep(5 * time.Second)
							began := time.Now()
							p.network.lose(percent/100, links, seed)
							time.Sleep(time.Minute)
							_, n := p.failures(began, members)
							sum, squares = sum+float64(n), squares+float64(n*n)
						})
					}
					mean = sum / rounds
					return mean, math.Sqrt((squares/rounds - mean*mean) / (rounds - 1))
				}
				without, errWithout := measure(experiment{members: members, noSweeps: true})
				with, errWith := measure(experiment{members: members})
				t.Logf("false failures in each round: %.1f ± %.1f without sweeps, %.1f ± %.1f with them", without, errWithout, with, errWith)
				if with-without > 4*math.Hypot(errWith, errWithout) {
					t.Error("sweeps add more than four standard errors")
				}
			})
		}
	}
}

// failures returns when each member has first seen each phantom fail, sorted, and how often it has seen one of the real members fail.
func (p *pool) failures(since time.Time, real int) (took []time.Duration, wrong int) {
	p.journal.mu.Lock()
	defer p.journal.mu.Unlock()
	seen := map[[2]string]bool{}
	for _, e := range p.journal.entries {
		switch pair := [2]string{e.at, e.about}; {
		case e.change != messages.Failed || e.when.Before(since):
		case p.network.transports[e.about].port <= real:
			wrong++
		case !seen[pair]:
			seen[pair], took = true, append(took, e.when.Sub(since))
		}
	}
	slices.Sort(took)
	return took, wrong
}

// addPhantoms announces the unused transports as members, and waits until the gossip about them has ended. They only exchange pings,
// because a thousand complete agents would need gigabytes.
func (p *pool) addPhantoms(t *testing.T) {
	var states []nodeState
	for name, on := range p.network.transports {
		if on.port > len(p.all) {
			meta := appendValue([]byte{tagsMagic}, map[string]string{"role": "node", "dc": "dc1"})
			states = append(states, nodeState{Name: name, Addr: on.addr().IP.To4(), Port: uint16(on.port), Meta: meta, Incarnation: 1, Vsn: []uint8{1, 5, 2, 2, 5, 4}})
			go acknowledgePings(on, t.Context().Done())
		}
	}
	sync := encode(pushPullMsg, &syncHeader{Nodes: len(states)})
	for i := range states {
		sync = appendValue(sync, &states[i])
	}
	for _, m := range p.all {
		near, far := net.Pipe()
		p.network.transports[m.name].streams <- far
		if _, err := near.Write(sync); err != nil {
			t.Fatal(err)
		}
		_, _ = io.Copy(io.Discard, near) // its own states
	}
	var sent atomic.Int64
	p.network.drop(func(int, int) bool { sent.Add(1); return false })
	for began, quiet := time.Now(), false; !quiet; quiet = sent.Swap(0) < int64(5*6*len(p.all)) { // probes take four packets a second
		if time.Sleep(5 * time.Second); time.Since(began) > 3*time.Minute {
			t.Fatal("the gossip does not end")
		}
	}
}

func acknowledgePings(on *memTransport, stop <-chan struct{}) {
	for {
		select {
		case <-stop:
			return
		case packet := <-on.packets:
			msg := openPacket(nil, packet.Buf)
			if firstKind(msg) != pingMsg {
				continue
			}
			if msg[0] == compoundMsg {
				msg = msg[2+2*int(msg[1]):]
			}
			var ping struct{ SeqNo uint32 }
			if codec.NewDecoderBytes(msg[1:], &codec.MsgpackHandle{}).Decode(&ping) == nil {
				_, _ = on.WriteTo(encode(ackMsg, &ping), packet.From.String())
				_, _ = on.WriteTo(encodePing(0, ""), packet.From.String()) // a member that receives no probes would rejoin
			}
		}
	}
}
