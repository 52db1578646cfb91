package gossip

import (
	"errors"
	"io"
	"log"
	"net"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/memberlist"
)

func TestTransportWithoutStreams(t *testing.T) {
	listen := func() *transport {
		tr := loopbackTransport(t)
		tr.deliver()
		t.Cleanup(func() { tr.Shutdown() })
		return tr
	}
	a, b := listen(), listen()
	at := b.tcpAddr()
	b.noStreams.Store(true)
	conn, err := a.DialTimeout(at, time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := conn.Read(make([]byte, 1)); err == nil {
		t.Error("a transport without streams has answered")
	}
	conn.Close()
	if _, err := b.DialTimeout(at, time.Minute); !errors.Is(err, errLeavingPool) {
		t.Errorf("a transport without streams has dialled: err = %v", err)
	}
	b.noStreams.Store(false)
	if conn, err = a.DialTimeout(at, time.Minute); err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	(<-b.StreamCh()).Close()
}

// silentNetwork is a network in which no connection is accepted.
type silentNetwork struct {
	network
	waited time.Duration
}

func (s *silentNetwork) DialAddressTimeout(_ memberlist.Address, timeout time.Duration) (net.Conn, error) {
	s.waited += timeout
	return nil, os.ErrDeadlineExceeded
}

// TestSilentMembers checks that two silent members delay a join for less time than a
// request waits.
func TestSilentMembers(t *testing.T) {
	for _, c := range []*memberlist.Config{memberlist.DefaultLANConfig(), memberlist.DefaultWANConfig()} {
		s := &silentNetwork{}
		tr := &transport{network: s}
		for range 2 {
			if _, err := tr.DialTimeout("10.0.0.1:8301", c.TCPTimeout); !errors.Is(err, os.ErrDeadlineExceeded) {
				t.Error(err)
			}
		}
		if s.waited > 6*time.Second {
			t.Errorf("%s for two silent members", s.waited)
		}
	}
}

// slowStart is a network on which memberlist starts slowly. Memberlist reads its address for the last time just before it adds its own
// node. The sleep is in virtual time.
type slowStart struct {
	*memTransport
	tookEarly bool
}

func (s *slowStart) FinalAdvertiseAddr(ip string, port int) (net.IP, int, error) {
	time.Sleep(time.Second)
	s.tookEarly = len(s.packets) == 0 || len(s.streams) == 0
	return s.memTransport.FinalAdvertiseAddr(ip, port)
}

func TestGossipWaitsForTheStart(t *testing.T) {
	inVirtualTime(t, 2, func(t *testing.T, at []*memTransport) {
		slow, cfg := &slowStart{memTransport: at[0]}, configOn(at[0], "server", "consul")
		cfg.network = func(*memberlist.NetTransportConfig) (network, error) { return slow, nil }
		at[0].receive([]byte("early"), at[1].addr())
		conn, err := at[1].DialTimeout(at[0].addr().String(), time.Minute)
		if err != nil {
			t.Fatal(err)
		}
		conn.Close()
		start(t, cfg)
		synctest.Wait()
		if waiting := len(at[0].packets) + len(at[0].streams); slow.tookEarly || waiting > 0 {
			t.Errorf("gossip was taken before the start: %t; still waiting after it: %d", slow.tookEarly, waiting)
		}
	})
}

// TestDiscard closes a transport while inbound connections wait in it.
func TestDiscard(t *testing.T) {
	tr := loopbackTransport(t)
	for range 3 {
		conn, err := net.Dial("tcp", tr.tcpAddr())
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
	}
	tr.discard()
	if conn, err := net.Dial("tcp", tr.tcpAddr()); err == nil {
		conn.Close()
		t.Error("the transport still listens")
	}
}

func (t *transport) tcpAddr() string {
	return (&net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: t.GetAutoBindPort()}).String()
}

func loopbackTransport(t *testing.T) *transport {
	t.Helper()
	quiet := log.New(io.Discard, "", 0)
	port, err := openSockets(&memberlist.NetTransportConfig{BindAddrs: []string{"127.0.0.1"}, Logger: quiet})
	if err != nil {
		t.Fatal(err)
	}
	return newTransport(port, newStreamLimiter(quiet, true))
}
