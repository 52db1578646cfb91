package envoy

import (
	"cmp"
	"strconv"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	httpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	tlsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"
	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/envoyversion"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

// api builds the configuration of an API gateway. A listener without a route is omitted.
func (g *gateway) api() {
	if g.API.Entry == nil {
		return
	}
	g.secrets(map[string]*wire.IssuedCert{leafSecret: g.API.Leaf})
	g.protected = g.ProtectedServices()
	for _, u := range g.Upstreams {
		g.chainClusters(u, g.settingsOf(u))
	}
	ports, problems := g.APIPorts()
	g.problems = append(g.problems, problems...)
	for _, p := range ports {
		id, refused := p.Protocol, p.Refused
		if p.To != nil {
			id = p.To.ID
		}
		if refused == nil && p.To != nil {
			g.apiConnections(p)
		} else if refused == nil {
			if err := g.apiRequests(p); err != nil {
				refused = proxy.Refusal("port "+strconv.Itoa(p.Port), err)
				g.problems = append(g.problems, refused)
			}
		}
		for _, host := range g.BoundHosts(g.Gateway) {
			if name := listenerName(id, host, p.Port); refused != nil {
				g.add(Listener, name, closedListener(name, tcpAddress(host, p.Port), corev3.TrafficDirection_OUTBOUND, refused))
			} else if p.TLS.Enabled || p.Restricted() {
				g.protective = append(g.protective, resourceID{Listener, name})
			}
		}
	}
}

// apiConnections adds a listener that forwards connections to the service of its only route.
func (g *gateway) apiConnections(p *proxy.APIPort) {
	chains := g.certificateChains(p, func(certificate string) *listenerv3.Filter {
		prefix := "ingress_upstream_" + certificate
		if certificate == "" {
			prefix = "upstream." + labelOf(p.To)
		}
		return g.toChain(p.To.Chain, g.pinnedStart(p.To), prefix)
	})
	g.connections(p.Port, p.To, p.TLS.Enabled, chains)
}

// apiRequests adds a listener that forwards requests, and its routes.
func (g *gateway) apiRequests(p *proxy.APIPort) error {
	verify, err := g.jwtFilters(p.Providers())
	if err != nil {
		return err
	}
	route := strconv.Itoa(p.Port)
	chains := g.certificateChains(p, func(certificate string) *listenerv3.Filter {
		m := g.routed(p.Protocol, "ingress_upstream_"+cmp.Or(certificate, route), route)
		m.MaxRequestHeadersKb = cmp.Or(unlessZero(p.MaxRequestHeadersKB), m.GetMaxRequestHeadersKb())
		if insert(m, verify...); p.Restricted() {
			g.normalize(m)
		}
		return networkFilter(httpManager, m)
	})
	routes := g.virtualHosts(route, p.Hosts)
	routes.IgnorePortInHostMatching = p.Restricted()
	g.add(Route, route, routes)
	if p.Restricted() {
		g.protective = append(g.protective, resourceID{Route, route})
	}
	g.requests(p.Protocol, p.Port, p.TLS.Enabled, chains, []string{route})
	return nil
}

// jwtFilters returns the filter that verifies the JWTs of some providers, and adds their JWKS clusters. The filter denies nothing: it
// stores the claims of valid JWTs as metadata, which the routes match on.
func (g *gateway) jwtFilters(names []string) ([]*httpv3.HttpFilter, error) {
	if len(names) == 0 {
		return nil, nil
	}
	content, err := jwtAuthn(names, g.Tokens.Providers)
	if err != nil {
		return nil, err
	}
	for _, provider := range content["providers"].(fields) {
		provider.(fields)["clear_route_cache"] = g.version.Has(envoyversion.RoutingByJWT) // Envoy picks a route before the metadata exists
		provider.(fields)["forward"] = true                                               // the intentions of the service may require the same JWT
	}
	config, err := typedConfig("filters.http.jwt_authn.v3.JwtAuthentication", content)
	if err != nil {
		return nil, err
	}
	g.jwksClusters(names)
	return []*httpv3.HttpFilter{{Name: jwtFilter, ConfigType: &httpv3.HttpFilter_TypedConfig{TypedConfig: config}}}, nil
}

// certificateChains returns the filter chains of a port: one for each certificate. filter builds the filter for a certificate, whose name is
// empty without TLS.
func (g *gateway) certificateChains(p *proxy.APIPort, filter func(certificate string) *listenerv3.Filter) (chains []*listenerv3.FilterChain) {
	if !p.TLS.Enabled {
		return []*listenerv3.FilterChain{{Filters: []*listenerv3.Filter{filter("")}}}
	}
	for _, c := range p.Certificates {
		common := g.apiCertificate(c)
		common.TlsParams = tlsParameters(&api.MeshDirectionalTLSConfig{TLSMinVersion: p.TLS.MinVersion, TLSMaxVersion: p.TLS.MaxVersion, CipherSuites: p.TLS.CipherSuites})
		chain := &listenerv3.FilterChain{Filters: []*listenerv3.Filter{filter(c.Name)}, TransportSocket: clientTLS(common, p.Protocol)}
		if len(c.Hosts) > 0 {
			chain.FilterChainMatch = forNames(c.Hosts...)
		}
		chains = append(chains, chain)
	}
	return chains
}

// apiCertificate returns the TLS context that presents a certificate, and adds its secrets. Files are secrets as well, because
// only then does Envoy watch their directory and reload them.
func (g *gateway) apiCertificate(c proxy.APICertificate) *tlsv3.CommonTlsContext {
	common := &tlsv3.CommonTlsContext{}
	use := func(secret *tlsv3.Secret) {
		e := encode(secret, nil)
		if e.err == nil {
			e.resource.Alone = true // its files may be missing, or Envoy may not support its key
		}
		g.put(Secret, secret.GetName(), e)
		common.TlsCertificateSdsSecretConfigs = append(common.TlsCertificateSdsSecretConfigs, &tlsv3.SdsSecretConfig{Name: secret.GetName(), SdsConfig: ads()})
	}
	switch {
	case c.SDS != nil:
		return certificateFrom(c.SDS)
	case c.Inline != nil:
		use(certificate("certificate:"+c.Inline.Name, c.Inline.Certificate, c.Inline.PrivateKey))
	case len(c.Files) == 0:
		return g.meshTLS(leafSecret, rootsSecret)
	}
	for _, f := range c.Files {
		use(&tlsv3.Secret{Name: "file-system-certificate:" + f.Name, Type: &tlsv3.Secret_TlsCertificate{TlsCertificate: &tlsv3.TlsCertificate{
			CertificateChain: file(f.Certificate), PrivateKey: file(f.PrivateKey),
		}}})
	}
	return common
}
