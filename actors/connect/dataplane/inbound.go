package dataplane

import (
	"net/http"
	"strings"
	"time"

	"github.com/actor-consul/consul/actors/connect/dataplane/tracing"
	"github.com/actor-consul/consul/actors/connect/dataplane/traffic"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
)

// localTimeout is how long the local service may take to respond. It is Envoy's default.
const localTimeout = 15 * time.Second

// inboundHandler forwards authorized requests to the local service.
func (p *sidecar) inboundHandler() func(*exchange) {
	return func(x *exchange) {
		x.span = p.tracer.Start(x.r, tracing.Server)
		x.count(p.stats.inbound)
		x.count(p.stats.inList)
		own := &x.plan.Own
		if request, ok := p.admitRequest(x, ownService, own.Protocol); ok && p.authorize(x, &x.plan.Enforced.Inbound) && p.withinRateLimit(x, request) {
			address, err := x.plan.localAddress(x.from.port)
			if err != nil { // the port was removed after the handshake
				x.fail(err)
				return
			}
			limits := timeouts{millisecondsOr(own.LocalRequestTimeoutMs, localTimeout), millisecondsOr(own.LocalIdleTimeoutMs, 0)}
			p.forwardToService(x, limits, x.plan.Breaker, address, own.Protocol)
		}
	}
}

func ownService(a *activePlan) *traffic.Inbound { return a.In }

func millisecondsOr(ms *int, otherwise time.Duration) time.Duration {
	if ms == nil {
		return otherwise
	}
	return time.Duration(*ms) * time.Millisecond
}

// forwardToService forwards a request to an address of the local service.
func (p *sidecar) forwardToService(x *exchange, limits timeouts, breaker *traffic.CircuitBreaker, address, protocol string) {
	x.upstream, x.cluster = address, localCluster
	p.relay(x, limits, breaker, p.stats.local, func(r *http.Request) (*reply, error) {
		body, _ := newReplayBody(r, false).next()
		return p.targets.local(p).send(addressed(r, address, body), proxy.UsesHTTP2(protocol), p.stats.local)
	})
}

// admitRequest normalizes a request, checks the service's intentions, and sets the header that identifies the caller. If ok is
// false, it has responded.
func (p *sidecar) admitRequest(x *exchange, service func(*activePlan) *traffic.Inbound, protocol string) (request *traffic.Request, ok bool) {
	in := service(x.plan)
	if !x.normalize(in.Normalization) {
		return nil, false
	}
	request = requestOf(x.r)
	var claims traffic.JWTClaims
	sender, ok := in.Sender(x.from.id, request)
	x.pair = x.plan.inboundPair(in, sender, ok, x.from.datacenter)
	if ok {
		claims = p.verifiedJWTs(in.Providers, x.r, request, func(c traffic.JWTClaims) bool { return in.MaySend(sender, request, c) })
	}
	if !ok || !in.MaySend(sender, request, claims) {
		p.stats.deniedRequests.Inc()
		x.fail(errDenied)
		return nil, false
	}
	x.admission = p.requestAdmission(x, service, claims)
	h := x.r.Header
	if mesh := x.plan.Mesh; protocol == "grpc" || mesh != nil && mesh.HTTP != nil && mesh.HTTP.SanitizeXForwardedClientCert {
		delete(h, traffic.CertHeader)
	} else { // a single header line, because many services read only the first
		h[traffic.CertHeader] = []string{strings.Join(append(h[traffic.CertHeader], x.from.header), ",")}
	}
	return request, true
}
