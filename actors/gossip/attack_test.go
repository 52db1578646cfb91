package gossip

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"net"
	"runtime"
	"runtime/debug"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/messages"
)

const (
	keyHere      = "MDEyMzQ1Njc4OWFiY2RlZg==" // the pool's
	keyElsewhere = "ZmVkY2JhOTg3NjU0MzIxMA=="
)

// startPair starts a pool of two agents, with a key unless it is empty. The timeouts
// are long, because the machine is busy with the invalid traffic.
func startPair(t *testing.T, key string) (a, b *agent) {
	t.Helper()
	var all []*agent
	for _, name := range []string{"a", "b"} {
		cfg := config(name)
		cfg.EncryptKey = key
		cfg.Gossip.ProbeInterval, cfg.Gossip.ProbeTimeout, cfg.Gossip.SuspicionMult = 2*time.Second, time.Second, 15
		all = append(all, start(t, cfg))
	}
	a, b = all[0], all[1]
	b.join(t, a)
	a.awaitChange(t, messages.Joined, "b")
	return a, b
}

// TestJoinWithWrongKey has agents without the pool's key try to join the pool.
func TestJoinWithWrongKey(t *testing.T) {
	tests := []struct {
		name, key, why  string
		atStranger, atA string // errors: when the stranger joins a, and when a joins the stranger
	}{
		{
			"wrong_key", keyElsewhere, "no installed keys could decrypt the message",
			"set encrypt to that key", "set encrypt to that key",
		},
		{
			"in_the_clear", "", "encryption is configured but remote state is not encrypted",
			"gossip is encrypted there: set encrypt to the pool's key", "gossip is not encrypted there, but this agent has a key",
		},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			a, b := startPair(t, keyHere)
			cfg := config("stranger")
			cfg.EncryptKey = tt.key
			c := start(t, cfg)
			for range 5 {
				if n, err := do(t, c, &messages.JoinPool{Addresses: []string{a.address()}}); n != 0 || err == nil || !strings.Contains(err.Error(), tt.atStranger) {
					t.Errorf("joined %d, %v; want %s", n, err, tt.atStranger)
				}
			}
			if n, err := do(t, a, &messages.JoinPool{Addresses: []string{c.address()}}); n != 0 || err == nil || !strings.Contains(err.Error(), tt.atA) {
				t.Errorf("a joined it: %d, %v; want %s", n, err, tt.atA)
			}
			if got := a.log.linesFrom("127.0.0.1"); len(got) != 1 || !strings.Contains(got[0], tt.why) {
				t.Errorf("a logs %d lines about it, want one with the reason:\n%s", len(got), strings.Join(got, "\n"))
			}
			if len(c.view.Load().Members) != 1 {
				t.Errorf("it has the members %v", c.view.Load().Members)
			}
			checkPool(t, a, b)
		})
	}
}

// TestInvalidTraffic sends invalid packets and streams to an agent. They must not harm
// its pool, nor use much memory, nor fill its log.
func TestInvalidTraffic(t *testing.T) {
	agenttest.RequireLoopback(t, attacker)
	defer debug.SetGCPercent(debug.SetGCPercent(100)) // the measured heap includes garbage
	for _, key := range []string{"", keyHere} {
		t.Run(fmt.Sprintf("encrypted_%t", key != ""), func(t *testing.T) {
			a, b := startPair(t, key)
			before, began := measureUsage(), time.Now()
			sendPackets(t, a.address())
			sendStreams(t, a.address())
			checkPool(t, a, b)
			grown := measureUsage().since(before)
			if grown.goroutines > 2*maxStreams || grown.heap > 256<<20 {
				t.Errorf("the agent uses %d goroutines and %d MiB", grown.goroutines, grown.heap>>20)
			}
			most := 1 + int(time.Since(began)/logLimitPeriod)
			if got := a.log.linesFrom(attacker); len(got) < 1 || len(got) > most {
				t.Errorf("it logs %d lines about the attacker, want one a minute:\n%.2000s", len(got), strings.Join(got, "\n"))
			}
		})
	}
}

// attacker is the source address of the invalid traffic.
const attacker = "127.0.0.2"

// sendPackets sends packets that are garbage, incomplete, too long, or almost valid.
func sendPackets(t *testing.T, to string) {
	conn, err := (&net.Dialer{LocalAddr: &net.UDPAddr{IP: net.ParseIP(attacker)}}).Dial("udp", to)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	random := rand.New(rand.NewPCG(1, 2))
	send := func(p []byte) { conn.Write(p) } //nolint:errcheck // some may get lost
	for kind := range 256 {
		send([]byte{byte(kind)})
		send(append([]byte{byte(kind)}, bytes.Repeat([]byte{0xff}, 65000)...))
		send(append([]byte{byte(kind)}, bytes.Repeat([]byte{0}, 1400)...))
	}
	for _, valid := range almostValid(t) {
		for n := range valid {
			send(valid[:n])
		}
		for range 100 {
			broken := bytes.Clone(valid)
			for range 1 + random.IntN(4) {
				broken[random.IntN(len(broken))] = byte(random.Uint32())
			}
			send(broken)
			send(compressed(t, broken))
			send(append([]byte{7, 2, 0, byte(len(broken)), 0, byte(len(broken))}, append(broken, broken...)...)) // a compound message
		}
	}
	bomb := compressed(t, bytes.Repeat([]byte{0}, 20<<20))
	send(bomb[:min(len(bomb), 65000)])
}

