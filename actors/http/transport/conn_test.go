package transport

import (
	"io"
	"net"
	"net/http"
	"sync"
	"testing"

	"go.uber.org/zap"
)

// hookedListener has connections that call a function after each read.
type hookedListener struct {
	net.Listener
	afterRead func()
}

func (l hookedListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	return hookedConn{c, l.afterRead}, err
}

type hookedConn struct {
	net.Conn
	afterRead func()
}

func (c hookedConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.afterRead()
	return n, err
}

// TestRequestOnClosedConnection: a request arrives while the server closes its idle connections. The client sees that
// there is no answer, and repeats the request elsewhere. It must not be executed here, too.
func TestRequestOnClosedConnection(t *testing.T) {
	var s *Server
	closed := make(chan struct{})
	s, err := Listen(Config{
		Logger: zap.NewNop(), Addrs: []string{"127.0.0.1:0"}, MaxConnsPerClient: func() int { return 0 }, ClientErrors: NewClientErrors(zap.NewNop()),
		Listen: func(network, address string) (net.Listener, error) {
			l, err := net.Listen(network, address)
			return hookedListener{l, sync.OnceFunc(func() { s.clients.closeUnused(); close(closed) })}, err
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	s.Serve(t.Context(), http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("the request was executed") }), func(err error) { t.Error(err) })
	c, in := dial(t, s)
	send(t, c, "/")
	if b, err := in.ReadByte(); err == nil {
		t.Errorf("answered %q", b)
	}
	<-closed
	s.Shutdown(t.Context())
	_, _ = io.Copy(io.Discard, c)
}
