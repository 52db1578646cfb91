package traffic

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// GatewayListener is one listener of a gateway.
type GatewayListener struct {
	Addresses []string  // host:port
	Protocol  string    // "" if it depends on the filter chain
	SNIRoutes SNIRoutes // only for a mesh gateway
	chains    []*FilterChain
}

// FilterChain handles the connections to a listener that have certain server names (SNI).
type FilterChain struct {
	names []string // empty for the default chain
	TLS   *ServerTLS
	// At most one of these is set. With none, connections are closed.
	Hosts  *Hosts         // routes HTTP requests
	To     *Upstream      // receives TCP connections
	Linked *LinkedService // receives both, at a terminating gateway
	Export *Export        // receives cluster peers' requests, at a mesh gateway

	Policies *Policies // of the rules in Hosts; nil: they forward every request

	MaxRequestHeadersKB int // 0: the gateway's limit
}

// ServerTLS is a filter chain's downstream TLS settings. nil means plaintext.
type ServerTLS struct {
	Leaf     *wire.IssuedCert                        // the certificate; nil if it is in files
	File     string                                  // the files' base name
	Files    []*api.FileSystemCertificateConfigEntry // or their paths
	FromMesh bool                                    // clients must present a mesh certificate

	MinVersion, MaxVersion string // named as in config entries; "": any
	Ciphers                []string
	Protocols              []string // ALPN
}

// Match returns the filter chain for a server name, which is "" without SNI. It returns nil if none matches.
func (gl *GatewayListener) Match(name string) *FilterChain {
	var rest, best *FilterChain
	longest := 0
	name = strings.ToLower(name)
	for _, e := range gl.chains {
		if len(e.names) == 0 {
			rest = e
		}
		for _, n := range e.names {
			domain, wildcard := strings.CutPrefix(n, "*")
			switch {
			case n == name:
				return e
			case wildcard && len(domain) > longest && len(name) > len(domain) && strings.HasSuffix(name, domain):
				best, longest = e, len(domain)
			}
		}
	}
	return cmp.Or(best, rest)
}

// Secure reports whether some filter chains use TLS, and whether all do.
func (gl *GatewayListener) Secure() (some, all bool) {
	all = true
	for _, e := range gl.chains {
		some, all = some || e.TLS != nil, all && e.TLS != nil
	}
	return some, all
}

// addGatewayListeners adds the listeners of a gateway.
func (p *Plan) addGatewayListeners() {
	settings, err := proxy.GatewayOf(p.Service.Proxy.Config)
	p.problem("Proxy.Config", err)
	p.Forwarding, err = settings.Forwarding()
	p.problem("Proxy.Config", err)
	switch {
	case p.Service.Kind == wire.ServiceKindTerminatingGateway:
		p.addTerminating(settings)
	case p.Mesher != nil:
		p.addMeshGateway(settings)
	case p.Ingress != nil && p.Ingress.Entry != nil:
		p.addIngress(settings)
	case p.API != nil && p.API.Entry != nil:
		p.addAPI(settings)
	}
	if p.Enforced.Inbound.Connections != nil {
		for _, gl := range p.Listeners {
			gl.SNIRoutes, gl.chains = nil, []*FilterChain{{}}
		}
	}
}

func (p *Plan) problem(what string, err error) {
	if err != nil {
		p.Problems = append(p.Problems, fmt.Errorf("%s: %w", what, err))
	}
}

// addListener adds a listener on a port at all of the gateway's bind addresses.
func (p *Plan) addListener(settings proxy.Gateway, port int, protocol string, chains []*FilterChain) {
	gl := &GatewayListener{Protocol: protocol, chains: chains}
	for _, host := range p.BoundHosts(settings) {
		gl.Addresses = append(gl.Addresses, proxy.HostPort(host, port))
	}
	p.Listeners[strconv.Itoa(port)] = gl
}

// addIngress adds an ingress gateway's listeners. A service with its own certificate gets its own filter chain.
func (p *Plan) addIngress(settings proxy.Gateway) {
	for i := range p.Ingress.Entry.Listeners {
		l := &p.Ingress.Entry.Listeners[i]
		services := p.ServedAt(i)
		shared := &FilterChain{}
		tls := p.Ingress.TLSOf(l)
		if tls.SDS.CertResource != "" || tls.Enabled {
			shared.TLS = &ServerTLS{Leaf: p.Ingress.Leaf, MinVersion: tls.TLSMinVersion, MaxVersion: tls.TLSMaxVersion, Ciphers: tls.CipherSuites, Protocols: proxy.ALPN[l.Protocol]}
			if tls.SDS.CertResource != "" {
				shared.TLS.Leaf, shared.TLS.File = nil, tls.SDS.CertResource
			}
		}
		chains := []*FilterChain{shared}
		if !proxy.IsHTTP(l.Protocol) {
			if len(services) > 0 {
				shared.To = p.Upstreams[services[0].To.ID]
				p.addListener(settings, l.Port, "tcp", chains)
			}
			continue
		}
		services = slices.DeleteFunc(services, func(s proxy.Served) bool {
			own := p.Ingress.OwnCertificate(l, s.IngressService)
			if own != nil {
				chains = append(chains, &FilterChain{
					names: proxy.ServerNames(s.Hosts),
					TLS:   &ServerTLS{File: own.CertResource, MinVersion: tls.TLSMinVersion, MaxVersion: tls.TLSMaxVersion, Ciphers: tls.CipherSuites, Protocols: proxy.ALPN[l.Protocol]},
					Hosts: p.hosts(proxy.HostsOf(l.Port, []proxy.Served{s}), l.Protocol),
				})
			}
			return own != nil
		})
		shared.Hosts = p.hosts(proxy.HostsOf(l.Port, services), l.Protocol)
		p.addListener(settings, l.Port, l.Protocol, chains)
	}
}

