package migration

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/hashicorp/consul/api"
	"github.com/hashicorp/raft"

	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/messages/archive"
	"github.com/actor-consul/consul/messages/wire"
	"github.com/actor-consul/consul/supervisor"
)

// Verdict is the result of a rehearsal.
type Verdict struct {
	Index     uint64         // of the snapshot
	Total     int            // objects compared
	Compared  map[string]int // the same, by kind
	Changed   int            // objects that were created, changed or deleted after the snapshot
	Losses    []Loss
	Unchecked []string // what could not be compared, and why

	Broken      []Finding // objects that are restored, but stop working
	ServerBound []Loss    // objects that survive only if the new servers run on the same machines
}

// rehearsal compares a running cluster with its restored snapshot.
type rehearsal struct {
	Verdict
	source, restored *server
	keys             []storedKey
	locks            []wire.DirEntry // only Key and Session
	losses           tally
	progress         func(step string)
}

// Rehearse saves a snapshot of a cluster, restores it, and compares the two. It calls progress often. The state stays in memory.
func Rehearse(ctx context.Context, to *api.Config, progress func(step string)) (*Verdict, error) {
	agent, err := cli.NewAPIClient(to)
	if err != nil {
		return nil, err
	}
	r := &rehearsal{Verdict: Verdict{Compared: map[string]int{}}, losses: tally{}, progress: progress}
	progress("saving a snapshot")
	saved, _, err := cli.RequestSnapshot(ctx, agent, false)
	if err != nil {
		return nil, err
	}
	defer saved.Close()
	archived, err := io.ReadAll(saved) // before decoding, because Consul's servers can cut off a slow reader
	if err != nil {
		return nil, fmt.Errorf("receive the snapshot: %w", err)
	}
	meta, err := archive.Check(bytes.NewReader(archived), archive.Limits{}, func(_ *raft.SnapshotMeta, state io.Reader) error {
		return EachRecord(state, r.addKey)
	})
	if err == nil {
		progress("decoding the snapshot")
		state, _ := archive.State(bytes.NewReader(archived)) // Check has verified the archive
		r.Index = meta.Index
		r.Losses, err = Dropped(state)
	}
	if errors.Is(err, archive.ErrTruncated) {
		return nil, fmt.Errorf("read the snapshot: %w; Consul can cut off a snapshot that it forwards over TLS, so use the leader's address", err)
	}
	if err != nil {
		return nil, fmt.Errorf("read the snapshot: %w", err)
	}
	progress("restoring the snapshot")
	handler, err := supervisor.Rehearsal(ctx, archived)
	if err != nil {
		r.Losses = append(r.Losses, Loss{Kind: "snapshot", Problem: "cannot be restored: " + withoutIDs(err.Error()), Count: 1})
		return &r.Verdict, nil
	}
	r.source, r.restored = &server{to, to.HttpClient.Transport.RoundTrip}, restoredServer(handler)
	r.compareAll(ctx)
	r.findServerBound(ctx)
	r.findBroken(ctx, newCluster(agent, to))
	r.tryPolicies(ctx)
	r.tryLogins(ctx)
	r.Losses = append(r.Losses, r.losses.sorted()...)
	return &r.Verdict, nil
}

// addKey records the key in a record. Pages are planned from the snapshot, so they also cover keys that the restore loses.
func (r *rehearsal) addKey(t wire.MessageType, record []byte) error {
	var entry wire.DirEntry
	if t == wire.KVSRequestType && wire.Decode(record, MaxRecord, &entry) == nil { // Dropped reports an invalid record
		r.keys = append(r.keys, storedKey{entry.Key, len(record)})
	}
	if entry.Session != "" {
		r.locks = append(r.locks, wire.DirEntry{Key: entry.Key, Session: entry.Session})
	}
	return nil
}

func (r *rehearsal) compareAll(ctx context.Context) {
	self, err := r.source.get(ctx, request{path: "/v1/acl/token/self"}, "")
	if !errors.Is(err, errUnused) && (len(self) != 1 || textAt(self[0], "AccessorID") == wire.ACLTokenAnonymousID) {
		r.Unchecked = append(r.Unchecked, "permissions: the token is anonymous or cannot be read, so lists may be incomplete without saying so")
	}
	replication, _ := r.source.get(ctx, request{path: "/v1/acl/replication"}, "")                    // without it, tokens are compared
	remoteTokens := len(replication) == 1 && textAt(replication[0], "ReplicationType") == "policies" // a secondary that lists the primary's
	for _, l := range slices.DeleteFunc(listings(), func(l listing) bool { return l.kind == tokenKind && remoteTokens }) {
		if err := r.compareKind(ctx, &l); err != nil {
			r.Unchecked = append(r.Unchecked, l.kind+": "+err.Error())
		}
	}
}

