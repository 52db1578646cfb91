package listener

import (
	"net"
	"sync"
)

// Queue is a net.Listener for connections that come from this process, or were accepted elsewhere.
type Queue struct {
	conns  chan net.Conn
	closed chan struct{}
	close  func()
}

var _ net.Listener = (*Queue)(nil)

// NewQueue returns a listener that accepts the connections sent to conns.
func NewQueue(conns chan net.Conn) *Queue {
	l := &Queue{conns: conns, closed: make(chan struct{})}
	l.close = sync.OnceFunc(func() { close(l.closed) })
	return l
}

// Pass waits until the connection is accepted. It returns false if the listener is closed.
func (l *Queue) Pass(conn net.Conn) bool {
	select {
	case l.conns <- conn:
		return true
	case <-l.closed:
		return false
	}
}

// Accept implements net.Listener.
func (l *Queue) Accept() (net.Conn, error) {
	select {
	case conn := <-l.conns:
		return conn, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener.
func (l *Queue) Close() error {
	l.close()
	return nil
}

// Addr implements net.Listener.
func (l *Queue) Addr() net.Addr { return &net.TCPAddr{} }
