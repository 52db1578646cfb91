package dns

import (
	"errors"
	"net"
	"testing"

	"github.com/miekg/dns"
	"golang.org/x/sys/unix"
)

// TestRejectedDatagram makes the kernel reject large responses, as macOS does with a small send buffer.
func TestRejectedDatagram(t *testing.T) {
	sock := openPair(t)
	sock.udp = sock.udp[:1]
	raw, err := sock.udp[0].(*net.UDPConn).SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	// Linux rejects a write of more than 128 segments.
	controlErr := raw.Control(func(fd uintptr) { err = unix.SetsockoptInt(int(fd), unix.SOL_UDP, unix.UDP_SEGMENT, 100) })
	if err := errors.Join(controlErr, err); err != nil {
		t.Fatal(err)
	}
	server := registerMany(t, newFixture(t, nil), 1000).handler(t)
	server.serve([]socketSet{sock})
	defer server.close()
	for range 10 { // the later responses come from the packed cache
		m, _ := rawAsk(t, sock.addr().String(), "many.service.consul", dns.TypeA, 65535)
		if !m.Truncated || m.Rcode != dns.RcodeSuccess || len(m.Answer) > 0 || m.Question[0].Name != "many.service.consul." {
			t.Fatalf("the response is not an empty, truncated one:\n%v", m)
		}
	}
	if m, _ := rawAsk(t, sock.addr().String(), "node-0000.node.consul", dns.TypeA, 65535); m.Truncated || len(m.Answer) != 1 {
		t.Errorf("a small response:\n%v", m)
	}
}
