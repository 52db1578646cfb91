package endpoint

import (
	"errors"
	"slices"

	"github.com/actor-consul/consul/actors/lib/pki/connectca"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages/wire"
)

// The peering reads. Consul servers have no "Peering." RPC methods; they offer the equivalents over gRPC.
var (
	// PeeringList returns the stored peerings, without the leader's stream statuses. PeerName selects one; servers of 0.9.0 ignore it.
	PeeringList = Read[wire.DCSpecificRequest, wire.IndexedPeerings]{"Peering.List", AnyDC, peeringList}
	// PeeringServers returns the addresses of peers' servers, for mesh gateways.
	PeeringServers = Read[wire.DCSpecificRequest, wire.IndexedPeerServers]{"Peering.Servers", AnyDC, peeringServers}
	// TrustBundles returns the peers' CA roots, for proxies.
	TrustBundles = Read[wire.TrustBundleRequest, wire.IndexedTrustBundles]{"Peering.TrustBundles", AnyDC, trustBundles}
	// ExportedServicesForPeer returns the names of the services exported to a peer.
	ExportedServicesForPeer = Read[wire.ServiceDumpRequest, wire.IndexedServiceList]{"Internal.ExportedServicesForPeer", AnyDC, exportedServicesForPeer}
	// ExportedPeeredServices returns the same for every peer that has exports.
	ExportedPeeredServices = Read[wire.DCSpecificRequest, wire.IndexedExportedServiceList]{"Internal.ExportedPeeredServices", AnyDC, exportedPeeredServices}
	// ImportedServices returns the services imported from all peers.
	ImportedServices = Read[wire.DCSpecificRequest, wire.IndexedPeeredServiceList]{"Peering.ImportedServices", AnyDC, importedServices}
)

func importedServices(env *Env, _ *wire.DCSpecificRequest, reply *wire.IndexedPeeredServiceList) error {
	if err := env.may(acl.MeshRead); err != nil {
		return err
	}
	reply.Index, reply.Services = env.View.ImportedServices(env.Watch)
	return nil
}

func peeringList(env *Env, args *wire.DCSpecificRequest, reply *wire.IndexedPeerings) error {
	if err := env.may(acl.PeeringRead); err != nil {
		return err
	}
	index, all := env.View.PeeringsNamed(env.Watch, args.PeerName)
	reply.Index, reply.ManualAddresses = index, map[string][]string{}
	for _, p := range all {
		reply.Peerings, reply.ManualAddresses[p.ID] = append(reply.Peerings, p.Shown()), p.ManualServerAddresses
	}
	return nil
}

func peeringServers(env *Env, _ *wire.DCSpecificRequest, reply *wire.IndexedPeerServers) error {
	if err := env.may(acl.PeeringRead); err != nil {
		return err
	}
	index, all := env.View.Peerings(env.Watch)
	reply.Index = index
	for _, p := range all {
		switch {
		case p.Ended():
		case p.Dials():
			reply.Peers = append(reply.Peers, wire.PeerServers{Peer: p.Name, ServerName: p.PeerServerName, Addresses: p.Addresses()})
		default:
			reply.Dialed = true
		}
	}
	return nil
}

func trustBundles(env *Env, args *wire.TrustBundleRequest, reply *wire.IndexedTrustBundles) error {
	needed := acl.ServiceWriteAny
	if args.ServiceName != "" {
		needed = acl.ServiceWrite(args.ServiceName)
	}
	if err := env.may(needed); err != nil {
		return err
	}
	reply.Index, reply.Bundles = trustedBundles(env, args.ServiceName)
	if args.PeerName != "" {
		reply.Bundles = slices.DeleteFunc(reply.Bundles, func(b *wire.TrustBundle) bool { return b.PeerName != args.PeerName })
	}
	return nil
}

// trustedBundles returns the bundles that a service's proxies trust, or all usable ones if service is empty.
func trustedBundles(env *Env, service string) (index uint64, bundles []*wire.TrustBundle) {
	index, bundles = env.View.TrustBundles(env.Watch)
	if len(bundles) > 0 {
		changed, roots, config := env.View.CARoots(env.Watch)
		index, bundles = max(index, changed), connectca.BindBundles(connectca.OwnDomains(roots, config), bundles)
	}
	if service != "" && len(bundles) > 0 {
		changed, peers := env.View.PeersOf(env.Watch, service, env.Datacenter)
		index, bundles = max(index, changed), slices.DeleteFunc(bundles, func(b *wire.TrustBundle) bool { return !slices.Contains(peers, b.PeerName) })
	}
	return index, bundles
}

func exportedServicesForPeer(env *Env, args *wire.ServiceDumpRequest, reply *wire.IndexedServiceList) error {
	if args.PeerName == "" {
		return errors.New("must provide PeerName")
	}
	reply.Services = exportedTo(env, args.PeerName, &reply.QueryMeta)
	return nil
}

func exportedPeeredServices(env *Env, _ *wire.DCSpecificRequest, reply *wire.IndexedExportedServiceList) error {
	index, all := env.View.Peerings(env.Watch)
	reply.Index, reply.Services = index, map[string][]wire.ServiceName{}
	for _, p := range all {
		if names := exportedTo(env, p.Name, &reply.QueryMeta); len(names) > 0 && !p.Ended() {
			reply.Services[p.Name] = names
		}
	}
	return nil
}

// exportedTo returns the services exported to a peer that the caller may see.
func exportedTo(env *Env, peer string, meta *wire.QueryMeta) []wire.ServiceName {
	index, names := env.View.ExportedTo(env.Watch, peer)
	meta.Index = max(meta.Index, index)
	if env.allows(acl.MeshWrite) { // operators see the whole list
		return names
	}
	return visible(env, meta, names, func(a acl.Rights, s wire.ServiceName) bool { return a.Allows(acl.ServiceRead(s.Name)) })
}

// The reads that the leader watches to keep a peer up to date. They are not in Methods, so no other agent can call them.
var (
	// PeerExports returns the services that are exported to a peer.
	PeerExports = Read[wire.DCSpecificRequest, wire.PeerExports]{"Peering.Exports", AnyDC, func(env *Env, args *wire.DCSpecificRequest, reply *wire.PeerExports) error {
		reply.Index, reply.Services = env.View.Exports(env.Watch, args.PeerName, env.Datacenter)
		return env.may(acl.PeeringRead)
	}}
	// PeerGateways returns the mesh gateways through which peers reach these services.
	PeerGateways = Read[wire.DCSpecificRequest, wire.IndexedCheckServiceNodes]{"Peering.Gateways", AnyDC, func(env *Env, _ *wire.DCSpecificRequest, reply *wire.IndexedCheckServiceNodes) error {
		reply.Index, reply.Nodes = env.View.MeshGateways(env.Watch)
		return env.may(acl.PeeringRead)
	}}
	// PeerAddresses returns the addresses at which peers reach the servers.
	PeerAddresses = Read[wire.DCSpecificRequest, wire.IndexedAddresses]{"Peering.Addresses", AnyDC, func(env *Env, _ *wire.DCSpecificRequest, reply *wire.IndexedAddresses) error {
		reply.Index, reply.Addresses = env.View.AddressesForPeers(env.Watch)
		return env.may(acl.PeeringRead)
	}}
)
