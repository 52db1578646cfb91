package gossip

import (
	"bytes"
	"context"
	"errors"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/actor-consul/consul/actors/lib/util/outbound"
)

// transport is memberlist's transport with a limit on streams. It can also refuse all
// streams for a while.
//
// That is needed while Serf leaves the pool, in two steps: it sends a leave intent, and
// then memberlist leaves. A push/pull sync between the two carries the time of the
// intent as the time of a join. The peer then ignores the intent as outdated, and takes
// the leave for a failure (Serf's MergeRemoteState in delegate.go).
type transport struct {
	network
	limiter   *streamLimiter
	streams   chan net.Conn
	packets   chan *memberlist.Packet
	tap       atomic.Pointer[chan []byte] // receives copies of packets while echo runs
	waiting   atomic.Bool                 // a packet waits until memberlist has processed the previous one
	done      chan struct{}
	noStreams atomic.Bool // refuse all streams

	delivering sync.Once // see deliver

	hold    time.Duration // how long inbound streams wait after deliver, unless release is called
	release func()
	open    <-chan struct{} // closed by release

	beforeStart  func() // called once, just before memberlist starts; may be nil
	started      sync.Once
	beforePacket func()                   // called before each packet is sent; may be nil
	received     func(packet []byte)      // called before memberlist gets a packet; may be nil
	withheld     func(packet []byte) bool // selects the packets that memberlist must not get; may be nil
}

// network is a pair of UDP and TCP sockets on one port.
type network interface {
	memberlist.NodeAwareTransport
	GetAutoBindPort() int
}

// openSockets opens the sockets on this machine.
func openSockets(c *memberlist.NetTransportConfig) (network, error) {
	t, err := memberlist.NewNetTransport(c)
	if err != nil {
		return nil, err
	}
	bind, _ := netip.ParseAddr(c.BindAddrs[0])
	return sockets{t, bind}, nil
}

// sockets opens streams from the bind address, so that an agent that rejects one can name its sender.
type sockets struct {
	*memberlist.NetTransport
	bind netip.Addr
}

// DialAddressTimeout implements memberlist.NodeAwareTransport.
func (s sockets) DialAddressTimeout(a memberlist.Address, timeout time.Duration) (net.Conn, error) {
	return outbound.Dial(context.Background(), net.Dialer{Timeout: timeout}, s.bind, a.Addr)
}

var _ memberlist.NodeAwareTransport = (*transport)(nil)

// connectTimeout limits the time for a connection to a member. Memberlist has one limit
// for the connection and the data that follows, ten seconds or in the WAN pool thirty,
// and tries the addresses of a join one after another. With -retry-join and two
// machines that are off, the third address would come too late for waiting requests.
const connectTimeout = 3 * time.Second

var errLeavingPool = errors.New("this agent is leaving the pool")

func newTransport(n network, l *streamLimiter) *transport {
	open := make(chan struct{})
	return &transport{
		network: n, limiter: l, streams: make(chan net.Conn), packets: make(chan *memberlist.Packet), done: make(chan struct{}),
		open: open, release: sync.OnceFunc(func() { close(open) }),
	}
}

// deliver starts forwarding inbound gossip. Memberlist listens before it has added its own node. A message about this agent's previous
// process could then add that node as dead, and memberlist would never refute a suspicion.
func (t *transport) deliver() {
	t.delivering.Do(func() {
		go t.acceptStreams()
		go t.forwardPackets()
	})
}

// forwardPackets passes inbound packets on to memberlist.
func (t *transport) forwardPackets() {
	for {
		select {
		case p := <-t.network.PacketCh():
			if tap := t.tap.Load(); tap != nil && len(*tap) < cap(*tap) {
				*tap <- bytes.Clone(p.Buf)
			}
			if t.received != nil {
				t.received(p.Buf)
			}
			if t.withheld != nil && t.withheld(p.Buf) {
				continue
			}
			t.waiting.Store(true)
			select {
			case t.packets <- p:
			case <-t.done:
			}
			t.waiting.Store(false)
		case <-t.done:
			return
		}
	}
}

// PacketCh implements memberlist.Transport.
func (t *transport) PacketCh() <-chan *memberlist.Packet { return t.packets }

// acceptStreams passes inbound streams on to memberlist.
func (t *transport) acceptStreams() {
	select {
	case <-t.open:
	case <-time.After(t.hold):
	}
	for {
		select {
		case conn := <-t.network.StreamCh():
			if t.noStreams.Load() {
				conn.Close()
				continue
			}
			s, ok := t.limiter.accept(conn)
			if !ok {
				continue
			}
			select {
			case t.streams <- s:
			case <-t.done:
				s.Close()
			}
		case <-t.done:
			return
		}
	}
}

// FinalAdvertiseAddr implements memberlist.Transport. Memberlist calls it when its
// configuration is complete and before it starts any goroutine.
func (t *transport) FinalAdvertiseAddr(ip string, port int) (net.IP, int, error) {
	if t.beforeStart != nil {
		t.started.Do(t.beforeStart)
	}
	return t.network.FinalAdvertiseAddr(ip, port)
}

// WriteTo implements memberlist.Transport.
func (t *transport) WriteTo(b []byte, addr string) (time.Time, error) {
	return t.WriteToAddress(b, memberlist.Address{Addr: addr})
}

// WriteToAddress implements memberlist.NodeAwareTransport.
func (t *transport) WriteToAddress(b []byte, a memberlist.Address) (time.Time, error) {
	if t.beforePacket != nil {
		t.beforePacket()
	}
	return t.network.WriteToAddress(b, a)
}

// StreamCh implements memberlist.Transport.
func (t *transport) StreamCh() <-chan net.Conn { return t.streams }

// DialTimeout implements memberlist.Transport.
func (t *transport) DialTimeout(addr string, timeout time.Duration) (net.Conn, error) {
	return t.DialAddressTimeout(memberlist.Address{Addr: addr}, timeout)
}

// DialAddressTimeout implements memberlist.NodeAwareTransport.
func (t *transport) DialAddressTimeout(a memberlist.Address, timeout time.Duration) (net.Conn, error) {
	if t.noStreams.Load() {
		return nil, errLeavingPool
	}
	conn, err := t.network.DialAddressTimeout(a, min(timeout, connectTimeout))
	if err != nil {
		return nil, err
	}
	return t.limiter.outbound(conn), nil
}

// Shutdown implements memberlist.Transport. It closes the listeners first, because they
// may still pass on a stream.
func (t *transport) Shutdown() error {
	t.deliver() // the listeners cannot stop while they hold a stream or packet
	t.release()
	err := t.network.Shutdown()
	close(t.done)
	return err
}

// discard closes a transport that memberlist does not use, with the packets and streams
// that are waiting in it.
func (t *transport) discard() {
	go t.Shutdown() //nolint:errcheck // it always returns nil
	for {
		select {
		case <-t.PacketCh():
		case conn := <-t.streams:
			conn.Close()
		case <-t.done:
			return
		}
	}
}
