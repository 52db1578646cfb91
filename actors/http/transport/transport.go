// Package transport manages the sockets and connections of the HTTP listener.
//
//	clients ──▶ sockets (bind.go) ──▶ limit of connections per client (clients.go) ──▶ TLS, if any (tls.go) ──▶ net/http ──▶ the Handler
//
// net/http parses all requests and writes all responses. A client that closes its writing side still gets its answer (half_close.go).
//
// The package knows no routes and no actors. The Handler uses the interfaces of net/http, and Refused and LimitSendBuffer of this package.
package transport

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/listener"
)

// Config configures a Server.
type Config struct {
	Logger *zap.Logger // required

	// Addrs are the addresses for HTTP, TLSAddrs those for HTTPS: host:port, or unix:// and a
	// path.
	Addrs, TLSAddrs []string
	// TLS is the configuration for HTTPS. Required with TLSAddrs.
	TLS *tls.Config
	// Socket sets the owner and the permissions of unix sockets.
	Socket listener.SocketFile
	// Listen opens the sockets. Default: net.Listen and listener.ListenUnix.
	Listen func(network, address string) (net.Listener, error)
	// OwnConns has connections of this process itself. They have no limit. Optional.
	OwnConns chan net.Conn

	// MaxHeaderBytes limits the size of the request line and the headers together.
	// ReadHeaderTimeout limits the time to send them, and also that of the TLS handshake.
	MaxHeaderBytes    int
	ReadHeaderTimeout time.Duration
	// HandshakeTimeout is an optional, shorter limit for the TLS handshake.
	HandshakeTimeout time.Duration
	// IdleTimeout closes a connection that has had no request for this long. Optional.
	IdleTimeout time.Duration
	// MaxConnsPerClient returns how many connections one IP address may have; 0: no limit. It
	// is called for each new connection, so that a reload can change it. Required.
	MaxConnsPerClient func() int

	// ClientErrors logs connections that fail before the first request. Required.
	ClientErrors *ClientErrors
}

// Server has the sockets and connections of the HTTP actor. A restart of the actor makes a new
// Server.
type Server struct {
	plain, tls   []net.Listener
	own          *listener.Queue // the connections of this process itself
	clients      *clients
	clientErrors *ClientErrors
	http         *http.Server

	tlsConfig        *tls.Config
	handshakeTimeout time.Duration // 0: none

	stopping atomic.Bool // Shutdown or Close has been called
}

// Listen opens the sockets. If one fails, it closes the others.
func Listen(cfg Config) (*Server, error) {
	s := &Server{
		own: listener.NewQueue(cfg.OwnConns), clients: newClients(cfg.Logger, cfg.MaxConnsPerClient), clientErrors: cfg.ClientErrors,
		tlsConfig: cfg.TLS, handshakeTimeout: min(cmp.Or(cfg.HandshakeTimeout, cfg.ReadHeaderTimeout), cfg.ReadHeaderTimeout),
	}
	if err := s.bind(cfg); err != nil {
		return nil, err
	}
	s.http = &http.Server{
		ErrorLog:          cfg.ClientErrors.errorLog(),
		MaxHeaderBytes:    cfg.MaxHeaderBytes,
		ReadHeaderTimeout: cfg.ReadHeaderTimeout,
		IdleTimeout:       cfg.IdleTimeout,
		ConnContext:       s.connOpened,
		ConnState:         s.clients.connStateChanged,
	}
	return s, nil
}

// listeners returns all sockets.
func (s *Server) listeners() []net.Listener { return slices.Concat(s.plain, s.tls) }

// Addrs returns the addresses that the server listens on.
func (s *Server) Addrs() []net.Addr {
	var all []net.Addr
	for _, l := range s.listeners() {
		all = append(all, l.Addr())
	}
	return all
}

// Serve starts goroutines that pass requests to the Handler until Close. The contexts of the
// requests end with ctx. If a socket fails, failed is called, on any goroutine. It is not
// called for StopAccepting and Close.
func (s *Server) Serve(ctx context.Context, h http.Handler, failed func(error)) {
	s.http.Handler, s.http.BaseContext = counting(h), func(net.Listener) context.Context { return ctx }
	serve := func(l net.Listener, secure bool) {
		if err := s.http.Serve(acceptor{l, s, secure}); !errors.Is(err, http.ErrServerClosed) && !errors.Is(err, net.ErrClosed) {
			failed(fmt.Errorf("%s stopped accepting connections: %w", l.Addr(), err))
		}
	}
	for _, l := range append(slices.Clone(s.plain), s.own) {
		go serve(l, false)
	}
	for _, l := range s.tls {
		go serve(l, true)
	}
}

// StopAccepting closes the sockets. Open connections are still served.
func (s *Server) StopAccepting() {
	_ = s.own.Close() // returns no error
	for _, l := range s.listeners() {
		_ = l.Close()
	}
}

// Shutdown closes each connection as soon as it is idle. It returns when all are closed, or when ctx ends.
func (s *Server) Shutdown(ctx context.Context) {
	s.stopping.Store(true)
	s.clients.closeUnused()  // net/http would wait five seconds for their first request
	_ = s.http.Shutdown(ctx) // the error is that of ctx
}

// Close closes the sockets and all connections.
func (s *Server) Close() {
	s.StopAccepting()
	s.stopping.Store(true)
	_ = s.http.Close() // an error means that a socket is closed already
}
