package dataplane

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"math/rand/v2"
	"net"
	"net/http"
	"net/url"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/connect/dataplane/meter"
	"github.com/actor-consul/consul/actors/connect/dataplane/traffic"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/portclaim"
	"github.com/actor-consul/consul/messages/telemetry"
)

const (
	// handshakeTimeout limits the TLS handshake with a client.
	handshakeTimeout = 10 * time.Second
	// maxTries is how many instances are tried for one connection.
	maxTries = 3
)

// inbound serves a connection to the public listener. web is nil unless the service's protocol is HTTP-based. A client that does
// not speak HTTP is authorized and proxied at L4.
func (p *sidecar) inbound(c net.Conn, web *httpServer) {
	now := p.active.Load()
	if port := now.Permissive(); port != 0 && int(originalDestination(c).Port()) == port {
		p.keepWhile(c, func(now *activePlan) bool { return now.Permissive() == port })
		p.proxyTCP(c, p.stats.permitted(), meter.Key{Side: telemetry.Inbound}, localCluster, p.checked(c, inboundChecks, p.toLocal("")))
		return
	}
	secure, id, port := p.handshake(c)
	if secure == nil {
		return
	}
	defer secure.Close()
	p.keepWhileInbound(secure, port)
	if c = secure; web != nil {
		opened := peek(secure)
		if !opened.awaitUse(p.cfg.headerTimeout()) {
			return
		}
		if c = opened; speaksHTTP(opened) {
			defer p.admit(c, id, ownService, (*traffic.Inbound).MaySendSome).release()
			web.serve(c, &downstream{client: clientOf(c, now.id), port: port})
			return
		}
		p.keepWhile(c, func(now *activePlan) bool { return !now.Enforced.Inbound.InspectsRequests() })
	}
	connect := p.checked(c, inboundChecks, p.toLocal(port))
	if web != nil && p.active.Load().Enforced.Inbound.InspectsRequests() {
		connect = rejecting(errNotHTTP)
	}
	p.proxyTCPFrom(c, id, ownService, p.stats.accepted(), localCluster, connect)
}

// handshake returns the mTLS connection, the client's SPIFFE ID and the named port that it requested, or nil if the handshake fails.
func (p *sidecar) handshake(c net.Conn) (secure *tls.Conn, id *url.URL, port string) {
	secure = p.secure(c, &tls.Config{MinVersion: tls.VersionTLS12, GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		port = proxy.RequestedPort(hello.SupportedProtos)
		return p.active.Load().portTLS(port)
	}})
	if secure == nil {
		return nil, nil, ""
	}
	return secure, certsOf(secure)[0].URIs[0], port // VerifyConnection has checked that it exists
}

// secure performs the TLS handshake with a client. It returns nil on failure.
func (p *sidecar) secure(c net.Conn, config *tls.Config) *tls.Conn {
	done, ok := p.beginHandshake(c)
	if !ok {
		return nil
	}
	defer done()
	secure := tls.Server(&coalescingConn{Conn: c}, config)
	ctx, cancel := context.WithTimeout(p.ctx, handshakeTimeout)
	defer cancel()
	if err := secure.HandshakeContext(ctx); err != nil {
		p.log.Debug("TLS handshake with a client failed", zap.Stringer("from", c.RemoteAddr()), zap.Error(err))
		return nil
	}
	return secure
}

// connector opens the upstream side of a proxied connection. end must be called when that has closed.
type connector func() (conn net.Conn, end func(), err error)

// proxyTCP proxies a connection at L4. cluster names the destination in logs.
func (p *sidecar) proxyTCP(c net.Conn, metrics *statSet, pair meter.Key, cluster string, connect connector) {
	client, line := metrics.measure(c), &accessEntry{begun: time.Now(), conn: c, cluster: cluster}
	defer client.Close()
	defer func() { p.active.Load().logAccess(line) }()
	remote, end, err := connect()
	p.meter.Connection(pair, connectionOutcome(err))
	if line.err = err; err != nil {
		if !errors.Is(err, errDenied) {
			metrics.noRoute.Inc()
			p.log.Info("cannot forward a connection", zap.String("to", cluster), zap.Error(err))
		}
		return
	}
	client.pair = p.meter.Open(pair)
	defer client.pair.Close()
	defer end()
	defer remote.Close()
	defer context.AfterFunc(p.ctx, func() { remote.Close() })()
	line.upstream = remote.RemoteAddr().String()
	received, sent := join(client, remote)
	line.received.Store(received)
	line.sent = sent
}

