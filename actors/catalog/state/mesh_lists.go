package state

import (
	"time"

	"github.com/hashicorp/consul/api"
	"github.com/hashicorp/go-memdb"

	"github.com/actor-consul/consul/messages/wire"
)

// What servers of Consul have stored about other datacenters and clusters, for those who list it.

// Peerings returns the peerings with other clusters, sorted by ID.
func (q *Queries) Peerings(ws memdb.WatchSet) (uint64, []*api.Peering) {
	ch, all := scanWatch[peerRow](q.tx, tablePeerings, byID+prefixOf, wire.PeeringWriteType.String(), "")
	watch(ws, ch)
	var index uint64
	var list []*api.Peering
	for row := range all {
		p := shownPeering(row.Fields)
		index, list = max(index, p.ModifyIndex), append(list, p)
	}
	return max(index, 1), list
}

// DialedByPeers reports whether other clusters have tokens with which they connect to this one.
func (q *Queries) DialedByPeers() bool {
	for row := range scan[peerRow](q.tx, tablePeerings, byID+prefixOf, wire.PeeringWriteType.String(), "") {
		if isActivePeering(row.Fields) && !dials(row.Fields) {
			return true
		}
	}
	return false
}

func shownPeering(fields map[string]any) *api.Peering {
	p := &api.Peering{
		ID: peerText(fields, "ID"), Name: peerText(fields, "Name"), State: api.PeeringState(peeringStates[peerState(fields)]),
		PeerID: peerText(fields, "PeerID"), PeerServerName: peerText(fields, "PeerServerName"),
		PeerCAPems: texts(fields["PeerCAPems"]), PeerServerAddresses: texts(fields["PeerServerAddresses"]),
		CreateIndex: peerNumber(fields, "CreateIndex"), ModifyIndex: peerNumber(fields, "ModifyIndex"),
	}
	if remote, ok := fields["Remote"].(map[string]any); ok {
		p.Remote.Partition, p.Remote.Datacenter = peerText(remote, "Partition"), peerText(remote, "Datacenter")
	}
	if isDeleted(fields) {
		at, _ := fields["DeletedAt"].(map[string]any)
		t := time.Unix(int64(peerNumber(at, "Seconds")), int64(peerNumber(at, "Nanos"))).UTC() //nolint:gosec // a time of this century
		p.DeletedAt = &t
	}
	return p
}

// texts returns the texts of a list.
func texts(list any) (all []string) {
	items, _ := list.([]any)
	for _, item := range items {
		if text, ok := item.(string); ok {
			all = append(all, text)
		}
	}
	return all
}
