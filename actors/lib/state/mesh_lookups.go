package state

import (
	"cmp"
	"slices"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/wire"
)

// byMention leads from a service to the intentions, service-defaults and proxies that name it, and from an ID to its intention.
const byMention = "mention"

// mentions returns the sources and IDs of an entry's intentions, or the upstreams in service-defaults.
func (e *configEntry) mentions() (keys []string) {
	switch e := e.ConfigEntry.(type) {
	case *wire.ServiceIntentions:
		for _, s := range e.Sources {
			s = cmp.Or(s, &api.SourceIntention{})
			keys = append(append(keys, s.Name), optional(s.LegacyID)...)
		}
	case *api.ServiceConfigEntry:
		for _, u := range cmp.Or(e.UpstreamConfig, &api.UpstreamConfiguration{}).Overrides {
			keys = append(keys, cmp.Or(u, &api.UpstreamConfig{}).Name)
		}
	}
	return keys
}

// mentions returns an instance's local upstreams, and the wildcard if it connects to whatever intentions allow.
func (r *nodeService) mentions() []string {
	keys := slices.Collect(localUpstreams(r.Service))
	if r.Service.Proxy.Mode == "transparent" || r.Service.Connect.Native {
		keys = append(keys, wire.WildcardName)
	}
	return keys
}

// IntentionEntriesWith returns the service-intentions entries that have one of these sources or IDs, in any spelling.
func (q *Queries) IntentionEntriesWith(keys ...string) []wire.ConfigEntry {
	return q.intentionEntries(keys, byMention)
}

// IntentionEntriesTo returns the service-intentions entries of these destinations, in any spelling.
func (q *Queries) IntentionEntriesTo(destinations ...string) []wire.ConfigEntry {
	return q.intentionEntries(destinations, byID, wire.IntentionKind)
}

func (q *Queries) intentionEntries(keys []string, index string, prefix ...string) (entries []wire.ConfigEntry) {
	seen := map[*configEntry]bool{}
	for _, key := range keys {
		for row := range scan[configEntry](q.tx, tableConfigEntries, index, append(prefix, key)...) {
			if !seen[row] && row.GetKind() == wire.IntentionKind {
				seen[row], entries = true, append(entries, row.whole)
			}
		}
	}
	return entries
}
