package endpoint

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/acl"
	"github.com/actor-consul/consul/messages/lib/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// Some settings of a service attract traffic that is not addressed to its name: the kind mesh-gateway, and the addresses that
// transparent proxies intercept. Nomad registers gateways with a plain service identity, so by default the first service to claim the
// kind or an address holds it. With connect.shared_routing_requires_mesh_write, every new claim needs mesh:write. A claim that is
// already stored can always be written again.

// mayClaim authorizes a new claim. holders returns the services that have it now, and is nil if a claim is not exclusive.
func mayClaim(env *Env, what string, holders func() []string) error {
	why := "connect.shared_routing_requires_mesh_write is set"
	if !env.ACL.GuardSharedRouting {
		if holders == nil || env.allows(acl.MeshWrite) {
			return nil
		}
		if names := holders(); len(names) == 0 || slices.ContainsFunc(names, func(name string) bool { return env.allows(acl.ServiceWrite(name)) }) {
			return nil
		}
		why = "another service already uses it"
	}
	if err := env.may(acl.MeshWrite); err != nil {
		return fmt.Errorf("%w: %s needs this permission, because %s", err, what, why)
	}
	return nil
}

// mayClaimInService checks the claims that a registration adds.
func mayClaimInService(env *Env, node string, s *wire.NodeService) (err error) {
	_, stored := env.View.NodeService(nil, node, s.ID)
	if stored == nil || !identity.Equal(meshName(stored), meshName(s)) {
		stored = &wire.NodeService{}
	}
	if isMeshGateway(s) && !isMeshGateway(stored) {
		err = mayClaim(env, "the kind mesh-gateway", func() []string { return meshGatewayNames(env) })
	}
	if address := clusterIP(s); address != "" && address != clusterIP(stored) {
		what := fmt.Sprintf("the virtual address %.100q", address)
		err = cmp.Or(err, mayClaim(env, what, func() []string { return clusterIPHolders(env, meshName(s), address) }))
	}
	approved := stored.Proxy.TransparentProxy.DialedDirectly && stored.Address == s.Address && stored.TaggedAddresses["wan"] == s.TaggedAddresses["wan"]
	if s.Proxy.TransparentProxy.DialedDirectly && !approved && !dialedDirectlyByDefault(env, meshName(s)) {
		err = cmp.Or(err, mayClaim(env, "DialedDirectly", nil))
	}
	return err
}

// mayClaimInEntry checks the claims that a service-defaults entry adds. The Lambda extension counts as one, because it signs
// requests with the callers' AWS credentials.
func mayClaimInEntry(env *Env, entry wire.ConfigEntry) (err error) {
	e, ok := wire.PlainEntry(entry).(*api.ServiceConfigEntry)
	if !ok {
		return nil
	}
	stored := storedDefaults(env, e.Name)
	if e.TransparentProxy != nil && e.TransparentProxy.DialedDirectly && !dialedDirectlyByDefault(env, e.Name) {
		err = mayClaim(env, "DialedDirectly", nil)
	}
	for _, x := range e.EnvoyExtensions {
		same := func(old api.EnvoyExtension) bool {
			return old.Name == x.Name && reflect.DeepEqual(old.Arguments, x.Arguments)
		}
		if x.Name == api.BuiltinAWSLambdaExtension && !slices.ContainsFunc(stored.EnvoyExtensions, same) {
			err = cmp.Or(err, mayClaim(env, "the extension "+x.Name, nil))
		}
	}
	if e.Destination == nil || e.Protocol == stored.Protocol && reflect.DeepEqual(e.Destination, stored.Destination) {
		return err
	}
	holders := servicesByAddress(env, func(n *wire.CheckServiceNode) string { return clusterIP(n.Service) })
	for _, address := range e.Destination.Addresses { // several destinations may share an address, each for its own callers
		what := fmt.Sprintf("the destination address %.100q", address)
		err = cmp.Or(err, mayClaim(env, what, func() []string { return holders[wire.CanonicalAddress(address)] }))
	}
	return err
}

// isMeshGateway ignores case, as the catalog's index of kinds does.
func isMeshGateway(s *wire.NodeService) bool {
	return identity.Equal(string(s.Kind), string(wire.ServiceKindMeshGateway))
}

func meshGatewayNames(env *Env) (names []string) {
	_, gateways := env.View.MeshGateways(nil)
	for _, n := range gateways {
		names = append(names, n.Service.Service)
	}
	return names
}

// meshName returns the service whose traffic an instance receives.
func meshName(s *wire.NodeService) string {
	if s.Kind == wire.ServiceKindConnectProxy {
		return s.Proxy.DestinationServiceName
	}
	return s.Service
}

// clusterIP returns the address that an instance asks transparent proxies to intercept, or "".
func clusterIP(s *wire.NodeService) string {
	if s.Kind != wire.ServiceKindConnectProxy && !s.Connect.Native {
		return ""
	}
	return wire.CanonicalAddress(s.TaggedAddresses[wire.TaggedAddressClusterIP].Address)
}

// clusterIPHolders returns the services that have an address as their cluster IP. If there are none, it returns the other services
// that use the address for an instance or a destination.
func clusterIPHolders(env *Env, claimant, address string) []string {
	_, own := env.View.CheckConnectServiceNodes(nil, claimant)
	if slices.ContainsFunc(own, func(n wire.CheckServiceNode) bool { return clusterIP(n.Service) == address }) {
		return []string{claimant} // the usual case, which needs no scan of the catalog
	}
	if names := servicesByAddress(env, func(n *wire.CheckServiceNode) string { return clusterIP(n.Service) })[address]; names != nil {
		return names
	}
	names := servicesByAddress(env, func(n *wire.CheckServiceNode) string {
		return wire.CanonicalAddress(cmp.Or(n.Service.Address, n.Node.Address))
	})[address]
	_, destinations := env.View.MeshDestinations(nil)
	for _, name := range destinations {
		if slices.ContainsFunc(storedDefaults(env, name).Destination.Addresses, func(a string) bool { return wire.CanonicalAddress(a) == address }) {
			names = append(names, name)
		}
	}
	// Any service can register such an address, so the caller's own do not make it a holder.
	return slices.DeleteFunc(names, func(name string) bool { return env.allows(acl.ServiceWrite(name)) })
}

func servicesByAddress(env *Env, addressOf func(*wire.CheckServiceNode) string) map[string][]string {
	names := map[string][]string{}
	_, all := env.View.ServiceDump(nil, nil)
	for i := range all {
		if address := addressOf(&all[i]); address != "" {
			names[address] = append(names[address], meshName(all[i].Service))
		}
	}
	return names
}

// storedDefaults returns a service's service-defaults, or an empty entry.
func storedDefaults(env *Env, service string) *api.ServiceConfigEntry {
	_, stored := env.View.ConfigEntry(nil, api.ServiceDefaults, service)
	e, _ := wire.PlainEntry(stored).(*api.ServiceConfigEntry)
	return cmp.Or(e, &api.ServiceConfigEntry{})
}

// dialedDirectlyByDefault reports whether a config entry sets DialedDirectly for a service. Agents copy it into registrations.
func dialedDirectlyByDefault(env *Env, service string) bool {
	enabled := func(c *api.TransparentProxyConfig) bool { return c != nil && c.DialedDirectly }
	_, stored := env.View.ConfigEntry(nil, api.ProxyDefaults, api.ProxyConfigGlobal)
	all, _ := wire.PlainEntry(stored).(*api.ProxyConfigEntry)
	return all != nil && enabled(all.TransparentProxy) || enabled(storedDefaults(env, service).TransparentProxy)
}