// proxyTCPFrom is proxyTCP for a mesh client, for as long as the service's intentions allow it.
func (p *sidecar) proxyTCPFrom(c net.Conn, id *url.URL, service func(*activePlan) *traffic.Inbound, metrics *statSet, cluster string, connect connector) {
	admitted := p.admit(c, id, service, (*traffic.Inbound).MayConnect)
	defer admitted.release()
	if !admitted.allowedAtOpen {
		p.log.Info("rejected a connection: no intention allows it", zap.Stringer("source", id), zap.String("to", cluster))
		p.stats.deniedConnections.Inc()
		connect = rejecting(errDenied)
	}
	now := p.active.Load()
	p.proxyTCP(c, metrics, now.connectionPair(service(now), id), cluster, connect)
}

func rejecting(err error) connector {
	return func() (net.Conn, func(), error) { return nil, nil, err }
}

// localCluster is the local service's name in logs and metrics, as in Envoy.
const localCluster = "local_app"

// toLocal returns the connector for one of the local service's named ports, or for its default port.
func (p *sidecar) toLocal(port string) connector {
	return func() (net.Conn, func(), error) { return p.connectLocal(port) }
}

// connectLocal connects to the local service, subject to local_limits.
func (p *sidecar) connectLocal(port string) (net.Conn, func(), error) {
	now := p.active.Load()
	address, err := now.localAddress(port)
	if err != nil {
		return nil, nil, err
	}
	leave, ok := now.Breaker.Acquire(p.ctx.Done())
	if !ok {
		return nil, nil, errOverloaded
	}
	conn, err := p.dialLocal(p.ctx, address)
	if err != nil {
		leave()
		return nil, nil, err
	}
	return conn, leave, nil
}

// dialLocal connects to the local service's port or Unix socket.
func (p *sidecar) dialLocal(ctx context.Context, address string) (net.Conn, error) {
	now, network := p.active.Load(), "tcp"
	if address == localSocket {
		network, address = "unix", now.Service.Proxy.LocalServiceSocketPath
	}
	d := net.Dialer{Timeout: time.Duration(now.Own.LocalConnectTimeoutMs) * time.Millisecond, Control: p.dialControl(portclaim.Forwards, address)}
	conn, err := d.DialContext(ctx, network, address)
	if err != nil {
		p.stats.local.failed.Inc()
		return nil, notConnected{err}
	}
	return p.stats.local.measure(conn), nil
}

// localSocket is the placeholder address of a service that listens on a Unix socket.
const localSocket = "socket:0"

// local returns the local service's address.
func (a *activePlan) local() string {
	config := &a.Service.Proxy
	if config.LocalServiceSocketPath != "" {
		return localSocket
	}
	return hostPort(cmp.Or(config.LocalServiceAddress, "127.0.0.1"), config.LocalServicePort)
}

// upstreamFinder returns the upstream that a plan has for a connection, or nil.
type upstreamFinder func(*activePlan) *traffic.Upstream

// outboundOrRequests serves a connection to an HTTP upstream. It falls back to L4 if the client does not speak HTTP.
func (p *sidecar) outboundOrRequests(find upstreamFinder, c net.Conn, web *httpServer, from *downstream) {
	opened := peek(c)
	if !opened.awaitUse(p.cfg.headerTimeout()) {
		return
	}
	if u := find(p.active.Load()); u != nil {
		from.pair = p.active.Load().outboundPair(u.Callee)
	}
	if speaksHTTP(opened) {
		web.serve(opened, from)
	} else if p.active.Load().Enforced.Outbound.InspectsRequests() {
		p.log.Info("rejected a connection", zap.Error(errNotHTTP))
	} else {
		p.keepWhile(c, func(now *activePlan) bool { return !now.Enforced.Outbound.InspectsRequests() })
		p.outbound(find, opened)
	}
}

