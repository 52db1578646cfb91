package mesh

import (
	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

// addGatewayExtensions fills in the extensions from a gateway's own service-defaults. It returns false while they are unknown.
func (res *watchResults) addGatewayExtensions(snap *proxy.Snapshot) bool {
	s := snap.Service
	if s.Kind == wire.ServiceKindConnectProxy || s.Kind == wire.ServiceKindTypical || len(s.Proxy.EnvoyExtensions) == 0 {
		return true
	}
	reply := need[wire.ConfigEntryResponse](res, ownEntryOf{api.ServiceDefaults, s.Service})
	if reply == nil {
		return false
	}
	if entry, ok := wire.PlainEntry(reply.Entry).(*api.ServiceConfigEntry); ok {
		for _, e := range entry.EnvoyExtensions {
			snap.GatewayExtensions = append(snap.GatewayExtensions, wire.EnvoyExtension(e))
		}
	}
	return true
}
