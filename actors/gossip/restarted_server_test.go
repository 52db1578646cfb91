package gossip

import (
	"fmt"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/actor-consul/consul/messages"
)

// countedDials counts the streams that an agent opens.
type countedDials struct {
	*memTransport
	dials *atomic.Int64
}

func (c countedDials) DialAddressTimeout(a memberlist.Address, timeout time.Duration) (net.Conn, error) {
	c.dials.Add(1)
	return c.memTransport.DialAddressTimeout(a, timeout)
}

// startQuietPool starts servers and then clients. Their first periodic sync is at least 30 s after their start.
func startQuietPool(t *testing.T, at []*memTransport, servers int) (all []*agent, dials *atomic.Int64) {
	dials = new(atomic.Int64)
	for i, on := range at {
		all = append(all, startQuietAgent(t, countedDials{on, dials}, i, i < servers))
		if i > 0 {
			all[i].join(t, all[0])
		}
		time.Sleep(70 * time.Millisecond) // so that the agents do not probe in step
	}
	time.Sleep(3 * time.Second)
	for _, on := range at { // an agent that happens to receive no probe for five seconds also opens a stream (see absence)
		on.receive(encodePing(0, ""), at[0].addr())
	}
	return all, dials
}

func startQuietAgent(t *testing.T, on network, i int, server bool) *agent {
	role := "node"
	if server {
		role = "consul"
	}
	cfg := configOn(on, fmt.Sprint("m", i), role)
	cfg.Tags["port"] = fmt.Sprint(on.GetAutoBindPort())
	return start(t, cfg)
}

func loseConnections(agents []*agent, to *memTransport) {
	for _, a := range agents {
		a.actor.Tell(&messages.ConnectionLost{Address: to.addr().String()})
	}
}

func TestOnlyServerRestartsWithoutPeers(t *testing.T) {
	for _, down := range []time.Duration{0, 2 * time.Second} {
		t.Run(down.String(), func(t *testing.T) {
			inVirtualTime(t, 4, func(t *testing.T, at []*memTransport) {
				all, _ := startQuietPool(t, at, 1)
				all[0].kill(t)
				loseConnections(all[1:], at[0])
				time.Sleep(down)
				at[0].down.Store(false)
				server := startQuietAgent(t, at[0], 0, true)
				time.Sleep(3 * time.Second)
				synctest.Wait()
				for _, name := range []string{"m1", "m2", "m3"} {
					if got := server.status(name); got != messages.MemberAlive {
						t.Errorf("the server lists %s as %q, want alive", name, got)
					}
				}
			})
		})
	}
}

func TestLostConnectionCausesFewJoins(t *testing.T) {
	for name, tt := range map[string]struct {
		servers, to int
		want        int64
	}{
		"only_server":    {servers: 1, to: 0, want: 3},
		"one_of_two":     {servers: 2, to: 0, want: 0},
		"another_member": {servers: 1, to: 1, want: 0},
	} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, 4, func(t *testing.T, at []*memTransport) {
				all, dials := startQuietPool(t, at, tt.servers)
				dials.Store(0)
				loseConnections(all, at[tt.to])
				time.Sleep(3 * time.Second)
				synctest.Wait()
				if got := dials.Load(); got != tt.want {
					t.Errorf("%d streams, want %d", got, tt.want)
				}
			})
		})
	}
}
