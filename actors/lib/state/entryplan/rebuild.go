package entryplan

import (
	"cmp"
	"maps"
	"slices"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/configentry"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// Entries can block each other in every order. Two services that fail over to each other cannot change their protocol one at a time, for
// example. The target was reached through other writes, so the planner takes the affected routing apart
// and builds it again.

// scope holds the services whose routing is rebuilt, in lower case.
type scope map[string]bool

// grow adds the services of blocked changes, and all services that share a discovery chain with them in the local or the target entries.
// It reports whether the scope has grown.
func (s scope) grow(blocked, local, target Set) bool {
	neighbors := map[string][]string{}
	var seeds, everything []string
	for _, set := range []Set{local, target} {
		for key, e := range set {
			_, isBlocked := blocked[key]
			names := append(relatedServices(e), key.Name)
			if everything = append(everything, names...); isBlocked {
				seeds = append(seeds, names...)
			}
			if slices.Contains(configentry.RoutingKinds, key.Kind) {
				for _, name := range names {
					neighbors[key.Name], neighbors[name] = append(neighbors[key.Name], name), append(neighbors[name], key.Name)
				}
			}
		}
	}
	_, globalBlocked := blocked[proxyDefaultsKey]
	return s.add(seeds, neighbors) || globalBlocked && s.add(everything, neighbors)
}

func (s scope) add(names []string, neighbors map[string][]string) (grown bool) {
	for i := 0; i < len(names); i++ {
		if !s[names[i]] {
			s[names[i]], grown = true, true
			names = append(names, neighbors[names[i]]...)
		}
	}
	return grown
}

func relatedServices(e wire.ConfigEntry) (names []string) {
	for name := range configentry.Related(wire.PlainEntry(e)) {
		names = append(names, identity.Fold(name))
	}
	return names
}

// covers reports whether an entry is part of the routing that is rebuilt.
func (s scope) covers(key Key, e wire.ConfigEntry) bool {
	if key.Kind == api.IngressGateway && e != nil {
		return slices.ContainsFunc(relatedServices(e), func(name string) bool { return s[name] })
	}
	return s[key.Name] && slices.Contains(configentry.RoutingKinds, key.Kind)
}

// rebuild removes every link between the services of a scope, writes all other entries of the target, and restores the ingress gateways.
// The routers, splitters and resolvers can then be written in some order.
func (p *planner) rebuild(target Set, s scope) {
	unlinked, gateways := Set{}, Set{}
	for key, e := range p.current.With(target) {
		switch {
		case !s.covers(key, e) && !s.covers(key, p.current[key]):
		case key.Kind == api.ServiceResolver:
			unlinked[key] = subsetsOnly(p.current[key], target[key])
		case key.Kind == api.IngressGateway && target[key] != nil:
			unlinked[key], gateways[key] = nil, target[key]
		default:
			unlinked[key] = nil
		}
	}
	p.apply(unlinked)
	p.reach(target.With(unlinked))
	for _, key := range gateways.Ordered() {
		// A TCP listener may lead to a service that became HTTP later, but it cannot be written while the service is HTTP. A client's
		// listener may simply have the wrong protocol.
		if !p.write(key, gateways[key]) && !p.AsClient {
			p.apply(p.listenerProtocols(find[*api.IngressGatewayConfigEntry](gateways, key), s))
			p.write(key, gateways[key])
		}
	}
	p.reach(target.With(unlinked).With(gateways))
}

// subsetsOnly returns a resolver that leads to no other service, with the subsets of both versions. Either version may be nil.
func subsetsOnly(was, next wire.ConfigEntry) wire.ConfigEntry {
	return edited(cmp.Or(was, next), func(e *api.ServiceResolverConfigEntry) {
		e.Redirect, e.Failover, e.LoadBalancer = nil, nil, nil
		if next, ok := wire.PlainEntry(next).(*api.ServiceResolverConfigEntry); ok && len(next.Subsets) > 0 {
			subsets := maps.Clone(next.Subsets)
			maps.Copy(subsets, e.Subsets)
			e.Subsets = subsets
		}
	})
}

// listenerProtocols returns service-defaults that give the services of a scope the protocols of their listeners.
func (p *planner) listenerProtocols(gateway *api.IngressGatewayConfigEntry, s scope) Set {
	changes := Set{}
	for _, listener := range gateway.Listeners {
		for _, service := range listener.Services {
			if key := KeyOf(api.ServiceDefaults, service.Name); s[key.Name] && key.Name != wire.WildcardName {
				defaults := cmp.Or[wire.ConfigEntry](p.current[key], &api.ServiceConfigEntry{Kind: key.Kind, Name: service.Name})
				changes[key] = edited(defaults, func(e *api.ServiceConfigEntry) { e.Protocol = cmp.Or(listener.Protocol, "tcp") })
			}
		}
	}
	return changes
}
