package gossip

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/memberlist"
)

// memNetwork is a network in memory. Each of its transports can be cut off.
type memNetwork struct {
	transports map[string]*memTransport
	byPort     []*memTransport
	maxDelay   time.Duration // packets take a random time up to this
	loss       float64       // share of packets that get lost
	cut        atomic.Pointer[cut]
	lossy      atomic.Pointer[lossyLinks]
}

// cut reports whether the network drops all traffic between two ports, without an error for the sender.
type cut func(from, to int) bool

func (n *memNetwork) drop(c cut) { n.cut.Store(&c) }

func (n *memNetwork) drops(from, to *memTransport) bool {
	c := n.cut.Load()
	return c != nil && *c != nil && to != nil && (*c)(from.port, to.port)
}

// backlog is the number of connections that a machine accepts while its agent is paused.
const backlog = 1024

// transport adds a transport. Its port is its number, counted from 1.
func (n *memNetwork) transport(name string) *memTransport {
	t := &memTransport{net: n, port: len(n.transports) + 1, packets: make(chan *memberlist.Packet, 1000), streams: make(chan net.Conn, backlog)}
	t.address = t.addr().String()
	n.transports[name], n.byPort = t, append(n.byPort, t)
	return t
}

// memTransports returns the transports of a new network.
func memTransports(n int) (all []*memTransport) {
	net := &memNetwork{transports: map[string]*memTransport{}, maxDelay: 5 * time.Millisecond}
	for i := range n {
		all = append(all, net.transport(fmt.Sprint(i)))
	}
	return all
}

// memTransport is the transport of one member.
type memTransport struct {
	net     *memNetwork
	port    int
	address string
	alias   string // a second address that leads to it
	down    atomic.Bool
	deaf    atomic.Bool // it receives streams, but no packets
	noTCP   atomic.Bool // it receives packets, but no streams
	packets chan *memberlist.Packet
	streams chan net.Conn
}

var _ memberlist.NodeAwareTransport = (*memTransport)(nil)

// peer returns the transport at an address, or nil if it cannot be reached.
func (t *memTransport) peer(addr string) *memTransport {
	candidates := t.net.byPort
	if at, err := netip.ParseAddrPort(addr); err == nil && at.Port() > 0 && int(at.Port()) <= len(candidates) && !candidates[at.Port()-1].down.Load() {
		candidates = candidates[at.Port()-1:] // saves the search in a large pool
	}
	for _, to := range candidates {
		if (to.address == addr || to.alias == addr) && !to.down.Load() && !t.down.Load() {
			return to
		}
	}
	return nil
}

func (t *memTransport) addr() *net.UDPAddr {
	return &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1), Port: t.port}
}

func (t *memTransport) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	return t.addr().IP, t.port, nil
}

func (t *memTransport) GetAutoBindPort() int { return t.port }

func (t *memTransport) PacketCh() <-chan *memberlist.Packet { return t.packets }

func (t *memTransport) StreamCh() <-chan net.Conn { return t.streams }

func (t *memTransport) Shutdown() error { t.down.Store(true); return nil }

func (t *memTransport) WriteTo(b []byte, addr string) (time.Time, error) {
	b = bytes.Clone(b)
	to := t.peer(addr)
	switch {
	case to == nil || to.deaf.Load() || t.net.drops(t, to) || t.net.lossy.Load().loses(t, to) || rand.Float64() < t.net.loss:
	case t.net.maxDelay > 0:
		time.AfterFunc(rand.N(t.net.maxDelay), func() { to.receive(b, t.addr()) })
	default:
		to.receive(b, t.addr())
	}
	return time.Now(), nil
}

func (t *memTransport) receive(b []byte, from net.Addr) {
	select {
	case t.packets <- &memberlist.Packet{Buf: b, From: from, Timestamp: time.Now()}:
	default: // the packet is lost
	}
}

func (t *memTransport) WriteToAddress(b []byte, a memberlist.Address) (time.Time, error) {
	return t.WriteTo(b, a.Addr)
}

func (t *memTransport) DialTimeout(addr string, timeout time.Duration) (net.Conn, error) {
	to := t.peer(addr)
	var streams chan net.Conn // nil: the network drops the packets
	if !t.net.drops(t, to) {
		if to == nil || to.noTCP.Load() {
			return nil, syscall.ECONNREFUSED
		}
		streams = to.streams
	}
	if links := t.net.lossy.Load(); streams != nil && links.between(t, to) {
		return links.dial(t, to, timeout)
	}
	near, far := net.Pipe()
	select {
	case streams <- far:
		return near, nil
	case <-time.After(timeout):
		return nil, errors.New("timed out")
	}
}

func (t *memTransport) DialAddressTimeout(a memberlist.Address, timeout time.Duration) (net.Conn, error) {
	return t.DialTimeout(a.Addr, timeout)
}

// pausableNetwork delays all traffic of a network while it is paused. To other members,
// that looks like a process that is stopped.
type pausableNetwork struct {
	network
	packets chan *memberlist.Packet
	streams chan net.Conn
	done    chan struct{}
	stopped chan struct{} // closed after the network below has shut down

	mu      sync.Mutex
	running chan struct{} // closed unless the network is paused
}

var errStopped = errors.New("shut down")

func newPausableNetwork(n network) *pausableNetwork {
	s := &pausableNetwork{
		network: n,
		packets: make(chan *memberlist.Packet),
		streams: make(chan net.Conn),
		done:    make(chan struct{}),
		stopped: make(chan struct{}),
		running: make(chan struct{}),
	}
	close(s.running)
	go forward(s, n.PacketCh(), s.packets)
	go forward(s, n.StreamCh(), s.streams)
	return s
}

// forward passes on packets or streams, and waits while the network is paused.
func forward[T any](s *pausableNetwork, from <-chan T, to chan<- T) {
	for {
		select {
		case x := <-from:
			if s.awaitResume() == nil {
				select {
				case to <- x:
				case <-s.done:
				}
			}
		case <-s.stopped:
			return
		}
	}
}

func (s *pausableNetwork) pause() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.running = make(chan struct{})
}

func (s *pausableNetwork) resume() {
	s.mu.Lock()
	defer s.mu.Unlock()
	close(s.running)
}

func (s *pausableNetwork) awaitResume() error {
	s.mu.Lock()
	running := s.running
	s.mu.Unlock()
	select {
	case <-running:
		return nil
	case <-s.done:
		return errStopped
	}
}

func (s *pausableNetwork) PacketCh() <-chan *memberlist.Packet { return s.packets }

func (s *pausableNetwork) StreamCh() <-chan net.Conn { return s.streams }

func (s *pausableNetwork) WriteToAddress(b []byte, a memberlist.Address) (time.Time, error) {
	if err := s.awaitResume(); err != nil {
		return time.Time{}, err
	}
	return s.network.WriteToAddress(b, a)
}

func (s *pausableNetwork) DialAddressTimeout(a memberlist.Address, timeout time.Duration) (net.Conn, error) {
	if err := s.awaitResume(); err != nil {
		return nil, err
	}
	return s.network.DialAddressTimeout(a, timeout)
}

func (s *pausableNetwork) Shutdown() error {
	close(s.done)
	defer close(s.stopped)
	return s.network.Shutdown()
}