// outbound proxies a connection to an instance of an upstream, for as long as the upstream has the same primary target.
func (p *sidecar) outbound(find upstreamFinder, c net.Conn) {
	now := p.active.Load()
	u := find(now)
	if u == nil { // it has just been removed
		return
	}
	metrics := p.stats.by(p.stats.tcp, u, now.Datacenter)
	route, ok := u.Route(&traffic.Request{Header: http.Header{}}, rand.IntN)
	target := u.Target(route, time.Now())
	if !ok || target == nil {
		p.proxyTCP(c, metrics, now.outboundPair(u.Callee), u.ID, rejecting(errNoRoute))
		return
	}
	id, primary := u.ID, u.NameOf(route.Target)
	p.keepWhile(c, func(now *activePlan) bool {
		next := find(now)
		return next != nil && next.ID == id && next.LeadsTo(primary) && now.Enforced.Upstreams[id] == nil
	})
	connect := p.checked(c, outboundChecks, func() (net.Conn, func(), error) { return p.connectTo(c, route, target) })
	if why := now.Enforced.Upstreams[u.ID]; why != nil {
		connect = rejecting(why)
	}
	p.proxyTCP(c, metrics, now.outboundPair(target.Callee), target.SNI, connect)
}

var (
	errDenied     = errors.New("no intention allows it")
	errNoRoute    = errors.New("no route matches")
	errUnhealthy  = errors.New("no instance is healthy")
	errOverloaded = errors.New("the connection or request limit has been reached")
)

// notConnected is a connect error, which means that the instance received nothing.
type notConnected struct{ error }

// Unwrap returns the cause.
func (e notConnected) Unwrap() error { return e.error }

// connectTo connects a client to one of a target's instances, trying others on failure. end must be called when the connection has closed.
func (p *sidecar) connectTo(client net.Conn, route traffic.Route, target *traffic.Target) (conn net.Conn, end func(), err error) {
	source, _, _ := net.SplitHostPort(client.RemoteAddr().String())
	return p.connectByHash(route, target, traffic.ConnectionHash(route.Balancer, source))
}

// connectByHash is connectTo with a given hash.
func (p *sidecar) connectByHash(route traffic.Route, target *traffic.Target, hash uint64) (conn net.Conn, end func(), err error) {
	if target == nil {
		return nil, nil, errNoRoute
	}
	leave, ok := target.Breaker.Acquire(p.ctx.Done())
	if !ok {
		return nil, nil, errOverloaded
	}
	defer func() {
		if err != nil {
			leave()
		}
	}()
	err = errUnhealthy
	for choice := choiceOf(route, target, hash); len(choice.Exclude) < maxTries; {
		instance := target.Pool.Pick(choice)
		if instance == nil {
			return nil, nil, err
		}
		begun := time.Now()
		conn, err = p.dial(p.ctx, target, instance.Address)
		now := time.Now()
		if target.Pool.Report(instance, err != nil, now); route.MeasuresLatency() {
			instance.Observe(now.Sub(begun), traffic.Outcome{NotSent: err != nil}, now)
		}
		if err == nil {
			gone := instance.Begin()
			return conn, func() { gone(); leave() }, nil
		}
		choice.Exclude = append(choice.Exclude, instance)
	}
	return nil, nil, err
}

// choiceOf returns the load balancing inputs for a target.
func choiceOf(route traffic.Route, target *traffic.Target, hash uint64) traffic.Choice {
	return traffic.Choice{Balancer: route.Balancer, Hash: hash, Random: rand.IntN, Now: time.Now(), Turn: target.Turn()}
}

// dial connects to an instance and verifies its identity, offering protocols through ALPN.
func (p *sidecar) dial(ctx context.Context, target *traffic.Target, address string, protocols ...string) (net.Conn, error) {
	defer p.bursts.dialing.Add(-1)
	if p.bursts.dialing.Add(1) > minBurst {
		p.bursts.yield()
	}
	conn, err := p.dialTarget(ctx, target, address, protocols)
	if err != nil {
		p.stats.to(target).failed.Inc()
		return nil, notConnected{err}
	}
	return conn, nil
}

func (p *sidecar) dialTarget(ctx context.Context, target *traffic.Target, address string, protocols []string) (net.Conn, error) {
	if target.External != nil {
		return p.dialExternal(ctx, target, address)
	}
	d, begun := net.Dialer{Timeout: target.ConnectTimeout}, time.Now()
	plain, err := d.DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	conn, config := p.stats.to(target).measure(plain), p.active.Load().clientTLS(target)
	config.NextProtos = slices.Concat(target.PortALPN, protocols)
	secure := tls.Client(&coalescingConn{Conn: conn}, config)
	if err := p.bursts.handshake(ctx, address, begun, target.ConnectTimeout, secure.HandshakeContext); err != nil {
		conn.Close()
		return nil, err
	}
	return secure, nil
}
