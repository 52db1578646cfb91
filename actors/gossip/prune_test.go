package gossip

import (
	"bytes"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-msgpack/v2/codec"

	"github.com/actor-consul/consul/messages"
)

// TestLatePrune delivers a prune for a member that the receiver sees as alive.
func TestLatePrune(t *testing.T) {
	for name, tt := range map[string]struct {
		down bool
		want messages.MemberStatus
	}{
		"member_has_returned":     {false, messages.MemberAlive},
		"failure_is_not_detected": {true, ""},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				t.Cleanup(func() { time.Sleep(time.Minute) }) // until the last ping has timed out
				transports := memTransports(2)
				a, b := startAt(t, "a", transports[0]), startAt(t, "b", transports[1])
				b.join(t, a)
				time.Sleep(time.Second)
				transports[1].down.Store(tt.down)

				const userMessage = 8 // memberlist's type for a message to its delegate
				packet := bytes.NewBuffer([]byte{userMessage, serfLeave})
				intent := map[string]any{"LTime": 100, "Node": "b", "Prune": true}
				if err := codec.NewEncoder(packet, &codec.MsgpackHandle{}).Encode(intent); err != nil {
					t.Fatal(err)
				}
				transports[0].receive(packet.Bytes(), transports[1].addr())
				time.Sleep(20 * time.Second)
				if got := a.status("b"); got != tt.want {
					t.Errorf("b is %q, want %q", got, tt.want)
				}
			})
		})
	}
}

// startWithFailedMember returns a pool of three in which c has gone silent. It needs virtual time.
func startWithFailedMember(t *testing.T) (a, b, c *agent, transports []*memTransport) {
	t.Cleanup(func() { time.Sleep(time.Minute) }) // until the last ping has timed out
	transports = memTransports(3)
	a, b, c = startAt(t, "a", transports[0]), startAt(t, "b", transports[1]), startAt(t, "c", transports[2])
	b.join(t, a)
	c.join(t, a)
	time.Sleep(5 * time.Second)
	transports[2].down.Store(true)
	time.Sleep(10 * time.Second)
	return a, b, c, transports
}

// TestPruneOutlastsLostPackets drops every broadcast.
func TestPruneOutlastsLostPackets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b, _, transports := startWithFailedMember(t)
		transports[1].deaf.Store(true)
		if _, err := do(t, a, &messages.ForceLeave{Node: "c", Prune: true}); err != nil {
			t.Fatal(err)
		}
		transports[1].deaf.Store(false)
		time.Sleep(5 * time.Second)
		if got := b.status("c"); got != "" {
			t.Errorf("b still lists c as %q", got)
		}
	})
}

func TestMemberReturnsWhileItsPruneIsRepeated(t *testing.T) {
	for delay := 10 * time.Millisecond; delay < 300*time.Millisecond; delay += 80 * time.Millisecond {
		synctest.Test(t, func(t *testing.T) {
			a, b, c, transports := startWithFailedMember(t)
			time.AfterFunc(delay, func() {
				transports[2].down.Store(false)
				c.join(t, a)
			})
			if _, err := do(t, a, &messages.ForceLeave{Node: "c", Prune: true}); err != nil {
				t.Fatal(err)
			}
			time.Sleep(2 * time.Minute) // includes a full sync
			if a.status("c") != messages.MemberAlive || b.status("c") != messages.MemberAlive {
				t.Errorf("after returning %v into the prune, c is %q at a and %q at b", delay, a.status("c"), b.status("c"))
			}
		})
	}
}
