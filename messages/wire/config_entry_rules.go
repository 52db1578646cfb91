package wire

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/hashicorp/consul/api"
)

// ChainRules selects how servers check a config entry write against the discovery chains. The log entry determines the rules,
// so every server decides alike. Only the entries that an earlier release received on this server keep that release's rules.
type ChainRules int

const (
	// OwnChainRules ignore the errors that the chains had before the write. All earlier releases apply them.
	OwnChainRules ChainRules = iota
	// ConsulChainRules reject a write if any chain that Consul checks is invalid afterwards.
	ConsulChainRules
	// ConsulChainRulesWithoutProtocol also check a proxy-defaults entry as if it had no protocol. Consul reads the protocol from a
	// separate field, which a 1.16 leader leaves empty in the log.
	ConsulChainRulesWithoutProtocol
)

// ChainRules returns the rules for a decoded log entry.
func (r *ConfigEntryRequest) ChainRules() ChainRules {
	// An opaque entry keeps Consul's encoding when our leaders copy it, but they never write or delete a whole one with check-and-set.
	// A deletion through our API has only the kind, the name and the indexes.
	e, opaque := r.Entry.(*OpaqueConfigEntry)
	if r.WithConsul || opaque && (r.Op == ConfigEntryUpsertCAS || r.Op == ConfigEntryDeleteCAS && e.Fields["Listeners"] != nil) {
		return ConsulChainRules
	}
	return r.encoderRules
}

// encoderRules returns the rules of the implementation that encoded an entry's fields. All our releases encode the Go client's types,
// which have a Partition and no Hash. Consul's servers have a Partition only in Enterprise, and a Hash in recent releases.
func encoderRules(e ConfigEntry, fields map[string]any) ChainRules {
	_, isProxyDefaults := e.(*api.ProxyConfigEntry)
	switch {
	case fields["Partition"] != nil && fields["Hash"] == nil:
		return OwnChainRules
	case isProxyDefaults && fields["Protocol"] == "":
		return ConsulChainRulesWithoutProtocol
	default:
		return ConsulChainRules
	}
}

// entryWithProtocol returns the entry to encode. With Consul's servers, proxy-defaults get the separate Protocol field, so that these
// servers check the same protocol as ours.
func (r *ConfigEntryRequest) entryWithProtocol() ConfigEntry {
	e, ok := PlainEntry(r.Entry).(*api.ProxyConfigEntry)
	if !ok || !r.WithConsul {
		return r.Entry
	}
	fields := newerFields{here: map[string]any{}}
	if n, ok := r.Entry.(*newerEntry); ok {
		fields.within = n.newer.within
		maps.Copy(fields.here, n.newer.here)
	}
	for _, key := range slices.Sorted(maps.Keys(e.Config)) { // the lower-case key comes last
		if protocol := e.Config[key]; protocol != nil && strings.EqualFold(key, "protocol") {
			fields.here["Protocol"] = fmt.Sprint(protocol)
		}
	}
	return &newerEntry{e, &fields}
}
