package envoy

import (
	"strings"

	"github.com/actor-consul/consul/messages/identity"
)

// tagRule extracts a tag from a metric's name. In the pattern, X is one dot-separated segment, and the group (X) is the tag's value.
type tagRule struct {
	tag, pattern string
	hasOldName   bool // it also has a deprecated name without "destination"
}

// destinationRules applies to clusters, which are named
// HASH~SUBSET.SERVICE.NAMESPACE.PARTITION.DATACENTER.ROUTING.TRUSTDOMAIN.consul. Hash, subset and partition are optional. A
// peer's clusters are named SERVICE.NAMESPACE.PEER.external.TRUSTDOMAIN.consul.
//
// Envoy matches every rule against every stat of a new cluster, with a backtracking engine. Wherever it does not change the value,
// the optional segments are therefore lazy, so that the usual name matches at the first attempt.
var destinationRules = []tagRule{
	{"custom_hash", `(?:(X)~)?(?:X\.){5,7}?consul\.`, true},
	{"service_subset", `(?:X~)?(?:(X)\.)?(?:X\.){5,6}?consul\.`, true},
	{"service", `(?:X~)?(?:X\.)?(X)\.(?:X\.){4,5}?consul\.`, true},
	{"namespace", `X\.(?:X\.)?(X)\.(?:X\.){3,4}?consul\.`, true},
	{"partition", `X\.X\.(?:X\.(?:(X)\.)??)??X\.internal[^.]*\.X\.consul\.`, false},
	{"datacenter", `(?:X\.){2,4}?(X)\.internal[^.]*\.X\.consul\.`, true},
	{"peer", `(?:X\.){1,2}(X)\.external\.X\.consul\.`, false},
	{"routing_type", `(?:X\.){3,5}?(X)\.X\.consul\.`, true},
	{"trust_domain", `(?:X\.){4,6}?(X)\.consul\.`, true},
	{"target", `((?:X\.){2,4}?X)\.X\.X\.consul\.`, true},
	{"full_target", `((?:X\.){4,6}?X)\.consul\.`, true},
}

// upstreamRules applies to listeners, whose metrics are named upstream.SERVICE.NAMESPACE.PARTITION.DATACENTER or
// upstream_peered.SERVICE.NAMESPACE.PEER.
var upstreamRules = []tagRule{
	{tag: "service", pattern: `(?:_peered)?\.((X)(?:\.X)?(?:\.X)?\.X\.)`},
	{tag: "datacenter", pattern: `\.(X(?:\.X)?(?:\.X)?\.(X)\.)`},
	{tag: "peer", pattern: `_peered\.(X(?:\.X)?\.(X)\.)`},
	{tag: "namespace", pattern: `(?:_peered)?\.(X(?:\.(X))?(?:\.X)?\.X\.)`},
	{tag: "partition", pattern: `\.(X(?:\.X)?(?:\.(X))?\.X\.)`},
}

// tags returns the stats tags: the user's, those extracted from metric names, and fixed ones that identify the proxy. Dashboards
// depend on their names.
func (b *Bootstrap) tags() []any {
	var tags []any
	fixed := map[string]bool{}
	add := func(name, value string) {
		if value != "" && !fixed[name] {
			tags = append(tags, object{"tag_name": name, "fixed_value": value})
		}
	}
	for _, tag := range b.Settings.Tags {
		name, value, found := strings.Cut(tag, "=")
		if !found {
			value = "1"
		}
		name = strings.ToLower(name)
		tags = append(tags, object{"tag_name": name, "fixed_value": value})
		fixed[name] = true
	}
	cut := func(name, pattern string) {
		tags = append(tags, object{"tag_name": name, "regex": strings.ReplaceAll(pattern, "X", `[^.]+`)})
	}
	for _, r := range destinationRules {
		passthrough := `(?:passthrough~)?`
		if r.tag == "peer" {
			passthrough = "" // a peer is never dialed directly
		}
		cut("consul.destination."+r.tag, `^cluster\.`+passthrough+"("+r.pattern+")")
	}
	for _, r := range upstreamRules {
		cut("consul.upstream."+r.tag, `^(?:tcp|http)\.upstream`+r.pattern)
	}
	for _, r := range destinationRules {
		if r.hasOldName && !b.OmitDeprecatedTags {
			cut("consul."+r.tag, `^cluster\.(`+r.pattern+")")
		}
	}
	add("local_cluster", b.Cluster)
	add("consul.source.service", b.Source)
	add("consul.source.namespace", identity.Default)
	add("consul.source.partition", identity.Default)
	add("consul.source.datacenter", b.Datacenter)
	return tags
}
