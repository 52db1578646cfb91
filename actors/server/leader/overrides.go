package leader

import (
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/mesh"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

// maxLoggedOverrides limits the length of the log line.
const maxLoggedOverrides = 100

// LogOverrides warns about the pairs of services that Envoy treats differently than it did with Consul or an earlier version.
func LogOverrides(log *zap.Logger, view *state.View, defaultDeny bool) {
	_, entries := view.ConfigEntries(nil, wire.IntentionKind)
	found := mesh.Overrides(wire.Intentions(entries), defaultDeny)
	if len(found) == 0 {
		return
	}
	var pairs []string
	for _, o := range found[:min(len(found), maxLoggedOverrides)] {
		pairs = append(pairs, o.Pair())
	}
	log.Named("consul").Warn("for these pairs, the intention '* => DESTINATION' overrides 'SOURCE => *'; Consul made Envoy apply both. "+
		"Create an intention for a pair to decide it explicitly; `consul operator migrate check` lists them all",
		zap.Strings("pairs", pairs), zap.Int("count", len(found)))
}
