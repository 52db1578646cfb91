package dataplane

import (
	"cmp"
	"net"
	"net/http"

	"github.com/actor-consul/consul/actors/connect/dataplane/tracing"
	"github.com/actor-consul/consul/actors/connect/dataplane/traffic"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

// A gateway serves each listener in its plan like this:
//
//	accept ──▶ serveGateway: TLS, with SNI selecting the filter chain ──▶ TCP: to an upstream or a linked service
//	                                                                   └─▶ HTTP: gatewayHandler, for each request

// readyProtocol marks the listener that an ingress gateway's health check connects to.
const readyProtocol = "ready"

// gatewayListenerSpecs returns the listeners that a gateway needs.
func gatewayListenerSpecs(a *activePlan) (all []listenerSpec) {
	taken := map[string]bool{}
	for name, f := range a.Listeners {
		for _, address := range f.Addresses {
			taken[address] = true
			all = append(all, listenerSpec{network: "tcp", address: address, protocol: cmp.Or(f.Protocol, "tls"), gateway: name})
		}
	}
	if at := hostPort(cmp.Or(a.Service.Address, "127.0.0.1"), a.Service.Port); a.Service.Kind == wire.ServiceKindIngressGateway && a.Service.Port != 0 && !taken[at] {
		all = append(all, listenerSpec{network: "tcp", address: at, protocol: readyProtocol})
	}
	if at := a.Own.PrometheusBindAddr; at != "" {
		all = append(all, listenerSpec{network: "tcp", address: at, protocol: metricsProtocol})
	}
	return all
}

// readyHandler serves the gateway's readiness endpoint.
func readyHandler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /ready", func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte("LIVE\n")) })
	return mux
}

// serveGateway selects the filter chain for a client, and forwards its connection or its requests.
func (p *sidecar) serveGateway(name string, c net.Conn, web *httpServer) {
	now := p.active.Load()
	gateway := now.Listeners[name]
	if gateway == nil {
		return
	}
	if gateway.SNIRoutes != nil {
		if c = p.routeBySNI(name, gateway, c); c == nil {
			return
		}
	}
	some, all := gateway.Secure()
	if some && !all {
		opened := peek(c)
		some = speaksTLS(opened, p.cfg.headerTimeout())
		c = opened
	}
	from := &downstream{}
	if some {
		secure := p.secure(c, now.listenerTLS(gateway))
		if secure == nil {
			return
		}
		defer secure.Close()
		c, from.server, from.secure = secure, secure.ConnectionState().ServerName, true
	}
	at := gateway.Match(from.server)
	if at == nil || (at.TLS == nil) == some {
		return
	}
	p.keepWhileChain(c, name, from.server, at)
	switch from.headersKB = at.MaxRequestHeadersKB; {
	case at.Hosts != nil:
		web.serve(c, from)
	case at.Export != nil:
		from.client = clientOf(c, at.TLS.Leaf.ServiceURI)
		web.serve(c, from)
	case at.To != nil:
		p.outbound(func(now *activePlan) *traffic.Upstream { return now.filterChain(name, from.server).To }, c)
	case at.Linked != nil:
		from.client = clientOf(c, at.TLS.Leaf.ServiceURI)
		p.serveLinkedService(name, at.Linked, c, web, from)
	}
}

// filterChain returns a listener's filter chain for a server name, or an empty one if none matches.
func (a *activePlan) filterChain(gateway, server string) *traffic.FilterChain {
	if f := a.Listeners[gateway]; f != nil {
		return cmp.Or(f.Match(server), &traffic.FilterChain{})
	}
	return &traffic.FilterChain{}
}

// gatewayHandler forwards the HTTP requests that a gateway receives.
func (p *sidecar) gatewayHandler(name string) func(*exchange) {
	return func(x *exchange) {
		x.span = p.tracer.Start(x.r, tracing.Server)
		switch at := x.plan.filterChain(name, x.from.server); {
		case at.Linked != nil:
			x.count(p.stats.through(p.stats.http, at.Linked, x.plan.Datacenter))
			if request, ok := p.admitRequest(x, linkedService(name, x.from.server), at.Linked.Protocol); ok {
				p.forward(x, request, at.Linked.Route(), at.Linked.Target)
			}
		case at.Export != nil:
			p.forwardExported(x, at.Export)
		case at.Hosts != nil:
			x.count(p.stats.ingress(name))
			p.forwardToHost(x, at)
		default:
			x.fail(errNoRoute)
		}
	}
}

// linkedService returns a function that finds the intentions of a service behind a terminating gateway, or nil.
func linkedService(gateway, server string) func(*activePlan) *traffic.Inbound {
	return func(a *activePlan) *traffic.Inbound {
		return cmp.Or(a.filterChain(gateway, server).Linked, &traffic.LinkedService{}).In
	}
}

// serveLinkedService forwards a client's traffic to a service behind a terminating gateway, if that service's intentions allow it.
func (p *sidecar) serveLinkedService(gateway string, e *traffic.LinkedService, c net.Conn, web *httpServer, from *downstream) {
	service := linkedService(gateway, from.server)
	if proxy.IsHTTP(e.Protocol) {
		defer p.admit(c, from.id, service, (*traffic.Inbound).MaySendSome).release()
		web.serve(c, from)
		return
	}
	metrics := p.stats.through(p.stats.tcp, e, p.active.Load().Datacenter)
	p.proxyTCPFrom(c, from.id, service, metrics, e.Target.SNI, func() (net.Conn, func(), error) { return p.connectTo(c, e.Route(), e.Target) })
}
