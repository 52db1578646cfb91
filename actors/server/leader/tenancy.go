package leader

import (
	"fmt"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

// maxLoggedTenants limits the length of the log line.
const maxLoggedTenants = 100

// LogForeignTenants warns about the stored config entries and proxies that name another namespace or partition.
func LogForeignTenants(log *zap.Logger, view *state.View) {
	var found []string
	_, entries := view.AllConfigEntries(nil)
	for _, e := range entries {
		if err := wire.CheckTenancy(e); err != nil {
			found = append(found, fmt.Sprintf("%s/%s: %v", e.GetKind(), e.GetName(), err))
		}
	}
	_, proxies := view.ServiceDump(nil, new(wire.ServiceKindConnectProxy))
	for _, p := range proxies {
		if err := wire.CheckTenancy(p.Service); err != nil {
			found = append(found, fmt.Sprintf("%s on %s: %v", p.Service.ID, p.Node.Node, err))
		}
	}
	if len(found) > 0 {
		log.Named("consul").Warn("stored objects name another namespace or partition; such intentions, exports, gateway services and upstreams allow no traffic. "+
			"Write them again without that name, or delete them",
			zap.Strings("objects", found[:min(len(found), maxLoggedTenants)]), zap.Int("count", len(found)))
	}
}
