package e2e

import (
	"cmp"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/hashicorp/consul/api"
)

// This file is the reference model of TestIntentionsAgree. It follows the manual, and imports nothing from the product.

// intentionConfig is everything that a decision depends on.
type intentionConfig struct {
	DefaultAllow  bool
	Normalization api.RequestNormalizationMeshConfig
	SanitizeXFCC  bool                                         // must not change any decision
	Entries       map[string]*api.ServiceIntentionsConfigEntry // by destination, or "*"
}

// modelVerdict is the model's decision about a case.
type modelVerdict struct {
	allow bool
	path  string   // that the service receives
	why   []string // the features that took part in the decision
}

const rejectedHeader = "rejected header"

func (v modelVerdict) because(allow bool, why ...string) modelVerdict {
	v.allow, v.why = allow, slices.Concat(v.why, why)
	return v
}

// modelIntention is a source in its entry.
type modelIntention struct {
	entry  *api.ServiceIntentionsConfigEntry
	source *api.SourceIntention
}

// matching returns the intentions that match. An exact destination takes precedence, and then an exact source.
func (m *intentionConfig) matching(from meshService, to string) (all []modelIntention) {
	for _, destination := range []string{to, "*"} {
		for _, name := range []string{from.name, "*"} {
			if entry := m.Entries[destination]; entry != nil {
				for _, source := range entry.Sources {
					if source.Name == name && source.Peer == from.peer {
						all = append(all, modelIntention{entry, source})
					}
				}
			}
		}
	}
	return all
}

// intention returns the intention that applies, or nil.
func (m *intentionConfig) intention(from meshService, to string) (*api.ServiceIntentionsConfigEntry, *api.SourceIntention) {
	if all := m.matching(from, to); len(all) > 0 {
		return all[0].entry, all[0].source
	}
	return nil, nil
}

// allowsConnection is the result of a check without a request. An intention with permissions or a JWT allows no whole connection.
func (m *intentionConfig) allowsConnection(from meshService, to string) bool {
	if entry, source := m.intention(from, to); source != nil {
		return source.Action == api.IntentionActionAllow && entry.JWT == nil
	}
	return m.DefaultAllow
}

// decide returns the decision about a request.
func (m *intentionConfig) decide(c *intentionCase) modelVerdict {
	v, headers, token := modelVerdict{path: c.path}, c.headers, c.token
	if c.to.protocol == "tcp" {
		token = nil // the proxy cannot see it
	} else {
		var ok bool
		if v.path, ok = m.normalizePath(c.path); !ok {
			return v.because(false, "rejected path")
		}
		if m.keepsPaths(c.to) {
			v.path = c.path
		}
		if headers, ok = m.normalizeHeaders(headers); !ok {
			return v.because(false, rejectedHeader)
		}
	}
	path, _, _ := strings.Cut(v.path, "?")
	r := modelRequest{c.method, c.host, path, headers, !m.Normalization.InsecureDisablePathNormalization}
	return m.decideBy(m.matching(c.from.meshService, c.to.name), r, token, v)
}

// decideBy returns the decision of the matching intentions about a normalized request.
func (m *intentionConfig) decideBy(matching []modelIntention, r modelRequest, token *jwtSample, v modelVerdict) modelVerdict {
	if len(matching) == 0 {
		return v.because(m.DefaultAllow, "no intention")
	}
	entry, source := matching[0].entry, matching[0].source
	v.why = []string{wildcardOr(source.Name, "source") + " => " + wildcardOr(entry.Name, "destination")}
	if entry.JWT != nil {
		if v.why = append(v.why, "JWT of the entry"); !token.satisfies(entry.JWT) {
			return v.because(false)
		}
	}
	if len(source.Permissions) == 0 {
		return v.because(source.Action == api.IntentionActionAllow, "L4")
	}
	if loose := loosely(r.path); r.normalized && loose != withoutDotSegments(loose) && slices.ContainsFunc(source.Permissions, hasPathRule) {
		return v.because(false, "hidden dot segment")
	}
	for _, p := range source.Permissions {
		grants := p.Action == api.IntentionActionAllow && (p.JWT == nil || token.satisfies(p.JWT))
		if r.matches(p, grants) {
			return v.because(grants, permissionFeatures(p)...)
		}
	}
	if m.DefaultAllow && len(matching) > 1 {
		return v.because(m.decideBy(matching[1:], r, token, v).allow, "next intention")
	}
	return v.because(m.DefaultAllow, "no permission")
}

