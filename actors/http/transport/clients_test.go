package transport

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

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

// refused reports whether a request on a connection is not served.
func refused(conn context.Context, accessor string) bool {
	return !markUsed(conn) || Refused(new(http.Request).WithContext(conn), accessor)
}

func TestUnusedConnections(t *testing.T) {
	s, _ := startServer(t, 2, func(w http.ResponseWriter, r *http.Request) { answerWith(w, fmt.Sprint("refused: ", Refused(r, ""))) })
	earlier, earlierIn := dial(t, s)
	send(t, earlier, "/")
	receive(t, earlierIn)
	var unused []net.Conn
	for range maxRefused + 5 {
		c, err := net.Dial("tcp", s.Addrs()[0].String())
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		unused = append(unused, c)
	}
	for _, want := range []string{"200 refused: false", "200 refused: true"} {
		c, in := dial(t, s)
		send(t, c, "/")
		if got := receive(t, in); got != want {
			t.Errorf("a new connection: %q, want %q", got, want)
		}
	}
	send(t, earlier, "/")
	if got := receive(t, earlierIn); got != "200 refused: false" {
		t.Errorf("the idle connection: %q", got)
	}
	for i, c := range unused[:6] {
		_ = c.SetDeadline(time.Now().Add(30 * time.Second))
		if _, err := c.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
			t.Fatalf("unused connection %d: %v, want EOF", i, err)
		}
	}
}

func testHandshakeIsProtected(t *testing.T) {
	s, _ := startServer(t, 1, http.NotFound)
	c, _ := dial(t, s)
	client, _ := clientOf(c)
	s.clients.mu.Lock()
	defer s.clients.mu.Unlock()
	if s.clients.unused[client][0].keepUntil.IsZero() {
		t.Error("the connection has no grace period")
	}
}

func TestHandshakeGrace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newClients(zap.NewNop(), func() int { return 1 })
		var all []*fakeConn
		open := func() context.Context {
			conn := &fakeConn{from: &net.TCPAddr{IP: net.IPv4(10, 0, 0, 1), Port: len(all)}}
			all = append(all, conn)
			ctx := c.connOpened(t.Context(), conn)
			protectHandshake(ctx)
			return ctx
		}
		oldest := open()
		for range maxRefused + 1 {
			open()
		}
		time.Sleep(2 * handshakeGrace)
		latest := open()
		if markUsed(oldest) || refused(latest, "") {
			t.Error("the new connection has not replaced the stalled one")
		}
		for i, conn := range all {
			if want := i == 0 || i == maxRefused+1; conn.closed != want {
				t.Errorf("connection %d: closed %t, want %t", i, conn.closed, want)
			}
			c.connClosed(conn)
		}
		if len(c.used) > 0 || len(c.unused) > 0 {
			t.Errorf("closed connections are still counted: %v, %v", c.used, c.unused)
		}
	})
}

func TestClients(t *testing.T) {
	core, logs := observer.New(zap.WarnLevel)
	c := newClients(zap.New(core), func() int { return 1 })

	// The same client, as an IPv4 address and as an IPv4-mapped IPv6 address.
	addrs := []net.IP{net.IPv4(10, 0, 0, 1).To4(), net.ParseIP("::ffff:10.0.0.1")}
	var open []*fakeConn
	for i := range 3 + maxRefused {
		conn := &fakeConn{from: &net.TCPAddr{IP: addrs[i%2], Port: i}}
		over := refused(c.connOpened(t.Context(), conn), "")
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
	local := c.connOpened(t.Context(), &fakeConn{from: &net.UnixAddr{}})
	if refused(local, "") {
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
			if refused(c.connOpened(t.Context(), conn), step.accessor) {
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
