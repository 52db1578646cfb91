package dataplane

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/connect/dataplane/meter"
	"github.com/actor-consul/consul/actors/connect/dataplane/traffic"
)

// A mesh gateway reads the SNI from the ClientHello and forwards the connection, including that message, without decrypting it.
// It terminates TLS only for HTTP requests from cluster peers to an exported service.
//
// It cannot see where a request ends, so it keeps the connections to an instance that has left. The caller's proxy stops using them;
// see proxy.Target.Generation.

// routeBySNI forwards a mesh gateway's connection by its SNI. If the gateway must terminate TLS itself, it returns the connection
// instead.
func (p *sidecar) routeBySNI(listener string, gateway *traffic.GatewayListener, c net.Conn) net.Conn {
	c, name, err := p.readHello(c)
	switch route := gateway.SNIRoutes.For(name); {
	case errors.Is(err, io.EOF): // the gateway's health check sends nothing
	case err != nil:
		p.log.Debug("closed a connection that does not begin with TLS", zap.Stringer("from", c.RemoteAddr()), zap.Error(err))
	case route != nil && route.Export != nil:
		p.outbound(func(now *activePlan) *traffic.Upstream { return now.sniRoute(listener, name).Export }, c)
	case route != nil:
		metrics := p.stats.tcp.with("mesh_gateway_local", "", "", "", "")
		p.proxyTCP(c, metrics, meter.Key{}, route.Target.SNI, func() (net.Conn, func(), error) {
			// The source address is not hashed: it may be another gateway's, for a whole datacenter.
			return p.connectByHash(route.Route, route.Target, 0)
		})
	case gateway.Match(name) != nil:
		return c
	default:
		p.log.Debug("closed a connection: no route matches its SNI", zap.Stringer("from", c.RemoteAddr()), zap.String("name", name))
	}
	return nil
}

// sniRoute returns a listener's route for a server name, or an empty one if none matches.
func (a *activePlan) sniRoute(gateway, server string) *traffic.SNIRoute {
	if l := a.Listeners[gateway]; l != nil {
		return cmp.Or(l.SNIRoutes.For(server), &traffic.SNIRoute{})
	}
	return &traffic.SNIRoute{}
}

// forwardExported forwards a cluster peer's request. The service's proxy reads the caller from X-Forwarded-Client-Cert and
// applies the intentions.
func (p *sidecar) forwardExported(x *exchange, e *traffic.Export) {
	x.count(p.stats.by(p.stats.http, e.To, x.plan.Datacenter))
	if !e.Admits(x.from.id) {
		x.fail(errDenied)
		return
	}
	x.r.Header[traffic.CertHeader] = []string{x.from.header}
	p.route(x, e.To)
}

var (
	errManyHandshakes = errors.New("too many concurrent handshakes from this address")
	errNameRead       = errors.New("handshake stopped after reading the server name")
)

// readHello returns the SNI in a client's ClientHello, and a connection that replays the bytes already read.
func (p *sidecar) readHello(c net.Conn) (net.Conn, string, error) {
	done, ok := p.beginHandshake(c)
	if !ok {
		return c, "", errManyHandshakes
	}
	defer done()
	return peekHello(c)
}

// peekHello is readHello without the handshake limit.
func peekHello(c net.Conn) (_ net.Conn, server string, err error) {
	_ = c.SetReadDeadline(time.Now().Add(handshakeTimeout))
	defer c.SetReadDeadline(time.Time{}) //nolint:errcheck // fails only on a broken connection
	var read bytes.Buffer
	err = tls.Server(readOnlyConn{c, io.TeeReader(io.LimitReader(c, maxHelloBytes), &read)}, &tls.Config{
		MinVersion: tls.VersionTLS12,
		GetConfigForClient: func(info *tls.ClientHelloInfo) (*tls.Config, error) {
			server = info.ServerName
			return nil, errNameRead
		},
	}).Handshake()
	if errors.Is(err, errNameRead) {
		err = nil
	}
	return &replayConn{c, io.MultiReader(&read, c)}, server, err
}

// maxHelloBytes limits the size of a ClientHello, as in Envoy.
const maxHelloBytes = 64 << 10

// readOnlyConn is a connection that rejects writes.
type readOnlyConn struct {
	net.Conn
	in io.Reader
}

// Read implements io.Reader.
func (c readOnlyConn) Read(b []byte) (int, error) { return c.in.Read(b) }

// Write implements io.Writer.
func (readOnlyConn) Write([]byte) (int, error) { return 0, io.ErrClosedPipe }

// replayConn is a connection that replays its first bytes.
type replayConn struct {
	net.Conn
	in io.Reader
}

// Read implements io.Reader.
func (c *replayConn) Read(b []byte) (int, error) { return c.in.Read(b) }

// NetConn returns the underlying connection.
func (c *replayConn) NetConn() net.Conn { return c.Conn }
