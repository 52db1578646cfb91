package mesh

import (
	"context"
	"net"
	"strconv"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/messages/wire"
)

// peersOf watches the cluster peers that a service is exported to, or all peers if service is empty. The result is sorted by name.
type peersOf struct{ service string }

func (dep peersOf) watch(ctx context.Context, s *source, deliver func(any, error)) {
	read(ctx, s, s.caller, endpoint.TrustBundles, &wire.TrustBundleRequest{Datacenter: s.Datacenter, ServiceName: dep.service}, func(reply *wire.IndexedTrustBundles) any {
		var all []*proxy.Peer
		for _, b := range reply.Bundles {
			all = append(all, &proxy.Peer{Name: b.PeerName, TrustDomain: b.TrustDomain, Roots: b.RootPEMs})
		}
		return &all
	}, deliver)
}

// imports watches the mesh services imported from peers.
type imports struct{}

func (imports) watch(ctx context.Context, s *source, deliver func(any, error)) {
	read(ctx, s, s.caller, endpoint.PeeredUpstreams, &wire.DCSpecificRequest{Datacenter: s.Datacenter}, nil, deliver)
}

// importedInstancesOf watches the instances of an imported service, which are the peer's mesh gateways.
type importedInstancesOf struct{ service, peer string }

func (dep importedInstancesOf) watch(ctx context.Context, s *source, deliver func(any, error)) {
	args := &wire.ServiceSpecificRequest{Datacenter: s.Datacenter, ServiceName: dep.service, PeerName: dep.peer, Connect: true}
	read(ctx, s, s.caller, endpoint.HealthServiceNodes, args, func(reply *wire.IndexedCheckServiceNodes) any { return &proxy.Instances{Nodes: reply.Nodes} }, deliver)
}

// exports watches the services exported to each peer.
type exports struct{}

func (exports) watch(ctx context.Context, s *source, deliver func(any, error)) {
	read(ctx, s, s.caller, endpoint.ExportedPeeredServices, &wire.DCSpecificRequest{Datacenter: s.Datacenter}, nil, deliver)
}

// serversOfPeers watches the servers of the peers that this cluster dials. The result is a list.
type serversOfPeers struct{}

func (serversOfPeers) watch(ctx context.Context, s *source, deliver func(any, error)) {
	read(ctx, s, s.caller, endpoint.PeeringServers, &wire.DCSpecificRequest{Datacenter: s.Datacenter}, func(reply *wire.IndexedPeerServers) any {
		var all []proxy.PeerServers
		for _, p := range reply.Peers {
			if hosts := hostsOf(p.Addresses); len(hosts) > 0 && p.ServerName != "" {
				all = append(all, proxy.PeerServers{Name: p.ServerName, Hosts: hosts})
			}
		}
		return &all
	}, deliver)
}

// hostsOf parses HOST:PORT addresses, skipping invalid ones.
func hostsOf(addresses []string) (all []proxy.Host) {
	for _, address := range addresses {
		host, text, _ := net.SplitHostPort(address)
		if port, err := strconv.ParseUint(text, 10, 16); err == nil && host != "" {
			all = append(all, proxy.Host{Address: host, Port: int(port)})
		}
	}
	return all
}
