package traffic

import (
	"slices"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/apigateway"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/secret"
	"github.com/actor-consul/consul/messages/wire"
)

// addAPI adds the listeners of an API gateway.
func (p *Plan) addAPI(settings proxy.Gateway) {
	ports, problems := p.APIPorts()
	p.Problems = append(p.Problems, problems...)
	for _, port := range ports {
		leads := FilterChain{MaxRequestHeadersKB: port.MaxRequestHeadersKB}
		switch {
		case port.Refused != nil:
			p.addListener(settings, port.Port, port.Protocol, []*FilterChain{{}})
			continue
		case port.To != nil:
			leads.To = p.Upstreams[port.To.ID]
		default:
			leads.Hosts = p.hosts(port.Hosts, port.Protocol)
			if port.Restricted() {
				leads.Policies, leads.Hosts.ignorePort = p.policiesOf(port), true
			}
		}
		p.addListener(settings, port.Port, port.Protocol, p.certificateChains(port, leads))
	}
}

// certificateChains returns one filter chain for each of a port's certificates. They all have the same destination.
func (p *Plan) certificateChains(port *proxy.APIPort, leads FilterChain) (all []*FilterChain) {
	if !port.TLS.Enabled {
		return []*FilterChain{&leads}
	}
	for _, c := range port.Certificates {
		e := leads
		e.names = c.Hosts
		e.TLS = &ServerTLS{Files: c.Files, MinVersion: port.TLS.MinVersion, MaxVersion: port.TLS.MaxVersion, Ciphers: port.TLS.CipherSuites, Protocols: proxy.ALPN[port.Protocol]}
		switch {
		case c.SDS != nil:
			e.TLS.File = c.SDS.CertResource
		case c.Inline != nil:
			e.TLS.Leaf = &wire.IssuedCert{CertPEM: c.Inline.Certificate, PrivateKeyPEM: secret.Text(c.Inline.PrivateKey)}
		case len(c.Files) == 0:
			e.TLS.Leaf = p.API.Leaf
		}
		all = append(all, &e)
	}
	return all
}

// ServerTLS returns the TLS settings of the filter chains that have any.
func (gl *GatewayListener) ServerTLS() (all []*ServerTLS) {
	for _, e := range gl.chains {
		if e.TLS != nil {
			all = append(all, e.TLS)
		}
	}
	return all
}

// Policies holds the policies of the rules at one port of an API gateway.
type Policies struct {
	Providers []*Provider // of the JWTs that the rules require
	byRoute   map[*api.ServiceRoute]apigateway.Policy
}

func (p *Plan) policiesOf(port *proxy.APIPort) *Policies {
	all := &Policies{byRoute: map[*api.ServiceRoute]apigateway.Policy{}}
	var required []*wire.Intention
	for _, host := range port.Hosts {
		for i, entry := range host.Chain.Nodes[host.Chain.StartNode].Routes {
			all.byRoute[entry.Definition] = host.Policies[i]
			for _, jwt := range host.Policies[i].JWT {
				required = append(required, &wire.Intention{JWT: jwt})
			}
		}
	}
	all.Providers = providersOf(required, p.Tokens)
	for _, provider := range all.Providers {
		provider.JWTProviderConfigEntry = forwarding(*provider.JWTProviderConfigEntry)
		provider.anyIssuer = provider.Issuer == ""
	}
	return all
}

// forwarding returns a provider whose JWTs stay in the request, because the intentions of the service may require them too.
func forwarding(provider api.JWTProviderConfigEntry) *api.JWTProviderConfigEntry {
	if len(provider.Locations) == 0 {
		provider.Locations = defaultJWTLocations
	}
	provider.Locations = slices.Clone(provider.Locations)
	for i, l := range provider.Locations {
		if l.Header != nil {
			provider.Locations[i] = &api.JWTLocation{Header: &api.JWTLocationHeader{Name: l.Header.Name, ValuePrefix: l.Header.ValuePrefix, Forward: true}}
		}
	}
	return &provider
}

// Allow reports whether the first rule of a virtual host that matches a request allows it. The error explains why that rule refuses
// all requests. A request that matches no rule is allowed here, and then finds no route.
func (p *Policies) Allow(host *Upstream, r *Request, claims JWTClaims) (bool, error) {
	entry := host.chain.matchRoute(host.chain.Nodes[host.chain.StartNode], r, 0) // all shares of a rule have the same policy
	if entry == nil {
		return true, nil
	}
	policy := p.byRoute[entry.Definition]
	for _, required := range policy.JWT {
		if !slices.ContainsFunc(required.Providers, claims.meet) {
			return false, nil
		}
	}
	return policy.Err == nil && !policy.Deny, policy.Err
}

// meet reports whether the request has a JWT of the provider, and all of that provider's JWTs have the claims. At a gateway, a claim
// may also be a list that contains the value.
func (s JWTClaims) meet(provider *api.IntentionJWTProvider) bool {
	for _, claims := range s[provider.Name] {
		for _, wanted := range provider.VerifyClaims {
			var value any = claims
			for _, name := range wanted.Path {
				inner, _ := value.(map[string]any)
				value = inner[name]
			}
			if list, _ := value.([]any); value != any(wanted.Value) && !slices.Contains(list, any(wanted.Value)) {
				return false
			}
		}
	}
	return len(s[provider.Name]) > 0
}
