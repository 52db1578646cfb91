package extension

import (
	"cmp"
	"slices"

	"github.com/hashicorp/consul/api"
)

// Scope identifies the proxies and listeners that an extension applies to.
type Scope struct {
	ProxyType         string
	Inbound, Outbound bool
}

var gatewayTypes = []api.ServiceKind{api.ServiceKindAPIGateway, api.ServiceKindIngressGateway, api.ServiceKindTerminatingGateway, api.ServiceKindMeshGateway}

// ScopeOf returns the scope of an extension, even one that is unknown or invalid. If the direction is unclear, the scope covers both.
func ScopeOf(name string, args map[string]any) Scope {
	var given struct {
		ProxyType, Listener, ListenerType string
		Patches                           []struct {
			ResourceFilter struct{ TrafficDirection string }
		}
	}
	_ = decode(args, &given) // Read reports the error
	s := Scope{ProxyType: sidecar}
	if slices.Contains(gatewayTypes, api.ServiceKind(given.ProxyType)) {
		s.ProxyType = given.ProxyType
	}
	var directions []string
	switch name {
	case api.BuiltinLuaExtension:
		directions = []string{given.Listener}
	case api.BuiltinExtAuthzExtension, api.BuiltinExtProcExtension, api.BuiltinOTELAccessLoggingExtension:
		directions = []string{cmp.Or(given.ListenerType, inbound)}
	case api.BuiltinPropertyOverrideExtension:
		for _, p := range given.Patches {
			directions = append(directions, p.ResourceFilter.TrafficDirection)
		}
	default:
		directions = []string{given.ListenerType}
	}
	s.Inbound = len(directions) == 0 || slices.ContainsFunc(directions, func(d string) bool { return d != outbound })
	s.Outbound = len(directions) == 0 || slices.ContainsFunc(directions, func(d string) bool { return d != inbound })
	return s
}
