package apigateway

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/routecheck"
)

// The leader and both proxies call the functions of this file, so an entry's status always agrees with what the proxies enforce.

// Policy decides which of the requests that match a route rule are forwarded. The others are denied: they never reach a later rule.
type Policy struct {
	// JWT lists requirements that must all be met, each by a valid JWT from one of its providers.
	JWT []*api.IntentionJWTRequirement
	// Deny is set on a rule that exists only to deny requests.
	Deny bool
	// GuardsRewrite is set, with Deny, on a rule that keeps requests inside a rewritten prefix. It needs no normalization.
	GuardsRewrite bool
	// Err explains why the rule cannot be enforced. If it is set, the rule denies every request.
	Err error
}

// Open reports whether the rule forwards every request that it matches.
func (p Policy) Open() bool { return p.Err == nil && !p.Deny && len(p.JWT) == 0 }

// Providers looks up a jwt-provider entry. It returns nil if there is none.
type Providers func(name string) *api.JWTProviderConfigEntry

var (
	errNoServices = errors.New("the route rule has no Services")
	errExtAuthz   = errors.New("API gateways do not support ExtAuthz: remove it, and add builtin/ext-authz to the service-defaults of the service")
	errExtProc    = errors.New("API gateways do not support ExtProc: remove the filter")
	errRewrites   = errors.New("its services have different URLRewrite filters, which is not supported: use one filter for the whole rule")
	errServiceTLS = errors.New("a service has TLS.SDS, but the listener does not use TLS: configure TLS on the listener")
	errJWTOverTCP = errors.New("a tcp listener cannot verify a JWT: use the protocol http, or remove the policy")
	errSDS        = errors.New("TLS.SDS needs both ClusterName and CertResource")
	errCiphers    = errors.New("cipher suites have no effect with TLS 1.3 as the minimum version: remove CipherSuites, or allow TLSv1_2")
)

// PolicyOf returns the policy of a rule at a listener. The listener's Override always applies. Its Default applies unless the rule
// has a JWT filter. The JWT filter of a service applies to the whole rule.
func PolicyOf(g *api.APIGatewayConfigEntry, l *api.APIGatewayListener, rule *api.HTTPRouteRule, known Providers) Policy {
	var lists [][]*api.APIGatewayJWTProvider
	if l.Override != nil && l.Override.JWT != nil {
		lists = append(lists, l.Override.JWT.Providers)
	}
	if rule.Filters.JWT != nil {
		lists = append(lists, rule.Filters.JWT.Providers)
	} else if l.Default != nil && l.Default.JWT != nil {
		lists = append(lists, l.Default.JWT.Providers)
	}
	for _, s := range rule.Services {
		if s.Filters.JWT != nil {
			lists = append(lists, s.Filters.JWT.Providers)
		}
	}
	if err := unsupported(g, l, rule); err != nil {
		return Policy{Err: err}
	}
	var p Policy
	for _, providers := range lists {
		required, err := requirementOf(providers, known)
		if err != nil {
			return Policy{Err: err}
		}
		p.JWT = append(p.JWT, required)
	}
	return p
}

// Restricts reports whether a rule has a filter that can deny requests.
func Restricts(rule api.HTTPRouteRule) bool {
	return slices.ContainsFunc(filtersOf(&rule), func(f *api.HTTPFilters) bool {
		return f.JWT != nil || f.ExtAuthz != nil && f.ExtAuthz.Enabled || len(f.ExtProc) > 0
	})
}

// Attaches reports whether a route asks to be served by a listener.
func Attaches(route *api.HTTPRouteConfigEntry, gateway string, l *api.APIGatewayListener) bool {
	return l.Protocol != "tcp" && sharesHost(route.Hostnames, l.Hostname) && slices.ContainsFunc(route.Parents, func(p api.ResourceReference) bool {
		return p.Name == gateway && (p.SectionName == "" || p.SectionName == l.Name)
	})
}

func filtersOf(rule *api.HTTPRouteRule) []*api.HTTPFilters {
	all := []*api.HTTPFilters{&rule.Filters}
	for i := range rule.Services {
		all = append(all, &rule.Services[i].Filters)
	}
	return all
}

