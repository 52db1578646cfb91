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
	Partial    bool   // the client accepts a replica of only the rows that its token may read
	QueryOptions
}

// RequestDatacenter implements Request.
func (r *ReplicaSnapshotRequest) RequestDatacenter() string { return r.Datacenter }

// ReplicaSnapshot is a page of the catalog.
type ReplicaSnapshot struct {
	Records []*RegisterRequest // with their raft indexes
	Next    string             // the After of the next request; empty on the last page
	Scope   uint64             // identifies the ACL rules that have selected the records; 0: none were omitted
	QueryMeta
}

// ReplicaChangesRequest asks for the changes of the catalog after MinQueryIndex. If there is none, the server waits for one.
type ReplicaChangesRequest struct {
	Datacenter string
	Digest     uint64 // of the replica at MinQueryIndex; 0: the server does not compare it
	Partial    bool   // as in ReplicaSnapshotRequest
	Scope      uint64 // of the replica's pages
	QueryOptions
}

// RequestDatacenter implements Request.
func (r *ReplicaChangesRequest) RequestDatacenter() string { return r.Datacenter }

// ReplicaChanges holds changes in order, and their indexes. Index is that of the last one.
//
// Each entry is a transaction of unconditional operations that hold the rows as the server has stored them.
type ReplicaChanges struct {
	// TooOld reports that the server cannot continue from MinQueryIndex. The client must start again with a
	// ReplicaSnapshotRequest.
	TooOld bool
	// Differs is set with TooOld if the server's catalog had a different digest at MinQueryIndex than the request says.
	Differs bool
	// Latest is set with TooOld: the index of the server's latest change.
	Latest uint64
	// Digest is the digest of the catalog after the entries or, with TooOld, at Latest. 0: not known.
	// With a Scope, it only identifies the servers' history, and the client cannot compute it.
	Digest uint64
	// Scope is as in ReplicaSnapshot. If it differs from the request's, TooOld is set.
	Scope uint64

	More bool // there are newer changes already
	// UpTo is an index up to which there are no other changes than these; 0: not known. A replica that asks for what is newer
	// can go on with a server that has started from a snapshot.
	UpTo    uint64
	Indexes []uint64
	Entries [][]byte
	QueryMeta
}

// MaxServiceDigests limits the reads in one ServiceDigestsRequest.
const MaxServiceDigests = 64

// ServiceDigestsRequest holds one token's concurrent Health.ServiceNodes reads, for Health.ServiceDigests.
type ServiceDigestsRequest struct {
	Datacenter string
	Reads      []ServiceSelection
	QueryOptions
}

// RequestDatacenter implements Request.
func (r *ServiceDigestsRequest) RequestDatacenter() string { return r.Datacenter }

// ServiceSelection selects a service's instances by their tags and node metadata.
type ServiceSelection struct {
	Service  string
	Tags     []string
	NodeMeta map[string]string
}

// ServiceDigests holds the results in the order of the reads. It omits the last ones if they exceed a rate limit.
type ServiceDigests struct {
	Results []ServiceDigest
}

// ServiceDigest identifies the result of a Health.ServiceNodes read.
type ServiceDigest struct {
	Index  uint64
	SHA256 string // of the instances, as raw bytes; empty if ACLs may have hidden an instance
}
