package state

import (
	"slices"
	"strconv"
	"strings"

	"github.com/hashicorp/consul/api"
	"github.com/hashicorp/go-memdb"

	"github.com/actor-consul/consul/messages/wire"
)

// recordOf returns the fields of a row as a struct. A field of the wrong type, which no server writes, ends the conversion.
func recordOf[T any](row *peerRow) *T {
	if row == nil {
		return nil
	}
	v, format := new(T), wire.PeeringRecords[row.Type]
	_ = format.Unmarshal(format.Encode(row.Fields), v)
	return v
}

// recordsOf returns the rows of a type as structs, sorted by their IDs.
func recordsOf[T any](q *Queries, ws memdb.WatchSet, t wire.MessageType) (uint64, []*T) {
	ch, rows := scanWatch[peerRow](q.tx, tablePeerings, byID+prefixOf, t.String(), "")
	watch(ws, ch)
	var all []*T
	for row := range rows {
		all = append(all, recordOf[T](row))
	}
	return max(q.maxIndex(tablePeerings), 1), all
}

// Peerings returns the peerings with other clusters, sorted by name.
func (q *Queries) Peerings(ws memdb.WatchSet) (uint64, []*wire.Peering) {
	index, all := recordsOf[wire.Peering](q, ws, wire.PeeringWriteType)
	slices.SortFunc(all, func(a, b *wire.Peering) int { return strings.Compare(a.Name, b.Name) })
	return index, all
}

// PeeringsNamed is like Peerings, but returns only the peering with a name, unless the name is empty.
func (q *Queries) PeeringsNamed(ws memdb.WatchSet, name string) (index uint64, found []*wire.Peering) {
	if name == "" {
		return q.Peerings(ws)
	}
	if p := q.PeeringNamed(name); p != nil {
		found = append(found, p)
	}
	ch, _ := scanWatch[peerRow](q.tx, tablePeerings, byID+prefixOf, wire.PeeringWriteType.String(), "")
	watch(ws, ch)
	return max(q.maxIndex(tablePeerings), 1), found
}

// Peering returns the peering with an ID, or nil.
func (q *Queries) Peering(id string) *wire.Peering {
	return recordOf[wire.Peering](q.peerRow(wire.PeeringWriteType, id))
}

// PeeringNamed returns the peering with a name, or nil.
func (q *Queries) PeeringNamed(name string) *wire.Peering {
	return recordOf[wire.Peering](q.peeringNamed(name))
}

// PeeringSecrets returns the secrets of the peering with an ID.
func (q *Queries) PeeringSecrets(id string) (secrets wire.SecretsStep) {
	if row := q.peerRow(wire.PeeringSecretsWriteType, id); row != nil {
		secrets.EstablishmentSecret = peerText(row.Fields, "Establishment", "SecretID")
		secrets.PendingStreamSecret = peerText(row.Fields, "Stream", "PendingSecretID")
		secrets.ActiveStreamSecret = peerText(row.Fields, "Stream", "ActiveSecretID")
	}
	return secrets
}

// TrustBundle returns a peer's CA roots, or nil if it has sent none.
func (q *Queries) TrustBundle(peer string) *wire.TrustBundle {
	return recordOf[wire.TrustBundle](q.peerRow(wire.PeeringTrustBundleWriteType, peer))
}

// TrustBundles returns the CA roots of all peers, sorted by peer name.
func (q *Queries) TrustBundles(ws memdb.WatchSet) (uint64, []*wire.TrustBundle) {
	return recordsOf[wire.TrustBundle](q, ws, wire.PeeringTrustBundleWriteType)
}

// PeersThroughGateways reports whether this cluster's servers and its peers' reach each other through mesh gateways.
func (q *Queries) PeersThroughGateways(ws memdb.WatchSet) bool {
	_, entry := q.ConfigEntry(ws, api.MeshConfig, api.MeshConfigMesh)
	mesh, _ := wire.PlainEntry(entry).(*api.MeshConfigEntry)
	return mesh != nil && mesh.Peering != nil && mesh.Peering.PeerThroughMeshGateways
}

// GatewayAddresses returns the addresses of the mesh gateways, for other clusters (wan) or for this one.
func (q *Queries) GatewayAddresses(ws memdb.WatchSet, wan bool) []string {
	_, gateways := q.MeshGateways(ws)
	return addressesOf(gateways, func(n *wire.CheckServiceNode) (string, int) { return n.BestAddress(wan) })
}

// AddressesForPeers returns the addresses at which peers reach the servers of this cluster.
func (q *Queries) AddressesForPeers(ws memdb.WatchSet) (uint64, []string) {
	index := q.maxIndex(tableServices, tableNodes, tableChecks, tableConfigEntries)
	if q.PeersThroughGateways(ws) {
		return index, q.GatewayAddresses(ws, true)
	}
	_, servers := q.CheckServiceNodes(ws, wire.ConsulServiceName)
	return index, addressesOf(servers, func(n *wire.CheckServiceNode) (string, int) {
		port, _ := strconv.Atoi(n.Service.Meta["grpc_tls_port"])
		return n.Node.BestAddress(true), port
	})
}

// addressesOf returns the addresses of the instances that have a port and are not critical. If all are critical, it returns all of them.
func addressesOf(instances wire.CheckServiceNodes, of func(*wire.CheckServiceNode) (string, int)) []string {
	var healthy, critical []string
	for i := range instances {
		host, port := of(&instances[i])
		if strings.Contains(host, ":") {
			host = "[" + host + "]"
		}
		switch address := host + ":" + strconv.Itoa(port); {
		case port <= 0:
		case wire.HealthFilterNotCritical.Allows(instances[i].Checks):
			healthy = append(healthy, address)
		default:
			critical = append(critical, address)
		}
	}
	if len(healthy) == 0 {
		return critical
	}
	return healthy
}
