package wire

import (
	"maps"
	"slices"
	"time"

	"github.com/hashicorp/consul/api"
)

// Consul's agents query servers about peerings over gRPC, on port 8300.

// PeeringService is the name of that service.
const PeeringService = "hashicorp.consul.internal.peering.PeeringService"

// The formats of its requests, for a PeeringRequest or a TrustBundleRequest.
var (
	GenerateTokenFormat = ProtoMessage{1: {Name: "PeerName"}, 2: protoPartition, 5: {Name: "Meta"}, 6: {Name: "ServerExternalAddresses"}}
	EstablishFormat     = ProtoMessage{1: {Name: "PeerName"}, 2: {Name: "PeeringToken"}, 3: protoPartition, 4: {Name: "Meta"}}
	PeerNameFormat      = ProtoMessage{1: {Name: "PeerName"}, 2: protoPartition}
	PeeringListFormat   = ProtoMessage{1: protoPartition}
	ServiceBundleFormat = ProtoMessage{1: {Name: "ServiceName"}, 2: protoNamespace, 3: protoPartition, 4: {Name: "Kind"}}
)

// PeeringResponse is the response to a read of peerings or trust bundles. A read of a single one has the same format, with at most
// one element.
type PeeringResponse struct {
	Peerings []*LivePeering
	Bundles  []*TrustBundle
	Index    uint64
}

// LivePeering is a peering with its stream status.
type LivePeering struct {
	Peering
	StreamStatus struct {
		ImportedServices, ExportedServices   []string
		LastHeartbeat, LastReceive, LastSend *Timestamp
	}
}

// The formats of a PeeringResponse.
var (
	PeeringsFormat = ProtoMessage{1: {Name: "Peerings", Message: livePeering()}, 2: {Name: "Index"}}
	BundlesFormat  = ProtoMessage{1: {Name: "Index"}, 2: {Name: "Bundles", Message: TrustBundleMessage}}
)

func livePeering() ProtoMessage {
	m := maps.Clone(PeeringMessage)
	m[13] = ProtoField{Name: "StreamStatus", Message: ProtoMessage{
		1: {Name: "ImportedServices"}, 2: {Name: "ExportedServices"},
		3: {Name: "LastHeartbeat", Message: peeringTime}, 4: {Name: "LastReceive", Message: peeringTime}, 5: {Name: "LastSend", Message: peeringTime},
	}}
	return m
}

// LivePeeringOf converts a peering from its HTTP API form to its gRPC form.
func LivePeeringOf(p *api.Peering) *LivePeering {
	stamp := func(t *time.Time) *Timestamp {
		if t == nil {
			return nil
		}
		return TimestampOf(*t)
	}
	live := &LivePeering{Peering: Peering{
		ID: p.ID, Name: p.Name, Meta: p.Meta, State: PeeringState(slices.Index(PeeringStates, p.State)), DeletedAt: stamp(p.DeletedAt),
		Remote: &PeerRemote{Partition: p.Remote.Partition, Datacenter: p.Remote.Datacenter, Locality: (*Locality)(p.Remote.Locality)},
		PeerID: p.PeerID, PeerCAPems: p.PeerCAPems, PeerServerName: p.PeerServerName, PeerServerAddresses: p.PeerServerAddresses,
		RaftIndex: RaftIndex{CreateIndex: p.CreateIndex, ModifyIndex: p.ModifyIndex},
	}}
	to, from := &live.StreamStatus, p.StreamStatus
	to.ImportedServices, to.ExportedServices = from.ImportedServices, from.ExportedServices
	to.LastHeartbeat, to.LastReceive, to.LastSend = stamp(from.LastHeartbeat), stamp(from.LastReceive), stamp(from.LastSend)
	return live
}
