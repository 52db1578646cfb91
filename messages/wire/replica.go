package wire

import "errors"

// The methods of this file are ours: with them, client agents copy the catalog from a
// server, so that they can answer DNS queries themselves. Consul's servers do not have
// these methods.

// ErrNoReplicas is returned when all servers of the datacenter are Consul's.
var ErrNoReplicas = errors.New("all servers run Consul, whose catalog cannot be copied")

// ReplicaSnapshotRequest asks for a page of nodes, with their services and checks.
// The page begins with the node that follows After.
type ReplicaSnapshotRequest struct {
	Datacenter string
	After      string // name of a node; empty: begin with the first
	QueryOptions
}

// RequestDatacenter implements Request.
func (r *ReplicaSnapshotRequest) RequestDatacenter() string { return r.Datacenter }

// ReplicaSnapshot is a page of the catalog.
type ReplicaSnapshot struct {
	Records []*RegisterRequest // with their raft indexes
	Next    string             // the After of the next request; empty on the last page
	QueryMeta
}

// ReplicaChangesRequest asks for the log entries that have changed the catalog after
// MinQueryIndex. If there is none, the server waits for one.
type ReplicaChangesRequest struct {
	Datacenter string
	QueryOptions
}

// RequestDatacenter implements Request.
func (r *ReplicaChangesRequest) RequestDatacenter() string { return r.Datacenter }

// ReplicaChanges holds log entries in order, and their indexes. Index is that of the
// last one.
type ReplicaChanges struct {
	// TooOld reports that the server no longer has all the changes since
	// MinQueryIndex. The client must start again with a ReplicaSnapshotRequest.
	TooOld bool
	More   bool // there are newer changes already
	// UpTo is an index up to which there are no other changes than these; 0: not known. A replica that asks for what is newer
	// can go on with a server that has started from a snapshot.
	UpTo    uint64
	Indexes []uint64
	Entries [][]byte
	QueryMeta
}
