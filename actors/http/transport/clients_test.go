package transport

import (
	"net"
	"net/http"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
)

// fakeConn is a connection that only has a remote address.
type fakeConn struct {
	net.Conn
	from   net.Addr
	closed bool
}

func (c *fakeConn) RemoteAddr() net.Addr { return c.from }
func (c *fakeConn) LocalAddr() net.Addr  { return nil }
func (c *fakeConn) Close() error         { c.closed = true; return nil }

func TestClients(t *testing.T) {
	core, logs := observer.New(zap.WarnLevel)
	c := newClients(zap.New(core), func() int { return 1 })
	refused := func(conn net.Conn) bool {
		r := &http.Request{}
		return Refused(r.WithContext(c.connOpened(t.Context(), conn)), "")
	}

	// The same client, as an IPv4 address and as an IPv4-mapped IPv6 address.
	addrs := []net.IP{net.IPv4(10, 0, 0, 1).To4(), net.ParseIP("::ffff:10.0.0.1")}
	var open []*fakeConn
	for i := range 3 + maxRefused {
		conn := &fakeConn{from: &net.TCPAddr{IP: addrs[i%2], Port: i}}
		over := refused(conn)
		if want := i >= 1; over != want || conn.closed != (i > maxRefused) {
			t.Errorf("connection %d: refused %t, closed %t", i, over, conn.closed)
		}
		open = append(open, conn)
	}
	if n := logs.Len(); n != 1 {
		t.Errorf("%d lines in the log, want one", n)
	}
	for _, conn := range open {
		c.connStateChanged(conn, http.StateActive)
		c.connStateChanged(conn, http.StateClosed)
	}
	if len(c.open) != 0 {
		t.Errorf("closed connections are still counted: %v", c.open)
	}
	if local := (&fakeConn{from: &net.UnixAddr{}}); refused(local) {
		t.Error("a connection without an address was refused")
	}
}

func TestTokensShareAnAddress(t *testing.T) {
	const limit = 32
	c := newClients(zap.NewNop(), func() int { return limit })
	var open []net.Conn
	for _, step := range []struct {
		accessor string
		want     int
	}{{"noisy", limit}, {"", 0}, {"quiet", 2}, {"other", 2}, {"noisy", 0}} {
		served := 0
		for ; ; served++ {
			conn := &fakeConn{from: &net.TCPAddr{IP: net.IPv4(10, 0, 0, 1), Port: len(open)}}
			open = append(open, conn)
			if Refused(new(http.Request).WithContext(c.connOpened(t.Context(), conn)), step.accessor) {
				break
			}
		}
		if served != step.want {
			t.Errorf("the token %q gets %d connections, want %d", step.accessor, served, step.want)
		}
	}
	for _, conn := range open {
		c.connClosed(conn)
	}
	if len(c.conns) > 0 || len(c.owned) > 0 {
		t.Errorf("closed connections are still counted: %v, %v", c.conns, c.owned)
	}
}
