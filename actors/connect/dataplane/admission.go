package dataplane

import (
	"net"
	"net/http"
	"net/url"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/connect/dataplane/traffic"
	"github.com/actor-consul/consul/messages/wire"
)

// admission tracks a mesh client's connection or request. If a new intention denies it, it is closed after the drain time.
// Every connection also has an admission for other configuration changes; see keepWhile.
type admission struct {
	guard         *guard
	close         func()
	drain         func()   // tells an HTTP client to reconnect, so that closing cuts off no request; may be nil
	id            *url.URL // nil unless it enforces intentions
	allowed       func(*activePlan) bool
	allowedAtOpen bool // whether it was allowed when it was opened

	// Protected by guard.mu.
	allowedNow bool        // whether the latest plan allows it
	closing    *time.Timer // nil unless a close is scheduled
}

// admit starts tracking a client's connection. service returns the applicable intentions, or nil; may is the check that the
// client must pass.
func (p *sidecar) admit(c net.Conn, id *url.URL, service func(*activePlan) *traffic.Inbound, may func(*traffic.Inbound, wire.IntentionSource) bool) *admission {
	a := &admission{guard: &p.guard, close: func() { c.Close() }, id: id, allowed: func(now *activePlan) bool {
		in := service(now)
		if in == nil {
			return false
		}
		caller, ok := in.Caller(id)
		return ok && may(in, caller)
	}}
	if accepted, ok := layer[*acceptedConn](c); ok {
		a.drain = accepted.drain
	}
	p.guard.mu.Lock()
	defer p.guard.mu.Unlock()
	a.allowedAtOpen = a.allowed(p.active.Load()) // under the lock, so that reauthorize cannot miss it
	a.allowedNow = a.allowedAtOpen
	p.guard.add(a)
	return a
}

// add requires g.mu.
func (g *guard) add(a *admission) {
	if g.admitted == nil {
		g.admitted = map[*admission]bool{}
	}
	g.admitted[a] = true
}

// requestAdmission returns the admission of a request that x.plan allows. It keeps a copy of the request as the intentions saw it,
// because forwarding changes the original. The JWTs are not verified again, so one that expires does not end a stream.
func (p *sidecar) requestAdmission(x *exchange, service func(*activePlan) *traffic.Inbound, claims traffic.JWTClaims) *admission {
	id, method, host, target, headers := x.from.id, x.r.Method, x.r.Host, *x.r.URL, x.r.Header.Clone()
	return &admission{guard: &p.guard, id: id, allowedNow: true, allowed: func(now *activePlan) bool {
		in, u := service(now), target
		if in == nil {
			return false
		}
		request := requestOf(&http.Request{Method: method, Host: host, URL: &u, Header: headers})
		sender, ok := in.Sender(id, request)
		return ok && in.MaySend(sender, request, claims)
	}}
}

// track starts tracking a request that has an admission. abort ends the request.
func (p *sidecar) track(x *exchange, abort func()) *admission {
	a := x.admission
	a.close = abort
	p.guard.mu.Lock()
	defer p.guard.mu.Unlock()
	p.guard.add(a)
	if now := p.active.Load(); now != x.plan { // reauthorize has missed it
		p.review(a, now)
	}
	return a
}

// release must be called when the connection or request has ended.
func (a *admission) release() {
	a.guard.mu.Lock()
	defer a.guard.mu.Unlock()
	delete(a.guard.admitted, a)
	a.cancelClose()
}

func (a *admission) cancelClose() {
	if a.closing != nil {
		a.closing.Stop()
		a.closing = nil
	}
}

// reauthorize reviews all connections and requests after a new plan has been published.
func (p *sidecar) reauthorize(now *activePlan) {
	p.guard.mu.Lock()
	defer p.guard.mu.Unlock()
	for a := range p.guard.admitted {
		p.review(a, now)
	}
}

// review schedules closing if a plan denies an admission, and cancels that if the plan allows it again. It requires guard.mu.
func (p *sidecar) review(a *admission, now *activePlan) {
	before := a.allowedNow
	switch a.allowedNow = a.allowed(now); {
	case a.allowedNow:
		a.cancelClose()
	case before:
		if a.drain != nil {
			a.drain()
		}
		a.closing = time.AfterFunc(p.cfg.Drain, func() {
			if a.id == nil {
				p.log.Info("closing a connection: its listener, protocol, destination or security settings have changed")
			} else {
				p.log.Info("closing a connection or request: intentions no longer allow it", zap.Stringer("source", a.id))
			}
			a.close()
		})
	}
}