func (r *rehearsal) compareKind(ctx context.Context, l *listing) error {
	requests, err := r.requests(ctx, l)
	if err != nil {
		return err
	}
	for i, req := range requests {
		r.progress(fmt.Sprintf("comparing %s objects, request %d of %d", l.kind, i+1, len(requests)))
		theirs, ours, err := r.getBoth(ctx, req, l.within)
		if err != nil {
			return err
		}
		restored := make(map[string]any, len(ours))
		for _, object := range ours {
			restored[l.identify(object)] = object
		}
		for _, object := range theirs {
			id := l.identify(object)
			r.compareObject(l, object, restored[id])
			delete(restored, id)
		}
		r.Changed += len(restored) // deleted since the snapshot
	}
	return nil
}

// requests returns the requests that together list all objects of a kind.
func (r *rehearsal) requests(ctx context.Context, l *listing) (all []request, err error) {
	if l.kind == keyKind {
		slices.SortFunc(r.keys, func(a, b storedKey) int { return cmp.Compare(a.name, b.name) })
		return keyPages(r.keys, 0), nil
	}
	if l.each == "" {
		return []request{{path: l.path}}, nil
	}
	theirs, ours, err := r.getBoth(ctx, request{path: l.path}, "")
	for _, object := range append(theirs, ours...) {
		all = append(all, request{path: l.each + textAt(object, l.name)})
	}
	slices.SortFunc(all, func(a, b request) int { return cmp.Compare(a.path, b.path) })
	return slices.Compact(all), err
}

// getBoth sends a request to both servers. A feature that the source lacks or has disabled is no error if it has no objects.
func (r *rehearsal) getBoth(ctx context.Context, req request, within string) (theirs, ours []any, err error) {
	if ours, err = r.restored.get(ctx, req, within); err != nil && !errors.Is(err, errUnused) {
		return nil, nil, fmt.Errorf("the restored state: %w", err)
	}
	if theirs, err = r.source.get(ctx, req, within); errors.Is(err, errUnused) && len(ours) == 0 {
		err = nil
	}
	return theirs, ours, err
}

// compareObject compares an object of the source with the restored one, which may be nil.
func (r *rehearsal) compareObject(l *listing, theirs, ours any) {
	r.Total++
	r.Compared[l.kind]++
	lost := newLostFields(l.kind)
	switch {
	case r.changedSince(theirs, ours):
		r.Changed++
		lost.findUnknown("", theirs, l.shape)
	case ours == nil:
		r.losses.add(l.kind, "", "missing after the restore", theirs)
	default:
		alignLinks(theirs, ours)
		lost.compare("", theirs, ours)
	}
	r.losses.addFields(lost, theirs)
}

// changedSince reports whether an object was written after the snapshot, or is a token that has expired by this machine's clock.
func (r *rehearsal) changedSince(theirs, ours any) bool {
	number, _ := valueAt(theirs, "ModifyIndex").(json.Number)
	index, _ := number.Int64() // an object without an index counts as unchanged
	expires, err := time.Parse(time.RFC3339, textAt(theirs, "ExpirationTime"))
	return uint64(index) > r.Index || ours == nil && err == nil && expires.Before(time.Now())
}

// alignLinks removes a restored token's or role's links to policies and roles that were deleted after the snapshot. Servers resolve
// links when they respond, so the ModifyIndex does not show such a change.
func alignLinks(theirs, ours any) {
	object, _ := ours.(map[string]any)
	for _, field := range []string{"Policies", "Roles"} {
		links, _ := valueAt(theirs, field).([]any)
		if ourLinks, ok := object[field].([]any); ok {
			object[field] = slices.DeleteFunc(ourLinks, func(link any) bool {
				return !slices.ContainsFunc(links, func(other any) bool { return textAt(other, "ID") == textAt(link, "ID") })
			})
		}
	}
}
