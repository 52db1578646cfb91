package mesh

import (
	"maps"
	"slices"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

// peers returns the cluster peers that a service is exported to, or all peers if service is empty.
func (res *watchResults) peers(service string) []*proxy.Peer {
	if all := need[[]*proxy.Peer](res, peersOf{service}); all != nil {
		return *all
	}
	return nil
}

// peer returns a cluster peer, or nil while its trust bundle is unknown.
func (res *watchResults) peer(name string) *proxy.Peer {
	all := res.peers("")
	if i := slices.IndexFunc(all, func(p *proxy.Peer) bool { return p.Name == name }); i >= 0 {
		return all[i]
	}
	return nil
}

// imported returns the target for a peer's service. Traffic always passes through the peer's mesh gateways and, in local mode,
// through this datacenter's first. The target is empty while the peer is unknown.
func (res *watchResults) imported(snap *proxy.Snapshot, service, peer string, mode api.MeshGatewayMode) *proxy.Target {
	t := &proxy.Target{Peer: res.peer(peer)}
	if t.Peer == nil {
		return t
	}
	t.Instances = need[proxy.Instances](res, importedInstancesOf{service, peer})
	if mode == api.MeshGatewayModeLocal {
		res.throughGateways(t, snap.Datacenter, false)
	}
	return t
}

// peerUpstream returns an upstream imported from a peer, or nil while the peer is unknown. It has no local discovery chain.
func (res *watchResults) peerUpstream(snap *proxy.Snapshot, settings *wire.Upstream) *proxy.Upstream {
	t := res.imported(snap, settings.DestinationName, settings.DestinationPeer, api.MeshGatewayMode(settings.MeshGateway.Mode))
	if t.Peer == nil {
		res.omit(snap, upstreamID(settings), settings, peersOf{})
		return nil
	}
	return &proxy.Upstream{ID: upstreamID(settings), Settings: settings, Targets: map[string]*proxy.Target{"": t}}
}

// importedServices returns the mesh services imported from peers.
func (res *watchResults) importedServices() []wire.PeeredServiceName {
	if all := need[wire.IndexedPeeredServiceList](res, imports{}); all != nil {
		return all.Services
	}
	return nil
}

// implicitImports returns the imported services that a transparent proxy reaches by virtual IP. Only the peer knows their
// intentions, so all of them are upstreams.
func (res *watchResults) implicitImports(snap *proxy.Snapshot) (all []*proxy.Upstream) {
	for _, s := range res.importedServices() {
		if settings := res.implicitSettings(snap, s.ServiceName.Name, s.Peer); !hasListener(settings) {
			if u := res.peerUpstream(snap, settings); u != nil {
				u.Implicit, u.Addressed = true, u.Targets[""].Instances
				all = append(all, u)
			}
		}
	}
	return all
}

// addPeering adds imports, exports and peer servers to a mesh gateway's snapshot.
func (res *watchResults) addPeering(snap *proxy.Snapshot) {
	for _, s := range res.importedServices() {
		snap.Mesher.Imports = append(snap.Mesher.Imports, res.imported(snap, s.ServiceName.Name, s.Peer, api.MeshGatewayModeRemote))
	}
	if snap.PeersThroughGateways() {
		if all := need[[]proxy.PeerServers](res, serversOfPeers{}); all != nil {
			snap.Mesher.PeerServers = *all
		}
	}
	exported := need[wire.IndexedExportedServiceList](res, exports{})
	if exported == nil {
		return
	}
	byService := map[string][]*proxy.Peer{}
	for _, name := range slices.Sorted(maps.Keys(exported.Services)) {
		if peer := res.peer(name); peer != nil {
			for _, s := range exported.Services[name] {
				byService[s.Name] = append(byService[s.Name], peer)
			}
		}
	}
	for _, service := range slices.Sorted(maps.Keys(byService)) {
		res.export(snap, service, byService[service])
	}
}

// export adds a service that peers reach through a mesh gateway, if it has an instance in the mesh.
func (res *watchResults) export(snap *proxy.Snapshot, service string, peers []*proxy.Peer) {
	type exported struct{ service string }
	u := res.upstream(snap, service, cached(res, exported{service}, func() *wire.Upstream { return &wire.Upstream{DestinationName: service} }))
	if u == nil {
		return
	}
	for id, t := range u.Chain.Targets {
		if t.Peer != "" { // imported services are not re-exported
			u.Targets[id] = &proxy.Target{Instances: noInstances}
		}
	}
	if !slices.ContainsFunc(slices.Collect(maps.Values(u.Targets)), func(t *proxy.Target) bool { return t.Instances != nil && len(t.Instances.Nodes) > 0 }) {
		return
	}
	if proxy.IsHTTP(u.Chain.Protocol) {
		if snap.Mesher.Leaf = need[wire.IssuedCert](res, leafOf{meshGateway: true}); snap.Mesher.Leaf == nil {
			return
		}
	}
	e := &proxy.Export{Upstream: u.ID, Peers: peers}
	for _, p := range peers {
		e.Names = append(e.Names, snap.ExportedSNI(service, p.Name))
	}
	snap.Upstreams, snap.Mesher.Exports = append(snap.Upstreams, u), append(snap.Mesher.Exports, e)
}
