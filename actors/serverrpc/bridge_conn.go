package serverrpc

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/panics"
	"github.com/actor-consul/consul/actors/lib/request/fair"
	"github.com/actor-consul/consul/actors/lib/util/platform"
	"github.com/actor-consul/consul/actors/serverrpc/frame"
	"github.com/actor-consul/consul/messages"
)

// serveConn is the goroutine of a connection. It owns the connection until it closes it, or
// hands it to raft.
func (s *server) serveConn(accepted net.Conn) {
	raw := &frame.RevocableConn{Conn: accepted, Revoked: s.cfg.Revoked}
	ctx, cancel := context.WithCancel(s.ctx)
	stop := context.AfterFunc(ctx, func() { _ = raw.Close() })
	defer cancel()
	defer s.recoverPanic(raw)

	_ = raw.SetDeadline(time.Now().Add(s.cfg.HandshakeTimeout))
	nc, kind, state, err := s.handshake(raw)
	unverified := kind == frame.TLSInsecure && state != nil
	if err != nil {
		s.logHandshakeError(nc, err)
		return
	}
	_ = nc.SetDeadline(time.Time{})
	if state != nil {
		raw.Watch(state.PeerCertificates)
	}

	client := &clientInfo{address: clientAddr(raw), notServer: s.cfg.Security.AuthorizeServer(state), slots: fair.NewPool(s.cfg.MaxRequests), unverified: unverified}
	defer client.endWaitsAtDrain(ctx, s.draining)()
	if unverified {
		s.serveUnverified(ctx, nc, client)
		return
	}
	if text, why := s.refusal(kind, state, client); text != "" {
		s.refuseInsecure(nc, text, why)
		return
	}
	if kind == frame.Gossip && state != nil && state.NegotiatedProtocol != "" {
		s.serveGossip(nc, state, stop)
		return
	}
	switch kind {
	case frame.Raft:
		if stop() { // otherwise the server is closed, and so is the connection
			s.handToRaft(nc)
		}
	case frame.RPC:
		s.newCallStream(ctx, nc, client).serve()
	case frame.Multiplex, frame.MultiplexV2:
		s.serveMux(ctx, nc, client)
	case frame.Snapshot:
		s.serveSnapshot(ctx, nc)
	case frame.GRPC:
		s.serveGRPC(ctx, nc)
	default:
		s.warn(nc, "closed a connection: unsupported protocol", zap.Stringer("kind", kind))
	}
}

// refusal returns the log line for a connection that is refused for a reason of security, and a
// field with the cause. The text is empty if the connection is permitted.
func (s *server) refusal(kind frame.Kind, state *tls.ConnectionState, client *clientInfo) (text string, why zap.Field) {
	isTLS := kind == frame.TLS || kind == frame.TLSInsecure || kind == frame.NativeTLS
	switch {
	case isTLS && s.cfg.Security.Incoming() == nil:
		return "closed a TLS connection: TLS is not configured on this server", zap.Skip()
	case isTLS:
		return "closed a connection: unsupported TLS mode", zap.Skip()
	case state == nil && !s.cfg.Security.AllowsPlain():
		return "closed a connection without TLS: verify_incoming is set", zap.Skip()
	case kind == frame.Raft && client.notServer != nil:
		return "closed a raft connection: the client is not a server", zap.Error(client.notServer)
	}
	return "", zap.Skip()
}

// clientInfo describes the client of a connection.
type clientInfo struct {
	address   netip.Addr // the zero value if it is not known
	notServer error      // why the client must not act as a server; nil: it may
	slots     *fair.Pool // for its requests in flight, on all streams

	unverified bool // the client has no certificate, and may only ask for one

	replicates atomic.Bool // the client has requested catalog changes on this connection

	waits context.Context // for its blocking queries: ends with the connection, and when a drain begins
}

// endWaitsAtDrain sets c.waits. The connection calls stop when it ends.
func (c *clientInfo) endWaitsAtDrain(conn, draining context.Context) (stop func() bool) {
	waits, cancel := context.WithCancelCause(conn)
	c.waits = waits
	return context.AfterFunc(draining, func() { cancel(messages.ErrLeaving) })
}

