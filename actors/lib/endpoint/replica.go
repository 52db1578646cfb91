package endpoint

import (
	"fmt"
	"slices"

	"github.com/actor-consul/consul/actors/lib/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

// The limits of one response to a replica.
const (
	replicaRecords = 500 // a larger page would not be encoded once for all agents
	replicaBytes   = 1 << 20
)

// ReplicaSnapshot returns a page of the catalog.
var ReplicaSnapshot = Read[wire.ReplicaSnapshotRequest, wire.ReplicaSnapshot]{"Replica.Snapshot", AnyDC, replicaSnapshot}

func replicaSnapshot(env *Env, args *wire.ReplicaSnapshotRequest, reply *wire.ReplicaSnapshot) error {
	if err := env.may(readAll...); err != nil {
		return err
	}
	env.View.WatchChanges(env.Watch)
	reply.Index, reply.Records, reply.Next = env.View.Registrations(args.After, replicaRecords)
	return nil
}

// ReplicaChanges returns the changes of the catalog after an index.
var ReplicaChanges = Read[wire.ReplicaChangesRequest, wire.ReplicaChanges]{"Replica.Changes", AnyDC, replicaChanges}

func replicaChanges(env *Env, args *wire.ReplicaChangesRequest, reply *wire.ReplicaChanges) error {
	if err := env.may(readAll...); err != nil {
		return fmt.Errorf("%w (%s)", err, dropReplica)
	}
	view, from := env.View, args.MinQueryIndex
	last, changes, ok := view.ChangesSince(env.Watch, from, replicaBytes)
	had := view.DigestAt(from)
	reply.Differs = args.Digest != 0 && had != 0 && args.Digest != had
	if aheadOfLeader := !args.AllowStale && !view.Reached(from); !ok || aheadOfLeader || reply.Differs {
		reply.TooOld, reply.Latest, reply.Digest = true, view.LatestChange(), view.Digest()
		reply.Index = max(last, from+1) // a greater index ends a blocking query
		return nil
	}
	reply.Index, reply.Digest = last, view.DigestAt(last)
	_, more, _ := view.ChangesSince(nil, last, 0)
	if reply.More = len(more) > 0; !reply.More {
		reply.UpTo = max(view.LastIndex(), 1) - 1 // other servers may not have applied the latest entry yet
	}
	reply.Indexes, reply.Entries = slices.Grow(reply.Indexes, len(changes)), slices.Grow(reply.Entries, len(changes))
	for _, c := range changes {
		reply.Indexes = append(reply.Indexes, c.Index)
		reply.Entries = append(reply.Entries, c.Entry)
	}
	return nil
}

// RouteReplicaChanges makes the leader answer a replica that is ahead of this server. Either this server lags, or the replica
// has followed a log that no longer exists; only the leader can tell which.
func RouteReplicaChanges(view *state.View, args *wire.ReplicaChangesRequest) {
	if !view.Reached(args.MinQueryIndex) {
		args.AllowStale = false
	}
}

// readAll lists the permissions to read every node and every service, which a single deny rule takes away. A replica is always
// complete, because the agent also answers requests with other tokens from it.
var readAll = []acl.Right{acl.NodeReadAll, acl.ServiceReadAll}

// dropReplica is added to the error for an agent that has a replica but may no longer update it. Client agents of earlier releases
// drop their replica only on an error with these first words. Otherwise they would answer DNS queries from a stale copy forever.
const dropReplica = "rpc: can't find a replica that this token may read"

// MayCopyCatalog reports whether a caller with these rights may have a replica.
func MayCopyCatalog(rights acl.Rights) bool {
	return !slices.ContainsFunc(readAll, func(r acl.Right) bool { return !rights.Allows(r) })
}