// LinkedService is a service outside the mesh that a terminating gateway represents.
type LinkedService struct {
	In          *Inbound
	Protocol    string
	Target      *Target
	balancer    *api.LoadBalancer
	timeout     time.Duration
	rewriteHost bool // set Host to the instance's host name, if it has one
}

// ExternalOptions holds a gateway's settings for connections that do not use mesh TLS.
type ExternalOptions struct {
	Link      *wire.GatewayService // names the TLS files
	HTTP2     bool
	KeepAlive *proxy.Gateway // nil: the default
}

// Route returns the route to the service.
func (e *LinkedService) Route() Route {
	return Route{Balancer: e.balancer, Timeout: e.timeout, RewriteHost: e.rewriteHost}
}

// terminatingListenerName is the name of a terminating gateway's listener.
const terminatingListenerName = "exits"

// addTerminating adds a terminating gateway's listener, with a filter chain for each linked service, subset and destination address.
func (p *Plan) addTerminating(settings proxy.Gateway) {
	gl := &GatewayListener{chains: []*FilterChain{{}}} // accepts plaintext health checks
	for _, b := range p.Bindings(settings) {
		gl.Addresses = append(gl.Addresses, proxy.HostPort(b.Address, b.Port))
	}
	taken := proxy.TakenNames{}
	for _, in := range p.Inbound {
		if p.RefusesLinked(in) != nil {
			continue // the default chain closes its connections
		}
		service, err := proxy.SidecarOf(in.Behind.Settings.ProxyConfig)
		p.problem("the settings of "+in.Service, err)
		guard := newInbound(p.Snapshot, in)
		for _, e := range p.linkedServices(in, settings, service.Protocol) {
			if err := taken.Take(e.Target.SNI); err != nil {
				p.Problems = append(p.Problems, err)
				continue
			}
			e.In, e.Protocol = guard, service.Protocol
			gl.chains = append(gl.chains, &FilterChain{
				names: []string{identity.Fold(e.Target.SNI)}, TLS: &ServerTLS{Leaf: in.Leaf, FromMesh: true, Protocols: proxy.ALPN[service.Protocol]}, Linked: e,
				MaxRequestHeadersKB: service.MaxRequestHeadersKB,
			})
		}
	}
	p.Listeners[terminatingListenerName] = gl
}

// linkedServices returns one entry for a service and one for each subset or, if it is a destination, one for each address.
func (p *Plan) linkedServices(in *proxy.Inbound, settings proxy.Gateway, protocol string) (all []*LinkedService) {
	b, external := in.Behind, &ExternalOptions{Link: in.Behind.Link, HTTP2: proxy.UsesHTTP2(protocol)}
	if settings.KeepAlive {
		external.KeepAlive = &settings
	}
	add := func(sni string, pool *Pool, r *api.ServiceResolverConfigEntry) {
		e := &LinkedService{Target: &Target{Pool: pool, SNI: sni, ConnectTimeout: time.Duration(settings.ConnectTimeoutMs) * time.Millisecond, External: external, HTTP2: external.HTTP2}}
		if r != nil {
			e.balancer, e.timeout = resolverBalancer(r), r.RequestTimeout
			e.Target.ConnectTimeout = cmp.Or(r.ConnectTimeout, e.Target.ConnectTimeout)
		}
		e.rewriteHost = b.RewritesHost()
		e.Target.Key = fmt.Sprint(sni, e.Target.ConnectTimeout, *external.Link, protocol, settings)
		p.carryOver(e.Target)
		all = append(all, e)
	}
	if b.Link.ServiceKind == wire.GatewayServiceDestination {
		for _, address := range b.Settings.Destination.Addresses {
			at := p.known(proxy.HostPort(address, b.Settings.Destination.Port))
			add(p.DestinationSNI(address, in.Service), &Pool{all: []weighted{{Instance: at, weight: 1}}}, nil)
		}
		return all
	}
	for _, pool := range p.Pools(in.Service, &b.Backend) {
		add(pool.SNI, newPool(pool.Instances.Nodes, p.Datacenter, pool.OnlyPassing, proxy.PassiveHealthCheck{}, p.known), b.Resolver)
	}
	return all
}

// carryOver gives an external target the round-robin position and circuit breaker that it had in the previous plan.
func (p *Plan) carryOver(t *Target) {
	before := &Target{turn: newTurn()}
	if p.last != nil && p.last.external[t.SNI] != nil {
		before = p.last.external[t.SNI]
	}
	t.turn, t.Breaker = before.turn, newCircuitBreaker(proxy.Limits{}, "tcp", before.Breaker)
	p.external[t.SNI] = t
}
