package envoy

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/actor-consul/consul/actors/lib/mesh"
	"github.com/actor-consul/consul/actors/lib/mesh/envoytype"
	"github.com/actor-consul/consul/actors/lib/mesh/match"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

const (
	anyPart = "[^/]+"
	// anyForwardedPart is anyPart within X-Forwarded-Client-Cert, where it must not extend into the next field.
	anyForwardedPart = "[^/;,]+"
)

// anyOf returns a pattern that matches any of the strings.
func anyOf(texts []string) string {
	quoted := make([]string, len(texts))
	for i, text := range texts {
		quoted[i] = regexp.QuoteMeta(text)
	}
	if len(quoted) == 1 {
		return quoted[0]
	}
	return "(?:" + strings.Join(quoted, "|") + ")"
}

// namePattern matches a service name in a SPIFFE ID. CAs differ in which reserved characters they escape. A peer's CA may also sign
// needless escapes, such as %77eb for web, which anyEscape includes.
func namePattern(name string, anyEscape bool) string {
	var pattern strings.Builder
	for _, c := range []byte(name) {
		literal, escaped := regexp.QuoteMeta(string(rune(c))), "%"+match.HexPattern(c)
		switch {
		case match.Unreserved(c) && !anyEscape:
			pattern.WriteString(literal)
		case needsEscape(c):
			pattern.WriteString(escaped)
		default:
			pattern.WriteString("(?:" + literal + "|" + escaped + ")")
		}
	}
	return pattern.String()
}

func needsEscape(c byte) bool { return c <= ' ' || c > '~' || strings.IndexByte("%/?#", c) >= 0 }

// identity returns the pattern of a source's SPIFFE IDs, in any datacenter. part matches one path segment.
func (r *rules) identity(source wire.IntentionSource, part string) string {
	domain, name := r.domains, part
	if source.Peer != "" {
		domain = regexp.QuoteMeta(r.peers[source.Peer])
	}
	if source.Name != wire.WildcardName {
		name = namePattern(source.Name, source.Peer != "")
	}
	return identity.KindService.Pattern(domain, part, name)
}

// principal returns the condition that the caller belongs to a source. A peer's service connects with its own certificate, or sends HTTP
// requests through a local mesh gateway, which names it in X-Forwarded-Client-Cert. The same intention decides on both routes.
// grants is true if a match can only add to the caller's access, and false if it can only reduce it.
func (r *rules) principal(source wire.IntentionSource, grants bool) fields {
	pattern := "^" + r.identity(source, anyPart) + "$"
	certificate := withIdentity(pattern)
	switch {
	case source.Peer == "":
		return certificate
	case !r.legacyPrincipals:
		certificate = withURI(pattern)
	case grants:
		certificate = callers.all(certificate, callers.except(withIdentity(otherIdentities(r.peers[source.Peer], source.Name))))
	}
	if !r.http {
		return certificate
	}
	forwarded := fields{"header": fields{"name": clientCert, "string_match": matches(mesh.ForwardedPattern(r.identity(source, anyForwardedPart)))}}
	return callers.one(callers.all(withIdentity("^"+identity.KindGateway.Pattern(r.domains, anyPart, "")+"$"), forwarded), certificate)
}

// caller returns the condition that a rule decides for the caller.
func (r *rules) caller(rule *mesh.Rule) fields {
	conditions := []fields{r.principal(rule.From, r.defaultDeny)}
	for _, source := range rule.Except {
		conditions = append(conditions, callers.except(r.principal(source, !r.defaultDeny)))
	}
	return callers.all(conditions...)
}

// unidentified returns the condition that the caller is not a service of this mesh or of a known peer: for example an agent, or a mesh
// gateway that forwards for a local service. No intention matches such a caller, so default allow would let it bypass every deny.
func (r *rules) unidentified() fields {
	known := []fields{r.principal(wire.IntentionSource{Name: wire.WildcardName}, true)}
	for _, peer := range slices.Sorted(maps.Keys(r.peers)) {
		known = append(known, r.principal(wire.IntentionSource{Peer: peer, Name: wire.WildcardName}, true))
	}
	return callers.except(callers.one(known...))
}

func withIdentity(pattern string) fields {
	return fields{"authenticated": fields{"principal_name": matches(pattern)}}
}

// withURI matches only the certificate's URI. withIdentity also matches its DNS names and subject, which a peer's CA may not validate.
func withURI(pattern string) fields {
	return fields{"custom": fields{"name": "envoy.rbac.principals.mtls_authenticated", "typed_config": fields{
		"@type":       envoytype.Prefix + "envoy.extensions.rbac.principals.mtls_authenticated.v3.Config",
		"san_matcher": fields{"san_type": "URI", "matcher": matches(pattern)},
	}}}
}
