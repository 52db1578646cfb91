package dataplane

import (
	crand "crypto/rand"
	"math/rand/v2"
	"net"
	"net/http"
	"time"

	"github.com/actor-consul/consul/actors/connect/dataplane/tracing"
	"github.com/actor-consul/consul/actors/connect/dataplane/traffic"
	"github.com/actor-consul/consul/actors/lib/mesh/match"
)

// outboundHandler forwards the local service's requests to an upstream.
func (p *sidecar) outboundHandler(upstream string) func(*exchange) {
	return func(x *exchange) { p.forwardFromService(x, x.plan.Upstreams[upstream]) }
}

// forwardFromService applies the outbound checks and the upstream's metrics, and then calls forwardToUpstream.
func (p *sidecar) forwardFromService(x *exchange, u *traffic.Upstream) {
	x.span = p.tracer.Start(x.r, tracing.Client)
	if u != nil {
		x.pair = x.plan.outboundPair(u.Callee)
		x.count(p.stats.by(p.stats.http, u, x.plan.Datacenter))
		if why := x.plan.Enforced.Upstreams[u.ID]; why != nil {
			x.fail(unenforceable(why))
			return
		}
		if delete(x.r.Header, traffic.CertHeader); !p.authorize(x, &x.plan.Enforced.Outbound) {
			return
		}
	}
	p.forwardToUpstream(x, u)
}

// forwardToUpstream forwards a request that is entering the mesh. u is nil if no upstream matches it.
func (p *sidecar) forwardToUpstream(x *exchange, u *traffic.Upstream) {
	if u == nil {
		x.fail(errNoRoute)
		return
	}
	delete(x.r.Header, traffic.CertHeader) // only proxies may set it
	p.route(x, u)
}

// route forwards a request according to the upstream's discovery chain.
func (p *sidecar) route(x *exchange, u *traffic.Upstream) {
	request := requestOf(x.r)
	if route, ok := u.Route(request, rand.IntN); ok {
		target := u.Target(route, time.Now())
		if target != nil {
			x.pair = x.plan.outboundPair(target.Callee)
		}
		p.forward(x, request, route, target)
	} else if route.Denied {
		x.fail(errDenied)
	} else if route.Unserved {
		x.fail(errUnhealthy) // as in Envoy
	} else {
		x.fail(errNoRoute)
	}
}

// forward sends a request to a route's target.
func (p *sidecar) forward(x *exchange, request *traffic.Request, route traffic.Route, target *traffic.Target) {
	if target == nil {
		x.fail(errNoRoute)
		return
	}
	source, _, _ := net.SplitHostPort(x.r.RemoteAddr)
	hash, missing := traffic.Hash(route.Balancer, request, source, crand.Text)
	for _, c := range missing {
		http.SetCookie(x.w, &http.Cookie{Name: c.Name, Value: c.Value, Path: c.Path, MaxAge: int(c.Age.Seconds()), HttpOnly: true})
	}
	x.rewrite(&route)
	x.cluster, x.responseChanges = target.SNI, route.ResponseHeaders
	p.relay(x, timeouts{route.ResponseTimeout(), route.IdleTimeout}, target.Breaker, p.stats.to(target), func(r *http.Request) (*reply, error) {
		resp, err := p.send(x, r, &route, target, hash)
		if err == nil {
			x.changeResponse(resp.Response)
		}
		return resp, err
	})
}

// rewrite applies a route's header and path changes to the request.
func (x *exchange) rewrite(route *traffic.Route) {
	for _, by := range route.RequestHeaders {
		x.changeHeaders(nil, by)
	}
	r, raw := x.r, match.RawPath(x.r.URL)
	if path := route.Path(raw); path != raw || route.Definition != nil && route.Definition.Destination.PrefixRewrite != "" {
		r.Header["X-Envoy-Original-Path"] = []string{match.RawTarget(r.URL)}
		setRawPath(r.URL, path)
	}
	if host := r.Header["Host"]; host != nil {
		r.Host = host[0]
		delete(r.Header, "Host")
	}
}
