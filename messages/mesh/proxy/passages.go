package proxy

import (
	"slices"
	"strconv"

	"github.com/actor-consul/consul/messages/wire"
)

// Passage says where a mesh gateway passes on the connections that ask for some server names. It does not open their TLS.
type Passage struct {
	// Pool has instances with their health. Its SNI names the passage. Without Instances, connections go to Hosts.
	Pool
	Hosts []Host
	// Names are the server names, which may begin with "*.". Clients may always ask for the SNI of the pool.
	Names []string
	// Kind and Place describe a passage with Names in metrics. Without a Place, its SNI does.
	Kind, Place string
	Remote      bool // it leaves this network
}

// Host is an address whose health is not known.
type Host struct {
	Address string
	Port    int
}

// Passages returns where a mesh gateway leads, apart from the services of its own datacenter and its exports.
func (d *Description) Passages() (all []Passage) {
	for _, other := range d.Mesher.Datacenters {
		names := []string{other.Name + ".internal." + d.Roots.TrustDomain}
		if d.Service.FederatesServers() {
			names = append(names, d.serverName(other.Name))
		}
		for _, name := range names {
			all = append(all, Passage{Pool: Pool{SNI: name, Instances: other.Gateways}, Names: []string{"*." + name}, Kind: "remote", Place: other.Name, Remote: true})
		}
	}
	if d.Mesher.Servers != nil && d.Service.FederatesServers() {
		all = append(all, d.toServers()...)
	}
	if d.Mesher.Servers != nil && d.PeersThroughGateways() {
		all = append(all, d.fromPeers()...)
	}
	taken := map[string]bool{} // two peerings may lead to one cluster; of two passages with one name, the first counts
	return slices.DeleteFunc(append(all, d.toPeers()...), func(p Passage) bool {
		defer func() { taken[p.SNI] = true }()
		return taken[p.SNI]
	})
}

// PeersThroughGateways reports whether the servers of cluster peers reach each other through mesh gateways.
func (d *Description) PeersThroughGateways() bool {
	return d.Mesh != nil && d.Mesh.Peering != nil && d.Mesh.Peering.PeerThroughMeshGateways
}

// serverName returns the name in the certificates of the servers of a datacenter.
func (d *Description) serverName(datacenter string) string {
	return "server." + datacenter + "." + d.Mesher.Domain
}

// toServers returns a passage to each server of this datacenter, and one to any of them.
func (d *Description) toServers() (all []Passage) {
	anyOne := Passage{Pool: Pool{SNI: d.serverName(d.Datacenter)}}
	for i := range d.Mesher.Servers.Nodes {
		n := &d.Mesher.Servers.Nodes[i]
		host, name := d.hostOf(n, n.Service.Port), n.Node.Node+"."+anyOne.SNI
		all = append(all, Passage{Pool: Pool{SNI: name}, Hosts: []Host{host}, Names: []string{name}, Kind: "local_server", Place: d.Datacenter})
		anyOne.Hosts = append(anyOne.Hosts, host)
	}
	return append(all, anyOne)
}

// fromPeers returns the passage on which the servers of peers reach those that can lead this datacenter, if there are any.
func (d *Description) fromPeers() []Passage {
	name := "server." + d.Datacenter + ".peering." + d.Roots.TrustDomain
	p := Passage{Pool: Pool{SNI: name}, Names: []string{name}, Kind: "local_peering_server", Place: d.Datacenter}
	for i := range d.Mesher.Servers.Nodes {
		n := &d.Mesher.Servers.Nodes[i]
		if port, err := strconv.ParseUint(n.Service.Meta["grpc_tls_port"], 10, 16); err == nil && n.Service.Meta["read_replica"] != "true" {
			p.Hosts = append(p.Hosts, d.hostOf(n, int(port)))
		}
	}
	if len(p.Hosts) == 0 {
		return nil
	}
	return []Passage{p}
}

func (d *Description) hostOf(n *wire.CheckServiceNode, port int) Host {
	address, _ := AddressOf(n, d.Datacenter)
	return Host{address, port}
}
