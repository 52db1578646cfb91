package dataplane

import (
	"net"
	"net/netip"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/connect/dataplane/meter"
	"github.com/actor-consul/consul/actors/connect/dataplane/traffic"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
)

// The rules from `consul connect redirect-traffic` send all of the service's outbound connections to one listener, which routes
// them by their original destination. The proxy inspects the SNI or Host header only for destinations outside the mesh.

// originalDstCluster is the name for destinations outside the mesh in logs, as in Envoy.
const originalDstCluster = "original-destination"

// redirected proxies a redirected outbound connection.
func (p *sidecar) redirected(c net.Conn, web *httpServer) {
	redirects, from := p.active.Load().Redirects, &downstream{original: originalDestination(c)}
	if redirects == nil || !from.original.IsValid() || from.original.String() == c.LocalAddr().String() {
		p.log.Info("rejected a connection that was not redirected: `consul connect redirect-traffic` sets that up, on Linux")
		return
	}
	dialed := dialedAddress{address: from.original}
	if to := redirects.Find(from.original); to.Names != nil || to.Hosts != nil {
		opened := peek(c)
		if c = opened; speaksTLS(opened, p.cfg.headerTimeout()) {
			c, dialed.server, _ = peekHello(opened)
			dialed.tls = true
		}
	}
	to := dialed.redirect(p.active.Load())
	p.keepWhile(c, dialed.servedAs(to))
	switch address := from.original.String(); {
	case to.To != nil && proxy.IsHTTP(to.To.Protocol):
		p.outboundOrRequests(dialed.upstream, c, web, from)
	case to.To != nil:
		p.outbound(dialed.upstream, c)
	case to.Hosts != nil:
		web.serve(c, from)
	case to.Direct != nil:
		now := p.active.Load()
		metrics := p.stats.upstream(p.stats.tcp, to.Direct.Service, now.Datacenter)
		p.proxyTCP(c, metrics, now.outboundPair(to.Direct.Callee), to.Direct.SNI, p.checked(c, outboundChecks, func() (net.Conn, func(), error) {
			conn, err := p.dial(p.ctx, to.Direct, address)
			return conn, func() {}, err
		}))
	case to.Passthrough:
		p.proxyTCP(c, p.stats.passthrough(), meter.Key{}, originalDstCluster, p.checked(c, outboundChecks, func() (net.Conn, func(), error) {
			conn, err := (&net.Dialer{Timeout: traffic.DefaultConnectTimeout}).DialContext(p.ctx, "tcp", address)
			return conn, func() {}, err
		}))
	case to.Pending:
		p.log.Info("rejected a connection: its destination's discovery chain is invalid or not yet known; check that service's config entries", zap.String("to", address))
		p.active.Load().logAccess(&accessEntry{begun: time.Now(), conn: c, err: errNoRoute})
	default:
		p.log.Info("rejected a connection: its destination is outside the mesh, and MeshDestinationsOnly is set", zap.String("to", address))
		p.active.Load().logAccess(&accessEntry{begun: time.Now(), conn: c, err: errNoRoute})
	}
}

// dialedAddress holds the properties of a redirected connection that select its destination.
type dialedAddress struct {
	address netip.AddrPort
	tls     bool   // it was inspected, and begins with a TLS handshake
	server  string // its SNI
}

func (d dialedAddress) redirect(a *activePlan) (to traffic.Redirect) {
	if a.Redirects != nil {
		to = a.Redirects.Find(d.address)
	}
	if d.tls && to.To == nil {
		to.To, to.Hosts = to.Names[strings.ToLower(d.server)], nil
	}
	return to
}

func (d dialedAddress) upstream(a *activePlan) *traffic.Upstream { return d.redirect(a).To }

// servedAs returns the condition for keeping a connection that was sent to a destination.
func (d dialedAddress) servedAs(to traffic.Redirect) planCondition {
	upstream, hosts, direct := to.To != nil, to.Hosts != nil, to.Direct != nil
	requests := upstream && proxy.IsHTTP(to.To.Protocol)
	return func(now *activePlan) bool {
		switch next := d.redirect(now); {
		case next.To != nil:
			return upstream && proxy.IsHTTP(next.To.Protocol) == requests
		case hosts:
			return next.Hosts != nil
		default: // like any TCP connection, a direct one outlives its instance's registration
			return direct || !upstream && next.Passthrough
		}
	}
}

// redirectedHandler forwards the HTTP requests on redirected connections.
func (p *sidecar) redirectedHandler() func(*exchange) {
	return func(x *exchange) {
		to := dialedAddress{address: x.from.original}.redirect(x.plan)
		if to.Hosts != nil {
			to.To = to.Hosts.Find(x.r.Host)
		}
		p.forwardFromService(x, to.To)
	}
}

// originalDestination returns a connection's destination before iptables redirected it. The result is invalid if the kernel has none.
func originalDestination(c net.Conn) netip.AddrPort {
	socket, ok := layer[*net.TCPConn](c)
	if !ok {
		return netip.AddrPort{}
	}
	return getOriginalDst(socket)
}