// almostValid returns messages about an unknown node. None of them makes it a member.
func almostValid(t *testing.T) [][]byte {
	return [][]byte{
		encoded(t, 0, map[string]any{"SeqNo": 1, "Node": "nobody"}),
		encoded(t, 2, map[string]any{"SeqNo": 1, "Payload": "x"}),
		encoded(t, 3, map[string]any{"Incarnation": 1, "Node": "nobody", "From": "nobody"}),
		encoded(t, 4, map[string]any{"Incarnation": 1, "Node": "nobody", "Addr": []byte{1, 2, 3}, "Port": 1, "Meta": []byte{0xff, 0xc1}, "Vsn": []byte{1, 5, 2, 0, 0, 0}}),
		encoded(t, 4, map[string]any{"Incarnation": 1, "Node": "nobody", "Addr": []byte{127, 0, 0, 1}, "Port": 1, "Meta": bytes.Repeat([]byte{0xff}, memberlist.MetaMaxSize+1), "Vsn": []byte{}}),
		encoded(t, 5, map[string]any{"Incarnation": 1, "Node": "nobody", "From": "nobody"}),
		append([]byte{8}, encoded(t, 0, map[string]any{"LTime": 1, "Node": "nobody"})...),                               // Serf: a leave intent
		append([]byte{8}, encoded(t, 1, map[string]any{"LTime": 1, "Node": "nobody"})...),                               // Serf: a join intent
		append([]byte{8}, encoded(t, 5, map[string]any{"LTime": 0, "ID": 1, "Name": "x", "Filters": [][]byte{{0}}})...), // Serf: a query
		append([]byte{8}, encoded(t, 8, map[string]any{"DestAddr": 1})...),                                              // Serf: a relayed message
	}
}

// sendStreams opens more streams than the limit, with invalid data on each.
func sendStreams(t *testing.T, at string) {
	dialer := &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(attacker)}, Timeout: time.Minute}
	data := [][]byte{
		nil,
		[]byte("GET / HTTP/1.1\r\n\r\n"),
		{244, 3, 'a', 'b', 'c'},
		syncAnnouncing(t, 1<<20, 20<<20),
		compressed(t, syncAnnouncing(t, 1<<20, 20<<20)),
		[]byte("\x0a\x01\x40\x00\x00promises 20 MiB of what is encrypted"),
		[]byte("\x09\x81\xa3Buf\xc6\xff\xff\xff\xff"),
		bytes.Repeat([]byte{6}, 1<<20),
	}
	var open []net.Conn
	for i := range 2 * maxStreams {
		conn, err := dialer.Dial("tcp", at)
		if err != nil {
			t.Fatalf("stream %d: %v", i, err)
		}
		conn.SetDeadline(time.Now().Add(time.Minute)) //nolint:errcheck // a TCP connection has deadlines
		conn.Write(data[i%len(data)])                 //nolint:errcheck // the agent may have closed it
		open = append(open, conn)
	}
	for _, conn := range open {
		conn.Close()
	}
}

// checkPool checks that two agents are a pool in which user events arrive.
func checkPool(t *testing.T, a, b *agent) {
	t.Helper()
	if _, err := do(t, a, &messages.FireUserEvent{Name: "still-here"}); err != nil {
		t.Error(err)
	}
	if got := actortest.Next[*messages.UserEventReceived](t, b.events); got.Name != "still-here" {
		t.Errorf("b received %q", got.Name)
	}
	for _, at := range []*agent{a, b} {
		var names []string
		for _, m := range at.view.Load().Members {
			names = append(names, m.Name+" "+string(m.Status))
		}
		if got := strings.Join(names, ", "); got != "a alive, b alive" {
			t.Errorf("members: %s", got)
		}
	}
}

// usage is how many goroutines and how much heap the process has.
type usage struct{ goroutines, heap int }

func measureUsage() usage {
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return usage{runtime.NumGoroutine(), int(m.HeapSys)}
}

func (l usage) since(before usage) usage {
	return usage{l.goroutines - before.goroutines, l.heap - before.heap}
}

// linesFrom returns the lines about an address, without those of level DEBUG.
func (l *logBuffer) linesFrom(host string) (all []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for line := range strings.Lines(l.buf.String()) {
		if strings.Contains(line, fmt.Sprintf("from=%s:", host)) && !strings.HasPrefix(line, "[DEBUG]") {
			all = append(all, line)
		}
	}
	return all
}
