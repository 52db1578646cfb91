package outbound

import (
	"net"
	"net/netip"
	"testing"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

func TestUsable(t *testing.T) {
	for _, c := range []struct {
		source, to string
		want       bool
	}{
		{"192.0.2.1", "198.51.100.1:8300", true},
		{"192.0.2.1", "[::ffff:198.51.100.1]:8300", true},
		{"2001:db8::1", "[2001:db8::2]:8300", true},
		{"127.0.0.2", "127.0.0.1:8300", true},
		{"192.0.2.1", "server.example:8300", true},
		{"", "192.0.2.2:8300", false},
		{"0.0.0.0", "192.0.2.2:8300", false},
		{"::", "[2001:db8::2]:8300", false},
		{"192.0.2.1", "[2001:db8::2]:8300", false},
		{"2001:db8::1", "192.0.2.2:8300", false},
		{"127.0.0.1", "192.0.2.2:8300", false},
		{"127.0.0.1", "server.example:8300", false},
		{"192.0.2.1", "127.0.0.1:8300", false},
	} {
		source, _ := netip.ParseAddr(c.source) // "" is the zero value
		if got := usable(source, c.to); got != c.want {
			t.Errorf("from %q to %s: %t, want %t", c.source, c.to, got, c.want)
		}
	}
}

func TestDial(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	for source, want := range map[string]string{"127.0.0.2": "127.0.0.2", "::ffff:127.0.0.2": "127.0.0.2", "0.0.0.0": "127.0.0.1", "::1": "127.0.0.1"} {
		t.Run(source, func(t *testing.T) {
			agenttest.RequireLoopback(t, want)
			conn, err := Dial(t.Context(), net.Dialer{}, netip.MustParseAddr(source), ln.Addr().String())
			if err != nil {
				t.Fatalf("from %s: %v", source, err)
			}
			if got, _, _ := net.SplitHostPort(conn.LocalAddr().String()); got != want {
				t.Errorf("with the source %s the connection is from %s, want %s", source, got, want)
			}
			_ = conn.Close()
		})
	}
}
