package envoy

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/actor-consul/consul/actors/lib/mesh/match"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// Before 1.34, Envoy cannot match only a certificate's URI, and a peer's CA may sign a DNS name that spells another service's SPIFFE ID.
// A condition that grants access therefore also requires that the certificate has no other SPIFFE ID. RE2 has no negation, so that
// pattern is spelled out: at each position, a name either deviates, or matches and deviates later.

// spiffeScheme is the part of a SPIFFE ID before the trust domain.
var spiffeScheme = strings.TrimSuffix(identity.DomainPrefix(""), "/")

// otherIdentities returns the pattern of the names that start like a SPIFFE ID, but are not one of a peer's source.
func otherIdentities(trustDomain, service string) string {
	const datacenter = "\x00"
	before, after, _ := strings.Cut(identity.KindService.Pattern(trustDomain, datacenter, ""), datacenter)
	name := "(?:$|[^/]*/)"
	if service != wire.WildcardName {
		name = unlikeName(service)
	}
	rest := "(?:/|[^/]*$|[^/]+/" + unlike(strings.TrimPrefix(after, "/"), name) + ")"
	return "(?s)" + spiffeScheme + unlike(strings.TrimPrefix(before, spiffeScheme), rest) + ".*"
}

// unlike matches up to the first deviation from a literal, or else the literal followed by rest.
func unlike(literal, rest string) string {
	for _, c := range slices.Backward([]rune(literal)) {
		quoted := regexp.QuoteMeta(string(c))
		rest = "(?:$|[^" + quoted + "]|" + quoted + rest + ")"
	}
	return rest
}

// unlikeName matches up to the first deviation from a service name, in which any byte may be escaped.
func unlikeName(name string) string {
	rest := "."
	for _, c := range slices.Backward([]byte(name)) {
		literal, same := "", "%"+match.HexPattern(c)
		if !needsEscape(c) {
			literal = regexp.QuoteMeta(string(rune(c)))
			same += "|" + literal
		}
		otherEscape := fmt.Sprintf("%%(?:.?$|[^%[1]x%[1]X]|.[^%[2]x%[2]X])", c>>4, c&15)
		rest = "(?:$|[^%" + literal + "]|" + otherEscape + "|(?:" + same + ")" + rest + ")"
	}
	return rest
}
