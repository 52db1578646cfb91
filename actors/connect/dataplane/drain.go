package dataplane

import (
	"crypto/tls"
	"net"
	"reflect"
	"slices"

	"github.com/actor-consul/consul/actors/connect/dataplane/traffic"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages"
)

// Each request reads the latest plan, but some decisions are made once for a connection: its protocol, its TLS settings and, at L4,
// its destination and authorization. The code that makes such a decision registers a condition with keepWhile. If a plan violates
// it, an HTTP client is told to reconnect, and the connection is closed after the drain time.

// planCondition reports whether a decision is still valid under a plan. It runs under guard.mu.
type planCondition func(*activePlan) bool

// newAdmission returns the admission that enforces a connection's conditions.
func (c *acceptedConn) newAdmission(g *guard) *admission {
	return &admission{guard: g, close: func() { c.Close() }, drain: c.drain, allowedNow: true, allowed: func(now *activePlan) bool {
		for _, holds := range c.conditions {
			if !holds(now) {
				return false
			}
		}
		return true
	}}
}

// keepWhile drains a client's connection when a condition no longer holds.
func (p *sidecar) keepWhile(c net.Conn, holds planCondition) {
	accepted, ok := layer[*acceptedConn](c)
	if !ok {
		return
	}
	p.guard.mu.Lock()
	defer p.guard.mu.Unlock()
	accepted.conditions = append(accepted.conditions, holds)
	p.guard.add(accepted.admission)
	if now := p.active.Load(); !holds(now) { // the plan has changed since the decision
		p.review(accepted.admission, now)
	}
}

// reuseWhile tells an HTTP client to reconnect when a condition no longer holds. Requests in progress may take any time.
func (p *sidecar) reuseWhile(c net.Conn, holds planCondition) {
	accepted, _ := layer[*acceptedConn](c)
	p.keepWhile(c, func(now *activePlan) bool {
		if !holds(now) {
			accepted.drain()
		}
		return true
	})
}

// role returns the parts of a spec that decide how connections are served. Every HTTP listener accepts all HTTP protocols.
func (o listenerSpec) role() listenerSpec {
	if o.mode = ""; proxy.IsHTTP(o.protocol) {
		o.protocol = "http"
	}
	return o
}

// listenerRoles returns the roles of the listeners that a plan needs.
func listenerRoles(a *activePlan) map[listenerSpec]bool {
	roles := map[listenerSpec]bool{}
	for _, o := range listenerSpecs(a) {
		roles[o.role()] = true
	}
	return roles
}

func inboundChecks(a *activePlan) *proxy.Checks  { return &a.Enforced.Inbound }
func outboundChecks(a *activePlan) *proxy.Checks { return &a.Enforced.Outbound }

// addsChecks reports whether a TCP connection that has passed one set of checks could fail the next.
func addsChecks(passed, next *proxy.Checks) bool {
	return next.Connections != nil || slices.ContainsFunc(next.Authz, func(a *proxy.Authz) bool {
		return a.GrpcService != nil && !slices.ContainsFunc(passed.Authz, func(b *proxy.Authz) bool {
			return (a.FailOpen || !b.FailOpen) && reflect.DeepEqual(a.AuthzConfig, b.AuthzConfig)
		})
	})
}

// keepWhileInbound ties a mesh client's connection to its named port and TLS version.
func (p *sidecar) keepWhileInbound(c *tls.Conn, port string) {
	version := c.ConnectionState().Version
	p.keepWhile(c, func(now *activePlan) bool {
		_, exists := now.Service.Proxy.LocalServicePorts.Named(port)
		return (port == "" || exists) && version >= now.inboundTLS.MinVersion
	})
}

// keepWhileChain ties a gateway's connection to the kind and the TLS settings of its filter chain.
func (p *sidecar) keepWhileChain(c net.Conn, gateway, server string, at *traffic.FilterChain) {
	kind, headersKB := kindOf(at), at.MaxRequestHeadersKB
	var version uint16
	if secure, ok := c.(*tls.Conn); ok {
		version = secure.ConnectionState().Version
	}
	p.keepWhile(c, func(now *activePlan) bool {
		next := now.filterChain(gateway, server)
		return kindOf(next) == kind && version >= now.minTLSVersion(next.TLS)
	})
	p.reuseWhile(c, func(now *activePlan) bool { return now.filterChain(gateway, server).MaxRequestHeadersKB == headersKB })
}

// chainKind describes how a filter chain serves connections. One that closes them has neither tcp nor http.
type chainKind struct{ tls, tcp, http bool }

func kindOf(at *traffic.FilterChain) chainKind {
	requests := at.Hosts != nil || at.Export != nil || at.Linked != nil && proxy.IsHTTP(at.Linked.Protocol)
	return chainKind{tls: at.TLS != nil, tcp: !requests && (at.To != nil || at.Linked != nil), http: requests}
}

// minTLSVersion returns the lowest version that a filter chain is configured to accept, or 0.
func (a *activePlan) minTLSVersion(t *traffic.ServerTLS) uint16 {
	switch {
	case t == nil:
		return 0
	case t.FromMesh:
		return a.inboundTLS.MinVersion
	}
	version, _ := messages.TLSVersion(t.MinVersion)
	return version
}
