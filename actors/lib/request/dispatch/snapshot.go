package dispatch

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/statusrpc"
	"github.com/actor-consul/consul/messages/wire"
)

// errStaleRestore is Consul's answer to a restore with AllowStale.
var errStaleRestore = errors.New("stale not allowed for restore")

// SavedSnapshot is an archive of the state in Consul's format. The requester closes
// Archive.
type SavedSnapshot struct {
	wire.QueryMeta
	Archive io.ReadCloser
	Size    int64 // in bytes; -1: not known

	Undo *wire.SnapshotUndo // after a restore; nil if the leader has not saved the replaced state
}

// restored is the result of a restore, whose archive is empty.
func restored(undo *wire.SnapshotUndo) *SavedSnapshot {
	return &SavedSnapshot{Archive: io.NopCloser(io.MultiReader()), Undo: undo}
}

// Snapshot saves the state, or restores the archive in, as args say. A saved archive has all
// writes that were acknowledged before, like a read, unless args allow a stale state. in is
// read for a restore only. Once Snapshot has returned, reads of in must fail (see
// messages.RestoreSnapshot).
//
// After a restore, SavedSnapshot has only Undo. If the error of a restore wraps
// messages.ErrLeadershipLost, messages.ErrCrashed or ctx's own, it is unknown whether the state
// was restored.
func (a Access) Snapshot(ctx context.Context, args *wire.SnapshotRequest, in io.Reader) (*SavedSnapshot, error) {
	if args.Op == wire.SnapshotRestore && args.AllowStale {
		return nil, errStaleRestore
	}
	if !a.caller.Known() {
		return nil, wire.ErrPermissionDenied
	}
	if secret, ok := a.caller.Secret(); ok {
		args.Token = secret
	}
	if dc := a.OtherDatacenter(args.Datacenter); dc != "" {
		servers, err := a.serversOf(dc)
		if err != nil {
			return nil, err
		}
		if len(servers) > 0 || a.cfg.Snapshot == nil {
			saved, err := a.snapshotOfOne(ctx, servers, args, in)
			return saved, unavailable(err)
		}
		// This is a client agent: the servers of its datacenter forward the request.
	}
	var saved *SavedSnapshot
	err := a.hold(ctx, new(queryWait), func() (err error) {
		saved, err = a.snapshot(ctx, args, in)
		return err
	})
	return saved, err
}

// snapshot is Snapshot in this datacenter. After ErrNotLeader nothing was done, and nothing was
// read from in.
func (a Access) snapshot(ctx context.Context, args *wire.SnapshotRequest, in io.Reader) (*SavedSnapshot, error) {
	if a.cfg.Client {
		servers := a.servers(a.cfg.Datacenter)
		if len(servers) == 0 {
			return nil, a.NoServers()
		}
		return a.snapshotOfOne(ctx, servers, args, in)
	}
	if args.Op == wire.SnapshotSave && args.AllowStale && a.HasState() {
		if err := a.May(acl.ACLWrite); err != nil {
			return nil, err
		}
		return a.save(ctx, args)
	}
	s := a.cfg.Status.Load()
	switch {
	case s == nil || !s.Leads() && (s.LeaderAddr == "" || a.cfg.Snapshot == nil):
		return nil, messages.ErrNotLeader
	case !s.Leads():
		return a.snapshotOf(ctx, a.cfg.Datacenter, s.LeaderAddr, args, in)
	}
	awaiting := a.AwaitsRestore()
	switch {
	case awaiting && !s.Ready:
		return nil, messages.ErrNotLeader
	case awaiting && args.Op != wire.SnapshotRestore: // an empty snapshot could displace the real backups
		return nil, a.noLeader()
	case awaiting && a.TokenUnknown():
		return nil, fmt.Errorf("%w: %w", wire.ErrACLNotFound, errRestoreToken)
	}
	if err := a.May(acl.ACLWrite); err != nil { // an archive holds every secret
		return nil, err
	}
	if args.Op == wire.SnapshotRestore {
		if a.cfg.Secure { // the restore keeps the credentials, so a new leader must first apply its predecessor's writes
			if err := a.ConfirmLeader(ctx); err != nil {
				return nil, err
			}
			if err := a.awaitEnrolledPeers(ctx); err != nil {
				return nil, err
			}
		}
		return a.restore(ctx, in, s.LeaderAddr)
	}
	if err := a.mayAnswer(ctx, &wire.QueryOptions{}); err != nil {
		return nil, err
	}
	return a.save(ctx, args)
}

