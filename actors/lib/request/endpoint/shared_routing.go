package endpoint

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// Some settings of a service attract traffic that is not addressed to its name: the kind mesh-gateway, and the addresses that
// transparent proxies intercept. With connect.shared_routing_requires_mesh_write, every new claim needs mesh:write. That is the
// default if ACLs deny by default. A claim to another service's cluster IP always needs it.
// A claim that is already stored can be written again.

// ErrClaimDenied is wrapped by the error for every denied claim.
var ErrClaimDenied = wire.NewErrorAfter(`Permission denied: [^"]*'mesh:write'.* `, "affects other services and needs this permission")

// mayClaim authorizes a new claim. contested reports whether it takes another service's cluster IP, and may be nil.
func mayClaim(env *Env, what string, contested func() bool) error {
	why := "connect.shared_routing_requires_mesh_write is on"
	if !env.ACL.GuardSharedRouting {
		if contested == nil || env.allows(acl.MeshWrite) || !contested() {
			return nil
		}
		why = "it is another service's virtual address"
	}
	if err := env.may(acl.MeshWrite); err != nil {
		return fmt.Errorf("%w: %s %w, because %s", err, what, ErrClaimDenied, why)
	}
	return nil
}

// mayClaimInService checks the claims that a registration adds.
func mayClaimInService(env *Env, node string, s *wire.NodeService) (err error) {
	stored := env.View.StoredService(node, s.ID)
	if stored == nil || !identity.Equal(stored.RepresentedService(), s.RepresentedService()) {
		stored = &wire.NodeService{}
	}
	if isMeshGateway(s) && !isMeshGateway(stored) {
		err = mayClaim(env, "the kind mesh-gateway", nil)
	}
	if address := clusterIP(s); address != "" && address != clusterIP(stored) {
		what := fmt.Sprintf("the virtual address %.100q", address)
		err = cmp.Or(err, mayClaim(env, what, func() bool {
			return !hasClusterIP(env, s.RepresentedService(), address) && foreignClusterIPs(env)[address]
		}))
	}
	approved := stored.Proxy.TransparentProxy.DialedDirectly && stored.Address == s.Address && stored.TaggedAddresses["wan"] == s.TaggedAddresses["wan"]
	if s.Proxy.TransparentProxy.DialedDirectly && !approved && !dialedDirectlyByDefault(env, s.RepresentedService()) {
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
	var foreign map[string]bool // scanned only if a claim depends on it
	isForeign := func(address string) bool {
		if foreign == nil {
			foreign = foreignClusterIPs(env)
		}
		return foreign[wire.CanonicalAddress(address)]
	}
	for _, address := range e.Destination.Addresses { // several destinations may share an address, each for its own callers
		isNew := stored.Destination == nil || !slices.Contains(stored.Destination.Addresses, address)
		what := fmt.Sprintf("the destination address %.100q", address)
		err = cmp.Or(err, mayClaim(env, what, func() bool { return isNew && isForeign(address) }))
	}
	return err
}

// isMeshGateway ignores case, as the catalog's index of kinds does.
func isMeshGateway(s *wire.NodeService) bool {
	return identity.Equal(string(s.Kind), string(wire.ServiceKindMeshGateway))
}

// clusterIP returns the address that an instance asks transparent proxies to intercept, or "".
func clusterIP(s *wire.NodeService) string {
	if s.Kind != wire.ServiceKindConnectProxy && !s.Connect.Native {
		return ""
	}
	return wire.CanonicalAddress(s.TaggedAddresses[wire.TaggedAddressClusterIP].Address)
}

// hasClusterIP reports whether an instance of a service already has a cluster IP. This usual case needs no scan of the catalog.
func hasClusterIP(env *Env, service, address string) bool {
	_, own := env.View.CheckConnectServiceNodes(nil, service)
	return slices.ContainsFunc(own, func(n wire.CheckServiceNode) bool { return clusterIP(n.Service) == address })
}

// foreignClusterIPs returns the cluster IPs of the services that the caller may not write.
func foreignClusterIPs(env *Env) map[string]bool {
	foreign := map[string]bool{}
	_, all := env.View.ServiceDump(nil, nil)
	for _, n := range all {
		if address := clusterIP(n.Service); address != "" && !env.allows(acl.ServiceWrite(n.Service.RepresentedService())) {
			foreign[address] = true
		}
	}
	return foreign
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
