package apply

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/actors/lib/state/entryplan"
	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/messages/wire"
)

func keyOf(e wire.ConfigEntry) entryplan.Key { return entryplan.KeyOf(e.GetKind(), e.GetName()) }

func (s *entrySection) plan(_ context.Context, p *plan) error {
	local := entryplan.Set{}
	for _, o := range s.cluster.byPath {
		local[keyOf(o.value)] = o.value
	}
	view, known := state.ViewOfEntries(slices.Collect(maps.Values(local))), len(p.problems)
	s.prepare(p, func(next, _ *entryObject) error {
		alone := &wire.ConfigEntryRequest{Op: wire.ConfigEntryUpsertCAS, Entry: wire.EntryContent(next.value)}
		wire.SetConfigEntryIndex(alone.Entry, wire.RaftIndex{ModifyIndex: noIndex}) // skips the rules that involve other entries
		_, err := endpoint.ConfigEntryApply.Prepare(leaderEnv(view), alone, new(bool))
		return err
	})
	manages := func(o *entryObject) bool { return s.kinds[o.value.GetKind()] && p.has(o.path) }
	changes := entryplan.Set{}
	for _, c := range s.compare(p, manages, showContent) {
		if changes[keyOf(c.object().value)] = nil; c.next != nil {
			changes[keyOf(c.next.value)] = c.next.value
		}
	}
	if len(changes) == 0 || len(p.problems) > known {
		return nil
	}
	planned := entryplan.New(view, local, local.With(changes), entryplan.Options{AsClient: true})
	if rejected, ok := errors.AsType[*entryplan.Rejection](planned.Err); ok {
		return s.objectOf(rejected.Key).fail(rejected.Err)
	}
	for _, r := range planned.Writes { // after an interruption, only the source can repair a temporary version
		if o := s.objectOf(keyOf(r.Entry)); o.file == nil && !(p.prune && s.kinds[r.Entry.GetKind()] && p.has(o.path)) {
			return errUnmanaged(r.Entry)
		}
	}
	p.steps = append(p.steps, s.steps(p.cluster, planned.Writes)...)
	return nil
}

// objectOf returns the object that an error about an entry should name.
func (s *entrySection) objectOf(key entryplan.Key) *entryObject {
	path := kindDir(key.Kind) + key.Name
	return cmp.Or(s.source.get(path), s.cluster.get(path), &entryObject{path: path})
}

func errUnmanaged(e wire.ConfigEntry) error {
	if e.GetKind() == api.MeshConfig {
		return fmt.Errorf("MutualTLSMode = \"permissive\" needs AllowEnablingPermissiveMutualTLS = true in %s; add that entry to the source", entryPath(e))
	}
	return fmt.Errorf("these config entries can only be changed safely with a temporary change to %s, which the source does not manage; "+
		"add it with `consul export -only %[1]s`, or apply the changes separately", entryPath(e))
}

// steps returns a step for each planned write. An entry may be written several times, and each write needs the previous one's index.
func (s *entrySection) steps(c *cluster, requests []*wire.ConfigEntryRequest) (steps []step) {
	last, exists, indexes := map[entryplan.Key]int{}, map[entryplan.Key]bool{}, map[entryplan.Key]uint64{}
	for i, r := range requests {
		key, was := keyOf(r.Entry), s.cluster.get(entryPath(r.Entry))
		last[key], exists[key], indexes[key] = i, was != nil, was.modifyIndex()
	}
	for i, r := range requests {
		key := keyOf(r.Entry)
		w := write{sign: cli.Changed, path: entryPath(r.Entry), temporary: i < last[key]}
		if r.Op == wire.ConfigEntryDelete {
			w.sign = cli.Removed
		} else if !exists[key] {
			w.sign = cli.Added
		}
		exists[key] = w.sign != cli.Removed
		steps = append(steps, rehearsed([]write{w}, func(ctx context.Context, rehearsal bool) (err error) {
			if rehearsal {
				_, err = c.writeEntry(ctx, r, noIndex)
			} else if err = casError(c.writeEntry(ctx, r, indexes[key])); err == nil && w.temporary {
				indexes[key], err = c.indexAfter(ctx, r)
			}
			return s.objectOf(key).fail(err)
		}))
	}
	return steps
}

func (c *cluster) writeEntry(ctx context.Context, r *wire.ConfigEntryRequest, index uint64) (written bool, err error) {
	datacenter := c.datacenterOf(r.Entry.GetKind())
	if r.Op == wire.ConfigEntryDelete {
		written, _, err = c.ConfigEntries().DeleteCAS(r.Entry.GetKind(), r.Entry.GetName(), index, writeOptions(ctx, datacenter))
		return written, err
	}
	body, err := entryDocument(r.Entry)
	if err == nil {
		_, err = c.Raw().Write("/v1/config", json.RawMessage(body), &written, writeOptions(withCAS(ctx, index), datacenter))
	}
	return written, err
}

// indexAfter returns an entry's index after a write. It returns 0 if another client has changed the entry since, so that the next write
// fails.
func (c *cluster) indexAfter(ctx context.Context, r *wire.ConfigEntryRequest) (uint64, error) {
	stored, _, err := c.ConfigEntries().Get(r.Entry.GetKind(), r.Entry.GetName(), c.query(ctx, c.datacenterOf(r.Entry.GetKind())))
	if hasStatus(err, http.StatusNotFound) || err == nil && r.Op == wire.ConfigEntryDelete {
		return 0, nil
	} else if err != nil {
		return 0, err
	}
	now, errNow := newEntry(stored)
	written, errWritten := newEntry(r.Entry)
	if err := errors.Join(errNow, errWritten); err != nil || now.content != written.content {
		return 0, err
	}
	return now.index, nil
}
