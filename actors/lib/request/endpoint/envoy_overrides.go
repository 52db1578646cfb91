package endpoint

import (
	"github.com/actor-consul/consul/actors/lib/mesh/overrides"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages/wire"
)

// With connect.envoy_overrides_require_mesh_write, adding or changing an Envoy override needs mesh:write. Keeping one does not, so a
// service's owner can still change its other settings.

// mayOverrideInEntry checks the Envoy overrides that a config entry adds.
func mayOverrideInEntry(env *Env, e wire.ConfigEntry) error {
	if !env.ACL.GuardEnvoyOverrides {
		return nil
	}
	var approved overrides.List
	if _, stored := env.View.ConfigEntry(nil, e.GetKind(), e.GetName()); stored != nil {
		approved = overrides.InEntry(stored)
	}
	return mayAddOverrides(env, overrides.InEntry(e), approved)
}

// mayOverrideInProxy checks the Envoy overrides that a registration adds. Agents register proxies together with the settings from
// config entries, and those were authorized when the entries were written.
func mayOverrideInProxy(env *Env, node string, s *wire.NodeService) error {
	if !env.ACL.GuardEnvoyOverrides {
		return nil
	}
	wanted := overrides.InProxy(&s.Proxy)
	if len(wanted) == 0 {
		return nil
	}
	central := wire.ConnectProxyConfig{Mode: s.Proxy.Mode}
	for _, u := range s.Proxy.Upstreams {
		u.Config = nil
		central.Upstreams = append(central.Upstreams, u)
	}
	config := new(wire.ServiceConfigResponse)
	resolveFor(env, wire.SettingsRequest(s), config)
	wire.CompleteProxy(&central, config)
	approved := overrides.InProxy(&central)
	if stored := env.View.StoredService(node, s.ID); stored != nil && stored.Proxy.DestinationServiceName == s.Proxy.DestinationServiceName {
		approved = append(approved, overrides.InProxy(&stored.Proxy)...)
	}
	return mayAddOverrides(env, wanted, approved)
}

func mayAddOverrides(env *Env, wanted, approved overrides.List) error {
	if added, ok := wanted.Added(approved); ok {
		if err := env.may(acl.MeshWrite); err != nil {
			return added.Denied(err)
		}
	}
	return nil
}
