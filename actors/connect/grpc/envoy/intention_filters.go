package envoy

import (
	"errors"
	"strings"

	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	httpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"

	"github.com/actor-consul/consul/actors/lib/mesh/envoyversion"
	"github.com/actor-consul/consul/actors/lib/mesh/match"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
)

// intentionFilters holds the RBAC and JWT filters that enforce a service's intentions. All proxies with the same intentions share it.
type intentionFilters struct {
	connection *listenerv3.Filter   // for L4 services
	requests   []*httpv3.HttpFilter // for L7 services
	providers  []string             // the JWT providers that the intentions require

	incomplete error // parts that cannot be enforced; they allow nothing
	err        error // why the filters could not be built
}

// intentionFiltersFor returns the filters for one of a proxy's services. On an error, the service must not be made reachable.
func (c *draft) intentionFiltersFor(in *proxy.Inbound, http bool) (*intentionFilters, error) {
	type inputs struct {
		http, defaultDeny bool
		legacyPrincipals  bool
		normalization     match.Normalization
		domains           string
		peers             string
		jwtProviders      *proxy.JWTProviders
	}
	r := &rules{http: http, defaultDeny: c.DefaultDeny, domains: anyOf(c.Roots.TrustDomains()), peers: map[string]string{}, normalization: match.NormalizationOf(c.Mesh)}
	r.legacyPrincipals = !c.version.Has(envoyversion.URIPrincipal)
	var peers strings.Builder
	for _, p := range in.Peers {
		r.peers[p.Name] = p.TrustDomain
		peers.WriteString(p.Name + " " + p.TrustDomain + "\n")
	}
	if c.Tokens != nil {
		r.jwtProviders = c.Tokens.Providers
	}
	key := inputs{http, r.defaultDeny, r.legacyPrincipals, r.normalization, r.domains, peers.String(), c.Tokens}
	g := proxy.Derive(&in.Intentions.Derived, key, func() *intentionFilters { return r.filters(in.Intentions) })
	c.problem("intentions with "+in.Service, errors.Join(g.incomplete, g.err))
	return g, g.err
}

func (r *rules) filters(intentions *proxy.Intentions) *intentionFilters {
	policy := r.policy(intentions.List)
	g := &intentionFilters{incomplete: errors.Join(policy.Problems...)}
	enforced := r.of(policy)
	if !r.http {
		filter, err := typedConfig("filters.network.rbac.v3.RBAC", fields{"stat_prefix": "connect_authz", "rules": enforced})
		g.err = err
		g.connection = &listenerv3.Filter{Name: "envoy.filters.network.rbac", ConfigType: &listenerv3.Filter_TypedConfig{TypedConfig: filter}}
		return g
	}
	add := func(name, kind string, content fields) {
		filter, err := typedConfig(kind, content)
		g.err = errors.Join(g.err, err)
		g.requests = append(g.requests, &httpv3.HttpFilter{Name: name, ConfigType: &httpv3.HttpFilter_TypedConfig{TypedConfig: filter}})
	}
	g.providers = providersOf(intentions.List)
	verify, err := jwtAuthn(g.providers, r.jwtProviders)
	if g.incomplete = errors.Join(g.incomplete, err); verify != nil {
		add(jwtFilter, "filters.http.jwt_authn.v3.JwtAuthentication", verify)
	}
	add("envoy.filters.http.rbac", "filters.http.rbac.v3.RBAC", fields{"rules": enforced})
	return g
}
