package proxy

import (
	"slices"
	"strconv"

	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// SNIRoute tells a mesh gateway where to forward connections with certain server names, without terminating TLS.
type SNIRoute struct {
	// Pool holds the instances and their health, and its SNI names the route. Without Instances, connections go to Hosts.
	Pool
	Hosts []Host
	// Names lists the server names, which may begin with "*.". The pool's SNI also always matches.
	Names []string
	// Kind and Datacenter label a route with Names in metrics. Without a Datacenter, its SNI is used.
	Kind, Datacenter string
	Remote           bool // it leaves this network
}

// Host is an address without health information.
type Host struct {
	Address string
	Port    int
}

// SNIRoutes returns a mesh gateway's routes, except those to local and exported services.
func (snap *Snapshot) SNIRoutes() (all []SNIRoute) {
	for _, other := range snap.Mesher.Datacenters {
		names := []string{identity.DatacenterSNI(other.Name, snap.Roots.TrustDomain)}
		if snap.Service.FederatesServers() {
			names = append(names, snap.serverName(other.Name))
		}
		for _, name := range names {
			all = append(all, SNIRoute{Pool: Pool{SNI: name, Instances: other.Gateways}, Names: []string{"*." + name}, Kind: "remote", Datacenter: other.Name, Remote: true})
		}
	}
	if snap.Mesher.Servers != nil && snap.Service.FederatesServers() {
		all = append(all, snap.toServers()...)
	}
	if snap.Mesher.Servers != nil && snap.PeersThroughGateways() {
		all = append(all, snap.fromPeers()...)
	}
	taken := map[string]bool{} // two peerings may lead to one cluster; the first route with a given SNI wins
	return slices.DeleteFunc(append(all, snap.toPeers()...), func(p SNIRoute) bool {
		defer func() { taken[p.SNI] = true }()
		return taken[p.SNI]
	})
}

// PeersThroughGateways reports whether the servers of cluster peers reach each other through mesh gateways.
func (snap *Snapshot) PeersThroughGateways() bool {
	return snap.Mesh != nil && snap.Mesh.Peering != nil && snap.Mesh.Peering.PeerThroughMeshGateways
}

// serverName returns the name in a datacenter's server certificates.
func (snap *Snapshot) serverName(datacenter string) string {
	return "server." + datacenter + "." + snap.Mesher.Domain
}

// toServers returns a route to each server in this datacenter, and one to any of them.
func (snap *Snapshot) toServers() (all []SNIRoute) {
	anyOne := SNIRoute{Pool: Pool{SNI: snap.serverName(snap.Datacenter)}}
	for i := range snap.Mesher.Servers.Nodes {
		n := &snap.Mesher.Servers.Nodes[i]
		host, name := snap.hostOf(n, n.Service.Port), n.Node.Node+"."+anyOne.SNI
		all = append(all, SNIRoute{Pool: Pool{SNI: name}, Hosts: []Host{host}, Names: []string{name}, Kind: "local_server", Datacenter: snap.Datacenter})
		anyOne.Hosts = append(anyOne.Hosts, host)
	}
	return append(all, anyOne)
}

// fromPeers returns the route from peers' servers to this datacenter's voting servers, if there are any.
func (snap *Snapshot) fromPeers() []SNIRoute {
	name := identity.PeeringSNI(snap.Datacenter, snap.Roots.TrustDomain)
	p := SNIRoute{Pool: Pool{SNI: name}, Names: []string{name}, Kind: "local_peering_server", Datacenter: snap.Datacenter}
	for i := range snap.Mesher.Servers.Nodes {
		n := &snap.Mesher.Servers.Nodes[i]
		if port, err := strconv.ParseUint(n.Service.Meta["grpc_tls_port"], 10, 16); err == nil && n.Service.Meta["read_replica"] != "true" {
			p.Hosts = append(p.Hosts, snap.hostOf(n, int(port)))
		}
	}
	if len(p.Hosts) == 0 {
		return nil
	}
	return []SNIRoute{p}
}

func (snap *Snapshot) hostOf(n *wire.CheckServiceNode, port int) Host {
	address, _ := AddressOf(n, snap.Datacenter)
	return Host{address, port}
}
