package proxy

import (
	"slices"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/mesh/apigateway"
	"github.com/actor-consul/consul/messages/mesh/match"
)

// malformedHost matches a host with several trailing dots or several ports. Only a wildcard matches it, but a service may read it as
// the name of a restricted virtual host.
const malformedHost = `.*\.\.(?::.*)?|[^\[]*:.*:.*`

// WithoutPort removes the port from a host, as Envoy does with ignore_port_in_host_matching.
func WithoutPort(host string) string {
	if colon := strings.LastIndexByte(host, ':'); colon > strings.LastIndexByte(host, ']') {
		return host[:colon]
	}
	return host
}

// withDots also gives each host its names with a trailing dot.
func (d *domains) withDots() [][]string {
	for host, names := range d.of {
		for _, name := range names {
			if !strings.HasSuffix(name, "*") {
				d.add(host, name+".")
			}
		}
	}
	return d.of
}

func (r apiRule) restricted() bool { return !r.policy.Open() }

// denying returns a rule that denies the requests which have a match and some more headers.
func denying(m api.HTTPMatch, headers ...api.HTTPHeaderMatch) apiRule {
	m.Headers = slices.Concat(m.Headers, headers)
	return apiRule{HTTPMatch: m, HTTPRouteRule: &api.HTTPRouteRule{}, policy: apigateway.Policy{Deny: true}}
}

func headerRegex(name, regex string) api.HTTPHeaderMatch {
	return api.HTTPHeaderMatch{Name: name, Match: api.HTTPHeaderMatchRegularExpression, Value: regex}
}

func pathRegex(regex string) api.HTTPPathMatch {
	return api.HTTPPathMatch{Match: api.HTTPPathMatchRegularExpression, Value: regex}
}

// withSpellings adds rules that deny the requests which a service could still read as those of a restricted rule: //admin,
// /public/..;/admin, or ?a=%31. Intentions use the same patterns for paths.
func (b *apiBuilder) withSpellings(rules []apiRule) (all []apiRule) {
	n := match.NormalizationOf(b.Mesh)
	if !n.InsecureDisablePathNormalization && slices.ContainsFunc(rules, apiRule.restricted) {
		all = append(all, denying(api.HTTPMatch{Path: pathRegex(match.HiddenDotSegment().Path.Regex)}))
	}
	for _, r := range rules {
		if all = append(all, r); !r.restricted() {
			continue
		}
		m, _ := apigateway.ValidPart(r.HTTPMatch)
		path := apiMatch(m)
		wide := match.Restricting(&api.IntentionPermission{HTTP: &api.IntentionHTTPPermission{PathExact: path.PathExact, PathPrefix: path.PathPrefix, PathRegex: path.PathRegex}}, n)
		if !n.InsecureDisablePathNormalization && wide.Path.Regex != "" {
			m.Path = pathRegex(wide.Path.Regex)
			all = append(all, denying(m))
		}
		all = append(all, denyingQueries(m)...)
	}
	return all
}

// denyingQueries returns the rules that deny the other spellings of a match's query.
func denyingQueries(m api.HTTPMatch) []apiRule {
	if len(m.Query) == 0 {
		return nil
	}
	var spellings []api.HTTPHeaderMatch
	for _, pattern := range match.QuerySpellings(m.Query) {
		spellings = append(spellings, headerRegex(":path", pattern))
	}
	invalidUTF8 := headerRegex(":path", ".*") // in Envoy, no pattern matches such a target
	invalidUTF8.Invert, m.Query = true, nil
	return []apiRule{denying(m, spellings...), denying(m, invalidUTF8)}
}