// handshake reads the first byte of a connection. If the client wants TLS, it then does the TLS
// handshake and reads the first byte inside TLS. The state is nil without TLS. A client that wants
// a certificate sends no byte inside TLS; the kind is then frame.TLSInsecure.
//
// The first byte may also be that of the TLS handshake itself: tools that show certificates, such as
// openssl, know nothing of Consul's byte before it, and mesh gateways need the server name first.
func (s *server) handshake(nc net.Conn) (net.Conn, frame.Kind, *tls.ConnectionState, error) {
	kind, err := readKind(nc)
	var conf *tls.Config
	switch kind {
	case frame.TLS:
		conf = s.cfg.Security.Incoming()
	case frame.NativeTLS:
		conf = s.nativeTLS()
	case frame.TLSInsecure:
		conf = s.cfg.Security.IncomingUnverified()
	}
	if err != nil || conf == nil {
		return nc, kind, nil, err
	}
	under := nc
	if kind == frame.NativeTLS {
		under = &unreadConn{nc, []byte{byte(kind)}}
	}
	tlsConn := tls.Server(under, conf)
	if err := tlsConn.Handshake(); err != nil {
		s.lingerAfterAlert(nc)
		return nc, kind, nil, err
	}
	state := tlsConn.ConnectionState()
	if kind == frame.TLSInsecure {
		return tlsConn, kind, &state, nil
	}
	if state.NegotiatedProtocol != "" {
		return tlsConn, kinds[state.NegotiatedProtocol], &state, nil
	}
	if kind, err = readKind(tlsConn); kind == frame.TLSInsecure {
		err = errNestedTLS
	}
	return tlsConn, kind, &state, err
}

// unreadConn returns the bytes that were read already once more.
type unreadConn struct {
	net.Conn
	unread []byte
}

// Read implements io.Reader.
func (c *unreadConn) Read(b []byte) (int, error) {
	if len(c.unread) == 0 {
		return c.Conn.Read(b)
	}
	n := copy(b, c.unread)
	c.unread = c.unread[n:]
	return n, nil
}

// errNestedTLS is returned for a TLS handshake inside TLS.
var errNestedTLS = errors.New("the client started another TLS handshake inside TLS")

const (
	tlsLingerTimeout = 500 * time.Millisecond
	tlsLingerBytes   = 16 << 10
)

// lingerAfterAlert reads and discards what the client still sends after a failed TLS handshake.
// Closing a connection with unread data resets it, and the client could lose the TLS alert that
// has the reason.
func (s *server) lingerAfterAlert(nc net.Conn) {
	_ = nc.SetReadDeadline(time.Now().Add(tlsLingerTimeout))
	_, _ = io.CopyN(io.Discard, nc, tlsLingerBytes)
}

// readKind reads the first byte of a connection. It must not read more, because the rest may be
// for raft.
func readKind(nc net.Conn) (frame.Kind, error) {
	var b [1]byte
	_, err := io.ReadFull(nc, b[:])
	return frame.Kind(b[0]), err
}

func (s *server) logHandshakeError(nc net.Conn, err error) {
	switch {
	case isDisconnect(err) || s.ctx.Err() != nil:
	case errors.Is(err, os.ErrDeadlineExceeded):
		s.warn(nc, "closed a connection: the handshake timed out")
	default:
		s.refuseInsecure(nc, "closed a connection: the TLS handshake failed", zap.Error(err))
	}
}

// recoverPanic is deferred by every goroutine of a connection. A panic closes this connection and
// affects no other one.
func (s *server) recoverPanic(nc net.Conn) {
	if reason := recover(); reason != nil {
		panics.Log(s.log, "a connection failed", reason, fromField(nc))
		_ = nc.Close()
	}
}

// isDisconnect reports whether an error only means that the connection has ended.
func isDisconnect(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, net.ErrClosed) || errors.Is(err, platform.ErrConnReset) ||
		errors.Is(err, platform.ErrBrokenPipe) || errors.Is(err, frame.ErrStreamReset)
}
