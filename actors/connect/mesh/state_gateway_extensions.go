package mesh

import (
	"slices"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

// addGatewayExtensions fills in the extensions from a gateway's own service-defaults. It returns false while they are unknown.
func (res *watchResults) addGatewayExtensions(snap *proxy.Snapshot) bool {
	s := snap.Service
	if s.Kind == wire.ServiceKindConnectProxy || s.Kind == wire.ServiceKindTypical || len(s.Proxy.EnvoyExtensions) == 0 {
		return true
	}
	var known bool
	snap.GatewayExtensions, known = res.ownExtensions(s.Service)
	return known
}

// addServiceExtensions does the same for the inbound services to which builtin/ext-authz applies.
func (res *watchResults) addServiceExtensions(snap *proxy.Snapshot) bool {
	complete := true
	for _, in := range snap.Inbound {
		authz := slices.ContainsFunc(snap.Service.Proxy.EnvoyExtensions, func(e wire.EnvoyExtension) bool { return e.Name == api.BuiltinExtAuthzExtension })
		if b := in.Behind; b != nil {
			authz = slices.ContainsFunc(b.Settings.EnvoyExtensions, func(e api.EnvoyExtension) bool { return e.Name == api.BuiltinExtAuthzExtension })
		}
		if !authz {
			continue
		}
		if snap.ServiceExtensions == nil {
			snap.ServiceExtensions = map[string][]wire.EnvoyExtension{}
		}
		own, known := res.ownExtensions(in.Service)
		snap.ServiceExtensions[in.Service], complete = own, complete && known
	}
	return complete
}

// ownExtensions returns the extensions in a service's service-defaults, without those in proxy-defaults.
func (res *watchResults) ownExtensions(service string) (all []wire.EnvoyExtension, known bool) {
	reply := need[wire.ConfigEntryResponse](res, ownEntryOf{api.ServiceDefaults, service})
	if reply == nil {
		return nil, false
	}
	if entry, ok := wire.PlainEntry(reply.Entry).(*api.ServiceConfigEntry); ok {
		for _, e := range entry.EnvoyExtensions {
			all = append(all, wire.EnvoyExtension(e))
		}
	}
	return all, true
}