// restore passes an archive to the raft actor of this server, which has the address self.
func (a Access) restore(ctx context.Context, in io.Reader, self string) (*SavedSnapshot, error) {
	done, err := ask.Do(ctx, a.cfg.Raft, &messages.RestoreSnapshot{Archive: in})
	switch {
	case err != nil:
		return nil, err
	case done.UndoFile == "":
		return restored(nil), nil
	}
	return restored(&wire.SnapshotUndo{Server: self, File: done.UndoFile}), nil
}

// save gets an archive from the raft actor of this server. It fills in the QueryMeta first, so
// that this does not claim a newer state than the archive has.
func (a Access) save(ctx context.Context, args *wire.SnapshotRequest) (*SavedSnapshot, error) {
	var reply wire.SnapshotResponse
	a.fillIn(&reply.QueryMeta, &wire.QueryOptions{})
	saved, err := ask.Do(ctx, a.cfg.Raft, &messages.SaveSnapshot{})
	if err != nil {
		return nil, err
	}
	reply.Index, reply.ConsistencyLevel = saved.Index, ""
	result := &SavedSnapshot{QueryMeta: reply.QueryMeta, Archive: saved.Archive, Size: saved.Size}
	if !args.Confirms {
		record := func() { a.RecordBackup(context.WithoutCancel(ctx), statusrpc.BackupSaved{}) } // the archive can outlive ctx
		result.Archive = &countedArchive{ReadCloser: saved.Archive, unread: saved.Size, atEnd: record}
	}
	return result, nil
}

// snapshotOfOne asks one server after the other until one has accepted the request.
func (inv *Invoker) snapshotOfOne(ctx context.Context, servers []messages.Server, args *wire.SnapshotRequest, in io.Reader) (*SavedSnapshot, error) {
	if inv.cfg.Snapshot == nil {
		return nil, messages.ErrNotServer
	}
	none := &unreached{}
	for _, s := range servers {
		saved, err := inv.snapshotOf(ctx, s.Datacenter, s.Addr.String(), args, in)
		var unsent *Unsent
		if !errors.As(err, &unsent) {
			return saved, err
		}
		none.add(s, unsent)
	}
	return nil, none
}

// snapshotOf sends a request to a server. The error of a request that did not arrive wraps
// ErrNotLeader: it can be retried. An archive is never sent twice, since in can be read only
// once.
func (inv *Invoker) snapshotOf(ctx context.Context, dc, address string, args *wire.SnapshotRequest, in io.Reader) (*SavedSnapshot, error) {
	var reply wire.SnapshotResponse
	archive, err := inv.cfg.Snapshot(ctx, inv.locate(dc, address), args, in, &reply)
	var unsent *Unsent
	switch {
	case errors.As(err, &unsent):
		inv.cfg.Failed.Tell(&messages.ServerFailed{Datacenter: dc, Address: address})
		return nil, retriable{err}
	case errors.Is(err, messages.ErrNotLeader) && args.Op == wire.SnapshotRestore:
		return nil, messages.ErrLeadershipLost
	case err != nil && args.Op == wire.SnapshotRestore:
		return nil, err
	case err != nil:
		return nil, retriableIfLeaving(err)
	case args.Op == wire.SnapshotRestore:
		return restored(reply.Undo), archive.Close()
	}
	saved := &SavedSnapshot{QueryMeta: reply.QueryMeta, Archive: archive, Size: -1}
	if a, ok := archive.(interface{ Size() int64 }); ok {
		saved.Size = a.Size()
	}
	return saved, nil
}
