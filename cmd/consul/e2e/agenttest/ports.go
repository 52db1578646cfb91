package agenttest

import (
	"math/rand/v2"
	"net"
	"net/netip"
	"strconv"
	"testing"
)

// Default means the program's default port.
const Default = -2

// Ports has the ports of an agent's listeners. 0 is replaced by a free port when the agent is
// started, -1 disables a listener.
type Ports struct {
	HTTP, DNS, RPC, Server, SerfLAN, SerfWAN int
}

var standardPorts = Ports{HTTP: 8500, DNS: 8600, RPC: 8400, Server: 8300, SerfLAN: 8301, SerfWAN: 8302}

func (p *Ports) all() []*int {
	return []*int{&p.HTTP, &p.DNS, &p.RPC, &p.Server, &p.SerfLAN, &p.SerfWAN}
}

func (p *Ports) flags() []string {
	names := []string{"-http-port", "-dns-port", "-rpc-port", "-server-port", "-serf-lan-port", "-serf-wan-port"}
	var flags []string
	for i, port := range p.all() {
		if *port != Default {
			flags = append(flags, names[i], strconv.Itoa(*port))
		}
	}
	return flags
}

// Reserve returns free ports. It is for an agent whose ports other agents must know before it
// starts.
func Reserve(t testing.TB, addr string) (p Ports) {
	t.Helper()
	p.fill(t, addr)
	return p
}

// fill replaces ports that are 0 by free ports.
func (p *Ports) fill(t testing.TB, addr string) {
	t.Helper()
	for _, port := range p.all() {
		if *port == 0 {
			*port = FreePortOn(t, addr)
		}
	}
}

// FreePort returns a TCP and UDP port of 127.0.0.1 that belongs to the test until it ends.
func FreePort(t testing.TB) int {
	t.Helper()
	return FreePortOn(t, "127.0.0.1")
}

// FreeAddr returns 127.0.0.1 with a FreePort. The test can listen there later, and again after a restart.
func FreeAddr(t testing.TB) netip.AddrPort {
	t.Helper()
	return netip.MustParseAddrPort(at("127.0.0.1", FreePort(t)))
}

// FreePorts calls FreePort n times.
func FreePorts(t testing.TB, n int) []int {
	t.Helper()
	ports := make([]int, n)
	for i := range ports {
		ports[i] = FreePort(t)
	}
	return ports
}

// Tests get their ports from this range. It lies above the default sidecar ports and below the ephemeral range, where the kernel
// could give an unbound port to any outgoing connection.
const firstPort, lastPort = 22000, 32000

// FreePortOn returns an even port that is free on addr. The test holds the odd port above it as a lock, so no other test, in any
// process, gets the port before its listener starts or while it restarts.
func FreePortOn(t testing.TB, addr string) int {
	t.Helper()
	var err error
	for range 1000 {
		port := firstPort + 2*rand.IntN((lastPort-firstPort)/2)
		var lock net.PacketConn
		if lock, err = net.ListenPacket("udp", at("127.0.0.1", port+1)); err != nil {
			continue
		}
		if err = probe(at(addr, port)); err == nil {
			t.Cleanup(func() { lock.Close() })
			return port
		}
		lock.Close()
	}
	t.Fatalf("no free port on %s between %d and %d: %v", addr, firstPort, lastPort, err)
	return 0
}

// probe checks that an address is free for both TCP and UDP.
func probe(addr string) error {
	tcp, err := net.Listen("tcp", addr)
	if err != nil {
		return err
	}
	defer tcp.Close()
	udp, err := net.ListenPacket("udp", addr)
	if err != nil {
		return err
	}
	return udp.Close()
}

func at(addr string, port int) string { return net.JoinHostPort(addr, strconv.Itoa(port)) }
