package network_test

import (
	"context"
	"io"
	"net"
	"testing"
	"time"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/network"
)

// TestHosts connects from one host to another, with the links intact, cut in either direction,
// filtered, and slow.
func TestHosts(t *testing.T) {
	n, err := network.New(t, 2)
	agenttest.Require(t, err)
	a, b := n.Hosts[0], n.Hosts[1]
	ln, err := b.Listen(net.JoinHostPort(b.IP, "8500"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ln.Close() })
	go func() {
		for {
			conn, err := ln.Accept()
			if err != nil {
				return
			}
			_, _ = io.WriteString(conn, "hello")
			conn.Close()
		}
	}()
	reach := func(from *network.Host, timeout time.Duration) error {
		ctx, cancel := context.WithTimeout(t.Context(), timeout)
		defer cancel()
		conn, err := from.Dial(ctx, "tcp", ln.Addr().String())
		if err != nil {
			return err
		}
		defer conn.Close()
		_, err = io.ReadAll(conn)
		return err
	}
	if err := reach(a, time.Minute); err != nil {
		t.Fatal(err)
	}
	for _, cut := range [][2]int{{0, 1}, {1, 0}} {
		n.Cut(cut[0], cut[1])
		if err := reach(a, 50*time.Millisecond); err == nil {
			t.Errorf("the link from %d to %d is cut, but the hosts can connect", cut[0], cut[1])
		}
		if err := reach(b, time.Minute); err != nil {
			t.Errorf("host 1 cannot connect to itself: %v", err)
		}
		n.Heal()
	}
	n.Filter(func(p network.Packet) bool { return p.From == 0 && p.To == 1 && p.Port == 8500 })
	if err := reach(a, 50*time.Millisecond); err == nil {
		t.Error("the port is blocked, but the hosts can connect")
	}
	n.Heal()
	n.Slow(0, 1, network.Quality{Delay: 5 * time.Millisecond, Jitter: 5 * time.Millisecond, Loss: 0.1, Rate: 1 << 20})
	if err := reach(a, time.Minute); err != nil {
		t.Error(err)
	}
}