// unsupported returns an error if the proxies cannot serve a rule as it is written.
func unsupported(g *api.APIGatewayConfigEntry, l *api.APIGatewayListener, rule *api.HTTPRouteRule) error {
	if len(rule.Services) == 0 {
		return errNoServices
	}
	if g.ExtAuthz != nil && g.ExtAuthz.Enabled && rule.Filters.ExtAuthz == nil {
		return errExtAuthz
	}
	for _, f := range filtersOf(rule) {
		if f.ExtAuthz != nil && f.ExtAuthz.Enabled {
			return errExtAuthz
		}
		if slices.ContainsFunc(f.ExtProc, func(p api.ExtProcFilter) bool { return !strings.EqualFold(p.Mode, "disabled") }) {
			return errExtProc
		}
	}
	for _, s := range rule.Services {
		if RewriteOf(rule, s) != RewriteOf(rule, rule.Services[0]) {
			return errRewrites
		}
		if _, err := ServiceSDS(g, l, s.TLS); err != nil {
			return err
		}
	}
	for _, m := range rule.Matches {
		if _, err := ValidPart(m); err != nil {
			return err
		}
	}
	return routecheck.Stored.Rule(rule)
}

// RewriteOf returns the path that replaces the matched prefix in requests to one service of a rule, or "".
func RewriteOf(rule *api.HTTPRouteRule, s api.HTTPService) string {
	return cmp.Or(s.Filters.URLRewrite, rule.Filters.URLRewrite, &api.URLRewrite{}).Path
}

// ValidPart returns a match without its invalid conditions, so it covers every request that the author may have meant. Such
// conditions are rejected on write, but can come from a snapshot or from another datacenter.
func ValidPart(m api.HTTPMatch) (valid api.HTTPMatch, err error) {
	failed := func(wrong error) bool {
		err = cmp.Or(err, wrong)
		return wrong != nil
	}
	invalid := func(kind, value string, known ...string) bool {
		if kind == "regex" {
			return failed(routecheck.Regex(value))
		}
		if !slices.Contains(known, kind) {
			err = cmp.Or(err, fmt.Errorf("unknown match type %q", kind))
			return true
		}
		return false
	}
	if invalid(string(m.Path.Match), m.Path.Value, "", "exact", "prefix") {
		m.Path = api.HTTPPathMatch{Match: api.HTTPPathMatchPrefix, Value: "/"}
	}
	m.Headers = slices.DeleteFunc(slices.Clone(m.Headers), func(h api.HTTPHeaderMatch) bool {
		return failed(routecheck.Line("the name of a header", h.Name)) || invalid(string(h.Match), h.Value, "exact", "prefix", "suffix", "present")
	})
	m.Query = slices.DeleteFunc(slices.Clone(m.Query), func(q api.HTTPQueryMatch) bool {
		return failed(routecheck.QueryName(q.Name)) || invalid(string(q.Match), q.Value, "exact", "present")
	})
	return m, err
}

// requirementOf converts a gateway's JWT requirement to the form that intentions use, so the proxies verify both with the same code.
func requirementOf(providers []*api.APIGatewayJWTProvider, known Providers) (*api.IntentionJWTRequirement, error) {
	if len(providers) == 0 || slices.Contains(providers, nil) {
		return nil, errors.New("a JWT requirement names no provider: add one to Providers, or remove JWT")
	}
	required := &api.IntentionJWTRequirement{}
	for _, p := range providers {
		if err := checkProvider(known(p.Name)); err != nil {
			return nil, fmt.Errorf("%s %q: %w", api.JWTProvider, p.Name, err)
		}
		provider := &api.IntentionJWTProvider{Name: p.Name}
		for _, c := range p.VerifyClaims {
			if c == nil || len(c.Path) == 0 || slices.Contains(c.Path, "") {
				return nil, fmt.Errorf("a claim of the JWT provider %q has an empty Path", p.Name)
			}
			provider.VerifyClaims = append(provider.VerifyClaims, &api.IntentionJWTClaimVerification{Path: c.Path, Value: c.Value})
		}
		required.Providers = append(required.Providers, provider)
	}
	return required, nil
}

func checkProvider(p *api.JWTProviderConfigEntry) error {
	switch {
	case p == nil:
		return errors.New("the config entry does not exist")
	case p.JSONWebKeySet == nil || p.JSONWebKeySet.Local == nil && p.JSONWebKeySet.Remote == nil:
		return errors.New("the JWT provider has no JSONWebKeySet")
	case p.JSONWebKeySet.Local == nil || p.JSONWebKeySet.Local.Filename != "":
		return nil
	}
	var set struct{ Keys []json.RawMessage }
	if text, err := base64.StdEncoding.DecodeString(p.JSONWebKeySet.Local.JWKS); err != nil || json.Unmarshal(text, &set) != nil || len(set.Keys) == 0 {
		return errors.New("JSONWebKeySet.Local.JWKS contains no keys")
	}
	return nil
}

