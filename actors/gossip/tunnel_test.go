package gossip

import (
	"context"
	"errors"
	"io"
	"log"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/actor-consul/consul/messages"
)

// unusedNetwork is that of a datacenter with one server.
type unusedNetwork struct{ network }

func (unusedNetwork) PacketCh() <-chan *memberlist.Packet { return nil }
func (unusedNetwork) StreamCh() <-chan net.Conn           { return nil }
func (unusedNetwork) Shutdown() error                     { return nil }

func tunnelOf(t *testing.T, datacenter string, dial messages.GatewayDial) *tunnel {
	made := newTunnel(unusedNetwork{}, Config{Datacenter: datacenter, Gateways: dial}, log.New(io.Discard, "", 0))
	t.Cleanup(func() { _ = made.Shutdown() })
	return made
}

// TestTunnel sends packets while the gateways are silent, and when they work again.
func TestTunnel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		far, silent, dialed := tunnelOf(t, "dc2", nil), true, 0
		near := tunnelOf(t, "dc1", func(ctx context.Context, server, datacenter, protocol string) (net.Conn, error) {
			if server != "a.b" || datacenter != "dc2" {
				t.Errorf("dialed %s in %s", server, datacenter)
			}
			if dialed++; silent {
				<-ctx.Done()
				return nil, ctx.Err()
			}
			here, there := net.Pipe()
			go far.accept(&messages.GossipConnAccepted{Conn: there, Protocol: protocol})
			return here, nil
		})
		send := func(text string) {
			if _, err := near.WriteToAddress([]byte(text), memberlist.Address{Name: "a.b.dc2"}); err != nil {
				t.Fatal(err)
			}
		}
		began := time.Now()
		for range 2 * maxQueuedPackets {
			send("lost")
		}
		if waited := time.Since(began); waited > 0 {
			t.Errorf("memberlist has waited %v for a gateway", waited)
		}
		time.Sleep(2 * connectTimeout)
		synctest.Wait()
		silent = false
		for i, text := range []string{"one", "two", "three"} {
			send(text)
			if got := <-far.PacketCh(); string(got.Buf) != text || dialed != []int{2, 2, 3}[i] {
				t.Errorf("%q after %d connections, want %q", got.Buf, dialed, text)
			}
			time.Sleep(linkLifetime * 2 / 3)
			synctest.Wait()
		}
		if _, err := near.DialAddressTimeout(memberlist.Address{Addr: "10.0.0.1:8302"}, time.Second); !errors.Is(err, errNoName) {
			t.Errorf("a member without a name: %v", err)
		}
	})
}

func TestTunnelRefusesLargePackets(t *testing.T) {
	here, there := net.Pipe()
	go tunnelOf(t, "dc2", nil).accept(&messages.GossipConnAccepted{Conn: there, Protocol: messages.GossipPackets})
	if _, err := here.Write([]byte{0xff, 0, 0, 0}); err != nil {
		t.Fatal(err)
	}
	if _, err := here.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Errorf("the connection has not been closed: %v", err)
	}
}
