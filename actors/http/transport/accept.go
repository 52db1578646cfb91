package transport

import (
	"context"
	"net"
	"net/http"

	"github.com/actor-consul/consul/actors/lib/actorkit/listener"
)

// accept serves the connections of a socket. It returns when the socket fails or is closed.
func (s *Server) accept(ctx context.Context, l net.Listener, secure bool) error {
	for {
		nc, err := listener.Next(l)
		if err != nil {
			return err
		}
		c := &Conn{Conn: nc, server: s}
		c.ctx = s.clients.connOpened(context.WithValue(ctx, http.LocalAddrContextKey, nc.LocalAddr()), nc)
		serve := c.serve
		if secure {
			c.useTLS(s.tlsConfig)
			serve = c.serveTLS
		}
		if s.add(c) {
			go serve()
		} else {
			c.end()
		}
	}
}

// add registers a connection, so that it is closed with the server. It returns false if the server is
// closed.
func (s *Server) add(c *Conn) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.closed {
		s.conns[c] = struct{}{}
	}
	return !s.closed
}

func (s *Server) remove(c *Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.conns, c)
}

// interrupt closes a connection without waiting. A tls.Conn first sends an alert, which takes seconds if the client does not read.
func (c *Conn) interrupt() {
	if c.socket != nil {
		go c.Close()
	} else {
		_ = c.Close()
	}
}

// closeIdle closes the connections between two requests. Each other one is closed with its next response.
func (s *Server) closeIdle() {
	s.stopping.Store(true)
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := range s.conns {
		if c.state.CompareAndSwap(idle, closed) {
			c.interrupt()
		}
	}
}

// closeAll closes all connections but those whose request waits. The Handler ends the waiting, and they
// are closed with the response.
func (s *Server) closeAll() {
	s.closeIdle()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	for c := range s.conns {
		if c.state.Load() != waiting {
			c.interrupt()
		}
	}
}
