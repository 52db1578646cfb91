package proxy

import (
	"slices"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/apigateway"
	"github.com/actor-consul/consul/actors/lib/mesh/match"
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
// /public/..;/admin, the method Post, the header x_role, or ?a=%31. Intentions use the same patterns, except for queries.
func (b *apiBuilder) withSpellings(rules []apiRule) (all []apiRule) {
	n, lastRestricted := match.NormalizationOf(b.Mesh), -1
	for i, r := range rules {
		if r.restricted() {
			lastRestricted = i
		}
	}
	if !n.InsecureDisablePathNormalization && lastRestricted >= 0 {
		all = append(all, denying(api.HTTPMatch{Path: pathRegex(match.HiddenDotSegment().Path.Regex)}))
	}
	for i, r := range rules {
		if !r.restricted() && i < lastRestricted { // it exempts its requests from that rule
			r.HTTPMatch = grantingMatch(r.HTTPMatch)
		}
		if all = append(all, r); !r.restricted() {
			continue
		}
		valid, _ := apigateway.ValidPart(r.HTTPMatch)
		wide := restrictingMatch(valid, n)
		if wide.Path != valid.Path || !slices.Equal(wide.Headers, valid.Headers) {
			all = append(all, denying(wide))
		}
		all = append(all, denyingQueries(wide)...)
		for _, renamed := range renamedMatches(valid) {
			if !slices.ContainsFunc(rules, func(own apiRule) bool { return own.restricted() && isSameMatch(own.HTTPMatch, renamed) }) {
				wide = restrictingMatch(renamed, n)
				all = append(append(all, denying(wide)), denyingQueries(wide)...)
			}
		}
	}
	return all
}

// restrictingMatch widens a match to the other spellings of its path, method and headers.
func restrictingMatch(m api.HTTPMatch, n match.Normalization) api.HTTPMatch {
	path := apiMatch(m)
	wide := match.Restricting(&api.IntentionPermission{HTTP: &api.IntentionHTTPPermission{PathExact: path.PathExact, PathPrefix: path.PathPrefix, PathRegex: path.PathRegex}}, n)
	if wide.Path.Regex != "" {
		m.Path = pathRegex(wide.Path.Regex)
	}
	if m.Method != api.HTTPMatchMethodAll {
		method := api.HTTPHeaderMatch{Name: ":method", Match: api.HTTPHeaderMatchExact, Value: string(m.Method)}
		m.Method, m.Headers = api.HTTPMatchMethodAll, append(slices.Clip(m.Headers), method)
	}
	m.Headers = headerSpellings(m.Headers, true)
	return m
}

// grantingMatch narrows a match to the requests that have no other reading.
func grantingMatch(m api.HTTPMatch) api.HTTPMatch {
	if m.Path.Match == api.HTTPPathMatchRegularExpression {
		m.Path.Value = match.NarrowCharacters(m.Path.Value)
	}
	m.Headers, m.Query = headerSpellings(m.Headers, false), slices.Clone(m.Query)
	for _, h := range m.Headers {
		if h.Invert {
			for _, alias := range match.HeaderAliases(h.Name) {
				m.Headers = append(m.Headers, api.HTTPHeaderMatch{Name: alias, Match: api.HTTPHeaderMatchPresent, Invert: true})
			}
		}
	}
	for i, q := range m.Query {
		if q.Match == api.HTTPQueryMatchRegularExpression {
			m.Query[i].Value = match.NarrowCharacters(q.Value)
		}
	}
	return m
}

// headerSpellings applies match.HeaderValue to the header conditions of a rule that restricts or grants access.
func headerSpellings(headers []api.HTTPHeaderMatch, restricts bool) []api.HTTPHeaderMatch {
	headers = slices.Clone(headers)
	for i, h := range apiMatch(api.HTTPMatch{Headers: headers}).Header {
		value := match.HeaderValue(h.Name, match.Text{Exact: h.Exact, Prefix: h.Prefix, Suffix: h.Suffix, Regex: h.Regex}, restricts != h.Invert)
		if value.Regex != "" {
			headers[i].Match, headers[i].Value = api.HTTPHeaderMatchRegularExpression, value.Regex
		}
	}
	return headers
}

// maxRenamed limits the result of renamedMatches, because each match becomes a route.
const maxRenamed = 32

// renamedMatches returns the copies of a match in which some of the required headers have one of their aliases.
func renamedMatches(m api.HTTPMatch) []api.HTTPMatch {
	all := []api.HTTPMatch{m}
	for i, h := range m.Headers {
		aliases := match.HeaderAliases(h.Name)
		if h.Invert || len(all)*(len(aliases)+1) > maxRenamed {
			continue
		}
		for _, renamed := range all {
			for _, alias := range aliases {
				renamed.Headers = slices.Clone(renamed.Headers)
				renamed.Headers[i].Name = alias
				all = append(all, renamed)
			}
		}
	}
	return all[1:]
}

func isSameMatch(a, b api.HTTPMatch) bool {
	return a.Path == b.Path && a.Method == b.Method && slices.Equal(a.Query, b.Query) && slices.EqualFunc(a.Headers, b.Headers, func(x, y api.HTTPHeaderMatch) bool {
		x.Name, y.Name = strings.ToLower(x.Name), strings.ToLower(y.Name)
		return x == y
	})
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
