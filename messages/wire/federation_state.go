package wire

import (
	"slices"
	"time"
)

// FederationState lists the mesh gateways of a datacenter, for all other datacenters.
type FederationState struct {
	Datacenter         string
	MeshGateways       CheckServiceNodes
	UpdatedAt          time.Time
	PrimaryModifyIndex uint64 // the index in the primary datacenter
	RaftIndex
}

// FederationStateOp is an operation on federation states.
type FederationStateOp string

// The operations on federation states.
const (
	FederationStateUpsert FederationStateOp = "upsert"
	FederationStateDelete FederationStateOp = "delete"
)

// FederationStateRequest writes or deletes a federation state. It is a log entry of type
// FederationStateRequestType, and also the record of a federation state in a snapshot.
type FederationStateRequest struct {
	Datacenter string
	Op         FederationStateOp
	State      *FederationState
	WriteRequest
}

// RequestDatacenter implements Request.
func (r *FederationStateRequest) RequestDatacenter() string { return r.Datacenter }

// IndexedFederationStates answers FederationState.List.
type IndexedFederationStates struct {
	States []*FederationState
	QueryMeta
}

// FederationStateQuery asks for the state of Datacenter, as TargetDatacenter has it.
type FederationStateQuery struct {
	Datacenter       string
	TargetDatacenter string
	QueryOptions
}

// RequestDatacenter implements Request.
func (q *FederationStateQuery) RequestDatacenter() string { return q.TargetDatacenter }

// FederationStateResponse answers FederationState.Get.
type FederationStateResponse struct {
	State *FederationState // nil: there is none
	QueryMeta
}

// DatacenterIndexedCheckServiceNodes answers FederationState.ListMeshGateways.
type DatacenterIndexedCheckServiceNodes struct {
	DatacenterNodes map[string]CheckServiceNodes
	QueryMeta
}

// FederatesServers reports whether a mesh gateway also passes on the connections between servers.
func (s *NodeService) FederatesServers() bool { return s.Meta[MetaWANFederationKey] == "1" }

// Complete reports whether an instance has all of its parts. One from another datacenter may lack any.
func (n *CheckServiceNode) Complete() bool {
	return n.Node != nil && n.Service != nil && !slices.Contains(n.Checks, nil)
}
