package endpoint

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"slices"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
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
	scope, filter, err := env.replicaScope(args.Partial)
	if err != nil {
		return err
	}
	env.View.WatchChanges(env.Watch)
	reply.Scope = scope
	reply.Index, reply.Records, reply.Next = env.View.Registrations(args.After, replicaRecords, filter)
	return nil
}

// ReplicaChanges returns the changes of the catalog after an index.
var ReplicaChanges = Read[wire.ReplicaChangesRequest, wire.ReplicaChanges]{"Replica.Changes", AnyDC, replicaChanges}

func replicaChanges(env *Env, args *wire.ReplicaChangesRequest, reply *wire.ReplicaChanges) error {
	scope, filter, err := env.replicaScope(args.Partial)
	if err != nil {
		return err
	}
	view, from := env.View, args.MinQueryIndex
	last, changes, ok := view.ChangesSince(env.Watch, from, replicaBytes)
	if ok = ok && scope == args.Scope; ok {
		had := shownDigest(view, scope, view.DigestAt(from))
		reply.Differs = args.Digest != 0 && had != 0 && args.Digest != had
		ok = !reply.Differs && (args.AllowStale || view.Reached(from)) && addChanges(reply, changes, filter)
	}
	if reply.Scope = scope; !ok {
		reply.TooOld, reply.Latest, reply.Digest = true, view.LatestChange(), shownDigest(view, scope, view.Digest())
		reply.Index = max(last, from+1) // a greater index ends a blocking query
		return nil
	}
	reply.Index, reply.Digest = last, shownDigest(view, scope, view.DigestAt(last))
	_, more, _ := view.ChangesSince(nil, last, 0)
	if reply.More = len(more) > 0; !reply.More {
		reply.UpTo = max(view.LastIndex(), 1) - 1 // other servers may not have applied the latest entry yet
		if g, ok := env.Rights.(*acl.Grant); ok && g.Since == view.LastIndex() {
			reply.UpTo = g.Since // a request from before the token's last change does not block
		}
	}
	if len(changes) > len(reply.Indexes) {
		reply.UpTo = max(reply.UpTo, last) // the filter may have omitted the last change
	}
	return nil
}

// addChanges adds the rows that the filter selects to the reply. It returns false if a change cannot be filtered.
func addChanges(reply *wire.ReplicaChanges, changes []state.Change, filter state.RowFilter) bool {
	indexes, entries := make([]uint64, 0, len(changes)), make([][]byte, 0, len(changes))
	for _, c := range changes {
		entry, ok := c.Filtered(filter)
		if !ok {
			return false
		}
		if entry != nil || filter == nil {
			indexes, entries = append(indexes, c.Index), append(entries, entry)
		}
	}
	reply.Indexes, reply.Entries = indexes, entries
	return true
}

// replicaScope returns which rows the caller may replicate. For a complete replica, the scope is 0 and the filter is nil.
func (env *Env) replicaScope(partial bool) (uint64, state.RowFilter, error) {
	rights := env.rights()
	scope, _ := acl.CatalogScope(rights)
	if !partial || scope == 0 {
		return 0, nil, env.may(readAll...)
	}
	return scope, func(node, service string) bool {
		return canReadCheck(rights, &wire.HealthCheck{Node: node, ServiceName: service})
	}, nil
}

// shownDigest returns the catalog's digest for a replica. A partial replica gets a MAC of it, because the digest would confirm a
// guess about a hidden row.
func shownDigest(view *state.View, scope, digest uint64) uint64 {
	if scope == 0 || digest == 0 {
		return digest
	}
	key := view.SystemMetadata(nil, wire.SystemMetadataServerToken)
	if key == "" {
		return 1
	}
	mac := hmac.New(sha256.New, []byte(key))
	mac.Write(binary.BigEndian.AppendUint64([]byte("replica digest"), digest))
	return max(1, binary.BigEndian.Uint64(mac.Sum(nil)))
}

// RouteReplicaChanges makes the leader answer a replica that is ahead of this server. Either this server lags, or the replica
// has followed a log that no longer exists; only the leader can tell which.
func RouteReplicaChanges(view *state.View, args *wire.ReplicaChangesRequest) {
	if !view.Reached(args.MinQueryIndex) {
		args.AllowStale = false
	}
}

// readAll lists the permissions to read every node and every service, which a single deny rule takes away. An agent needs them
// for a replica from which it also answers requests with other tokens.
var readAll = []acl.Right{acl.NodeReadAll, acl.ServiceReadAll}

// MayCopyCatalog reports whether a caller with these rights may have a complete replica.
func MayCopyCatalog(rights acl.Rights) bool {
	return !slices.ContainsFunc(readAll, func(r acl.Right) bool { return !rights.Allows(r) })
}
