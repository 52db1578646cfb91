package transport

import (
	"context"
	"crypto/tls"
	"net"

	"github.com/actor-consul/consul/actors/lib/actorkit/listener"
)

// acceptor wraps each connection of a socket in a Conn.
type acceptor struct {
	net.Listener
	server *Server
	secure bool
}

// Accept implements net.Listener. It fails only if the socket is broken or closed.
func (l acceptor) Accept() (net.Conn, error) {
	socket, err := listener.Next(l.Listener)
	if err != nil {
		return nil, err
	}
	c := &Conn{Conn: socket, socket: socket, server: l.server, mayGetTLS: !l.secure}
	c.opened.begun = true
	if !l.secure {
		return c, nil
	}
	below := &tlsSocket{lingeringConn: &lingeringConn{Conn: socket}, conn: c}
	secure := tls.Server(below, l.server.tlsConfig)
	c.Conn = secure
	return secureConn{c, secure, below}, nil
}

// connKey is the context key of a request's Conn.
type connKey struct{}

// connOpened counts a connection that an acceptor has returned. It is the ConnContext of net/http.
func (s *Server) connOpened(ctx context.Context, nc net.Conn) context.Context {
	c, plain := nc.(*Conn)
	if !plain {
		c = nc.(secureConn).Conn
	}
	c.ctx = s.clients.connOpened(context.WithValue(ctx, connKey{}, c), c.socket)
	return c.ctx
}

// connOf returns the connection of a request's context, or nil if no Server has received the request.
func connOf(ctx context.Context) *Conn {
	c, _ := ctx.Value(connKey{}).(*Conn)
	return c
}