// TLS is the effective TLS configuration of a listener, with the gateway's defaults applied.
type TLS struct {
	// Enabled is true if clients must use TLS. Without certificates and SDS, the listener presents the gateway's mesh certificate.
	Enabled                bool
	SDS                    api.GatewayTLSSDSConfig // without a CertResource, it only supplies the default ClusterName
	MinVersion, MaxVersion string
	CipherSuites           []string
}

// TLSOf returns the TLS configuration of a listener.
func TLSOf(g *api.APIGatewayConfigEntry, l *api.APIGatewayListener) TLS {
	own, all := cmp.Or(l.TLS.SDS, &api.GatewayTLSSDSConfig{}), cmp.Or(g.TLS.SDS, &api.GatewayTLSSDSConfig{})
	t := TLS{
		SDS:        api.GatewayTLSSDSConfig{ClusterName: cmp.Or(own.ClusterName, all.ClusterName), CertResource: own.CertResource},
		MinVersion: cmp.Or(l.TLS.MinVersion, g.TLS.TLSMinVersion), MaxVersion: cmp.Or(l.TLS.MaxVersion, g.TLS.TLSMaxVersion), CipherSuites: l.TLS.CipherSuites,
	}
	if len(l.TLS.Certificates) == 0 {
		t.SDS.CertResource = cmp.Or(own.CertResource, all.CertResource)
	}
	if len(t.CipherSuites) == 0 && l.TLS.MinVersion != "TLSv1_3" {
		t.CipherSuites = g.TLS.CipherSuites
	}
	t.Enabled = g.TLS.Enabled || len(l.TLS.Certificates) > 0 || t.SDS.CertResource != "" || own.ClusterName != ""
	return t
}

// ServiceSDS returns the SDS certificate that a route's service overrides the listener's with, or nil.
func ServiceSDS(g *api.APIGatewayConfigEntry, l *api.APIGatewayListener, own *api.GatewayServiceTLSConfig) (*api.GatewayTLSSDSConfig, error) {
	if own == nil || own.SDS == nil || *own.SDS == (api.GatewayTLSSDSConfig{}) {
		return nil, nil
	}
	t := TLSOf(g, l)
	sds := &api.GatewayTLSSDSConfig{ClusterName: cmp.Or(own.SDS.ClusterName, t.SDS.ClusterName), CertResource: own.SDS.CertResource}
	switch {
	case !t.Enabled:
		return nil, errServiceTLS
	case sds.ClusterName == "" || sds.CertResource == "":
		return nil, errSDS
	}
	return sds, nil
}

// CheckListener returns an error if a listener must not accept connections.
func CheckListener(g *api.APIGatewayConfigEntry, l *api.APIGatewayListener) error {
	t := TLSOf(g, l)
	switch {
	case l.Protocol == "tcp" && len(listenerRequirements(l)) > 0:
		return errJWTOverTCP
	case t.SDS.CertResource != "" && t.SDS.ClusterName == "":
		return errSDS
	case t.Enabled && t.MinVersion == "TLSv1_3" && len(t.CipherSuites) > 0:
		return errCiphers
	}
	for i := range g.Listeners {
		other := &g.Listeners[i]
		if other.Port != l.Port {
			continue
		}
		if o := TLSOf(g, other); o.Enabled != t.Enabled || o.SDS != t.SDS || o.MinVersion != t.MinVersion || o.MaxVersion != t.MaxVersion || !slices.Equal(o.CipherSuites, t.CipherSuites) {
			return fmt.Errorf("the listener shares port %d with the listener %q, which has different TLS settings: use the same settings, or another port", l.Port, other.Name)
		}
	}
	return nil
}

func listenerRequirements(l *api.APIGatewayListener) (all []*api.APIGatewayJWTRequirement) {
	for _, p := range []*api.APIGatewayPolicy{l.Override, l.Default} {
		if p != nil && p.JWT != nil {
			all = append(all, p.JWT)
		}
	}
	return all
}