func hasPathRule(p *api.IntentionPermission) bool {
	return p.HTTP.PathExact+p.HTTP.PathPrefix+p.HTTP.PathRegex != ""
}

var pathParameters, pathSeparators = regexp.MustCompile(`;[^/]*`), regexp.MustCompile(`[/\\]+`)

// loosely returns a path as a lenient service reads it: decoded, without parameters, and with single slashes.
func loosely(path string) string {
	decoded, _ := url.PathUnescape(path) // the generator writes only valid escapes
	return pathSeparators.ReplaceAllString(pathParameters.ReplaceAllString(decoded, ""), "/")
}

func wildcardOr(name, otherwise string) string {
	if name == "*" {
		return name
	}
	return otherwise
}

// keepsPaths reports whether a service gets paths as they were sent: it has a plain sidecar, and no rule or setting concerns paths.
func (m *intentionConfig) keepsPaths(to *meshDestination) bool {
	return to.proxy == plainSidecar && m.Normalization == api.RequestNormalizationMeshConfig{} &&
		!slices.ContainsFunc(m.Entries[to.name].Sources, func(s *api.SourceIntention) bool { return len(s.Permissions) > 0 })
}

// normalizePath returns the path that is authorized and forwarded, or false if the request is rejected.
func (m *intentionConfig) normalizePath(target string) (string, bool) {
	path, query, hasQuery := strings.Cut(target, "?")
	unescaped := strings.NewReplacer("%2F", "/", "%2f", "/", "%5C", `\`, "%5c", `\`).Replace(path)
	switch m.Normalization.PathWithEscapedSlashesAction {
	case "REJECT_REQUEST", "UNESCAPE_AND_REDIRECT":
		if unescaped != path {
			return "", false
		}
	case "UNESCAPE_AND_FORWARD":
		path = unescaped
	}
	if !m.Normalization.InsecureDisablePathNormalization {
		path = withoutDotSegments(strings.NewReplacer(`\`, "/", "%61", "a", "%2e", ".", "%2E", ".").Replace(path)) // all unreserved escapes that the generator uses
	}
	if m.Normalization.MergeSlashes {
		for strings.Contains(path, "//") && path != "//" { // Envoy leaves two of a path that has only slashes
			path = strings.Replace(path, "//", "/", 1)
		}
	}
	if hasQuery {
		path += "?" + query
	}
	return path, true
}

// withoutDotSegments implements section 5.2.4 of RFC 3986.
func withoutDotSegments(path string) string {
	var kept []string
	segments := strings.Split(path, "/")[1:]
	for i, segment := range segments {
		if segment == ".." && len(kept) > 0 {
			kept = kept[:len(kept)-1]
		}
		if segment != "." && segment != ".." {
			kept = append(kept, segment)
		} else if i == len(segments)-1 {
			kept = append(kept, "")
		}
	}
	return "/" + strings.Join(kept, "/")
}

// normalizeHeaders returns the headers that are authorized, or false if the request is rejected.
func (m *intentionConfig) normalizeHeaders(headers []meshHeader) ([]meshHeader, bool) {
	plain := slices.DeleteFunc(slices.Clone(headers), func(h meshHeader) bool { return strings.Contains(h.name, "_") })
	switch m.Normalization.HeadersWithUnderscoresAction {
	case "REJECT_REQUEST":
		return headers, len(plain) == len(headers)
	case "DROP_HEADER":
		return plain, true
	}
	return headers, true
}

func matchesWhole(pattern, text string) bool {
	return regexp.MustCompile("^(?:" + pattern + ")$").MatchString(text)
}

// modelRequest is a request after normalization.
type modelRequest struct {
	method, host, path string
	headers            []meshHeader
	normalized         bool // path normalization is enabled
}

// matches reports whether a permission applies to the request. A permission that would grant access needs the exact spelling. One that
// would deny it also matches the spellings that a service may treat as the same request.
func (r modelRequest) matches(p *api.IntentionPermission, grants bool) bool {
	h := p.HTTP
	pathMatches := func(read func(string) string) bool {
		path := read(r.path)
		return (h.PathExact == "" || path == read(h.PathExact)) && strings.HasPrefix(path, read(h.PathPrefix)) && (h.PathRegex == "" || matchesWhole(h.PathRegex, path))
	}
	if !pathMatches(strings.Clone) && (grants || !r.normalized || !pathMatches(loosely)) {
		return false
	}
	if len(h.Methods) > 0 && !slices.Contains(h.Methods, r.method) && (grants || !slices.Contains(h.Methods, strings.ToUpper(r.method))) {
		return false
	}
	for _, rule := range h.Header {
		against := grants == rule.Invert // a matching value counts against the caller
		values := r.values(rule, against)
		found := slices.ContainsFunc(values, func(value string) bool { return valueMatches(rule, value, against) })
		matched := found != rule.Invert
		if !found && len(r.values(rule, false)) == 0 && !rule.Present { // omitting a header never helps the caller
			matched = rule.Invert && p.Action == api.IntentionActionDeny
		}
		if !matched {
			return false
		}
	}
	return true
}

func isHostRule(rule api.IntentionHTTPHeaderPermission) bool {
	return strings.EqualFold(rule.Name, "Host") || rule.Name == ":authority"
}

// values returns the values of a rule's header. If a match counts against the caller, they include the other ways to read them.
func (r modelRequest) values(rule api.IntentionHTTPHeaderPermission, against bool) (values []string) {
	if isHostRule(rule) {
		if values = []string{r.host}; against {
			name, port, _ := strings.Cut(strings.ToLower(r.host), ":")
			name = strings.TrimSuffix(name, ".")
			values = append(values, name, strings.TrimSuffix(name+":"+port, ":"))
		}
	}
	for _, header := range r.headers {
		if strings.EqualFold(header.name, rule.Name) || against && strings.EqualFold(strings.ReplaceAll(header.name, "_", "-"), rule.Name) {
			if values = append(values, header.value); against {
				values = append(values, strings.Split(header.value, ", ")...)
			}
		}
	}
	return values
}

var upperASCII = regexp.MustCompile(`[A-Z]`)

// valueMatches compares bytes. If a match counts against the caller, it also compares characters.
func valueMatches(rule api.IntentionHTTPHeaderPermission, value string, against bool) bool {
	if rule.Present || rule.Regex != "" {
		return rule.Present || matchesWhole(latin1(rule.Regex), latin1(value)) || against && matchesWhole(rule.Regex, value)
	}
	wanted := cmp.Or(rule.Exact, rule.Prefix, rule.Suffix, rule.Contains)
	if rule.IgnoreCase && against {
		value, wanted = strings.ToLower(value), strings.ToLower(wanted)
	} else if rule.IgnoreCase {
		value, wanted = upperASCII.ReplaceAllStringFunc(value, strings.ToLower), upperASCII.ReplaceAllStringFunc(wanted, strings.ToLower)
	}
	switch {
	case rule.Prefix != "":
		return strings.HasPrefix(value, wanted)
	case rule.Suffix != "":
		return strings.HasSuffix(value, wanted)
	case rule.Contains != "":
		return strings.Contains(value, wanted)
	}
	return value == wanted
}

// satisfies reports whether the token is valid, comes from one of the required providers, and has all claims required of that provider.
func (s *jwtSample) satisfies(required *api.IntentionJWTRequirement) bool {
	if s == nil || s.expired || s.wrongKey {
		return false
	}
	return slices.ContainsFunc(required.Providers, func(p *api.IntentionJWTProvider) bool {
		return p.Name == s.issuer && !slices.ContainsFunc(p.VerifyClaims, func(c *api.IntentionJWTClaimVerification) bool { return !s.hasClaim(c) })
	})
}

// hasClaim reports whether a claim is the wanted string. A list never is.
func (s *jwtSample) hasClaim(wanted *api.IntentionJWTClaimVerification) bool {
	var claim any = s.claims
	for _, key := range wanted.Path {
		object, _ := claim.(map[string]any)
		claim = object[key]
	}
	return claim == wanted.Value
}

// permissionFeatures names the conditions of a permission.
func permissionFeatures(p *api.IntentionPermission) (features []string) {
	for feature, has := range map[string]bool{
		"PathExact": p.HTTP.PathExact != "", "PathPrefix": p.HTTP.PathPrefix != "", "PathRegex": p.HTTP.PathRegex != "",
		"anchor": strings.ContainsAny(p.HTTP.PathRegex, "^$"), "Methods": len(p.HTTP.Methods) > 0, "Header": len(p.HTTP.Header) > 0, "JWT of a permission": p.JWT != nil,
	} {
		if has {
			features = append(features, feature)
		}
	}
	for _, rule := range p.HTTP.Header {
		if isHostRule(rule) {
			features = append(features, "Host")
		}
	}
	slices.Sort(features)
	return features
}
