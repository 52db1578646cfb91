package dns

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"runtime"

	"github.com/actor-consul/consul/actors/lib/actorkit/listener"
	"github.com/actor-consul/consul/actors/lib/util/threads"
)

// socketSet has the sockets of one address: one for TCP, and one or more for UDP at the
// same port. The system distributes the clients over the UDP sockets.
type socketSet struct {
	udp []net.PacketConn
	tcp net.Listener
}

func (s socketSet) addr() netip.AddrPort {
	at := s.tcp.Addr().(*net.TCPAddr).AddrPort()
	return netip.AddrPortFrom(at.Addr().Unmap(), at.Port())
}

func (s socketSet) close() {
	for _, c := range s.udp {
		_ = c.Close()
	}
	_ = s.tcp.Close()
}

func addresses(sockets []socketSet) []netip.AddrPort {
	all := make([]netip.AddrPort, 0, len(sockets))
	for _, s := range sockets {
		all = append(all, s.addr())
	}
	return all
}

// openAll opens the sockets of every address, or of none. previous has the addresses
// before a restart, so that the ports stay the same.
func openAll(addrs []string, previous []netip.AddrPort) ([]socketSet, error) {
	var sockets []socketSet
	for i, addr := range addrs {
		if previous != nil {
			addr = previous[i].String()
		}
		s, err := open(addr)
		if err != nil {
			for _, s := range sockets {
				s.close()
			}
			return nil, err
		}
		sockets = append(sockets, s)
	}
	return sockets, nil
}

// anyPortTries is the number of attempts to find a port that is free for both TCP and
// UDP.
const anyPortTries = 20

// open opens the sockets of an address. Port 0 means any port.
func open(addr string) (socketSet, error) {
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return socketSet{}, fmt.Errorf("DNS cannot listen on %q: %w; set IP addresses in addresses.dns and the port in ports.dns", addr, err)
	}
	for try := 1; ; try++ {
		tcp, err := net.Listen("tcp", addr)
		if err != nil {
			return socketSet{}, cannotListen("TCP", addr, err)
		}
		udpAddr := net.JoinHostPort(host, fmt.Sprint(tcp.Addr().(*net.TCPAddr).Port))
		udp, err := openUDP(udpAddr)
		if err == nil {
			return socketSet{udp, tcp}, nil
		}
		_ = tcp.Close()
		if port != "0" || !listener.Taken(err) || try == anyPortTries {
			return socketSet{}, cannotListen("UDP", udpAddr, err)
		}
	}
}

// maxReaders is the maximum number of UDP sockets for one address. There is one for each
// processor; more would gain nothing.
const maxReaders = 8

// sendBuffer holds the largest response. On macOS and FreeBSD, a datagram must fit in the send buffer, which is 9216 bytes by default.
const sendBuffer = 1 << 17

// openUDP opens the UDP sockets of an address. They share the port (SO_REUSEPORT), and
// would even share it with another process of the same user. So the first socket is
// opened without sharing, to make sure that the port is free.
func openUDP(addr string) ([]net.PacketConn, error) {
	exclusive, err := net.ListenPacket("udp", addr)
	n := min(threads.Max(), maxReaders)
	if err != nil {
		return nil, err
	}
	if runtime.GOOS != "linux" {
		_ = exclusive.(*net.UDPConn).SetWriteBuffer(sendBuffer) // without it, large responses are truncated
	}
	if n == 1 || !canReusePort {
		return []net.PacketConn{exclusive}, nil
	}
	_ = exclusive.Close()
	var all []net.PacketConn
	for range n {
		c, err := (&net.ListenConfig{Control: reusePort}).ListenPacket(context.Background(), "udp", addr)
		if err != nil {
			for _, c := range all {
				_ = c.Close()
			}
			return nil, err
		}
		all = append(all, c)
	}
	return all, nil
}

// cannotListen adds to an error why the address cannot be bound, and what to do about it.
func cannotListen(network, addr string, err error) error {
	return listener.CannotListen("DNS", addr+" over "+network, err, listener.PortCauses("dns", "-dns-port", "another agent or resolver"))
}
