package apply

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"

	"github.com/actor-consul/consul/actors/lib/state/entryplan"
	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/messages/wire"
)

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
				return s.objectOf(key).fail(err)
			}
			switch err = casError(c.writeEntry(ctx, r, indexes[key])); {
			case err == nil && w.temporary:
				indexes[key], err = c.indexAfter(ctx, r)
			case errors.Is(err, errConflict) && c.token == nil && c.primary == "":
				err = fmt.Errorf("%w, or this is a secondary datacenter; then use one of its own agents instead of -datacenter", err)
			case hasStatus(err, http.StatusInternalServerError): // also the status of an invalid entry
				if stored, failed := c.readEntry(ctx, r.Entry); failed == nil && stored.modifyIndex() == indexes[key] {
					err = notWritten{err}
				}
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

// readEntry returns the stored entry with the same kind and name, or nil.
func (c *cluster) readEntry(ctx context.Context, e wire.ConfigEntry) (*entryObject, error) {
	stored, _, err := c.ConfigEntries().Get(e.GetKind(), e.GetName(), c.query(ctx, c.datacenterOf(e.GetKind())))
	if hasStatus(err, http.StatusNotFound) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	return newEntry(stored)
}

// indexAfter returns an entry's index after a write. It returns 0 if another client has changed the entry since, so that the next write
// fails.
func (c *cluster) indexAfter(ctx context.Context, r *wire.ConfigEntryRequest) (uint64, error) {
	now, err := c.readEntry(ctx, r.Entry)
	if now == nil || err != nil || r.Op == wire.ConfigEntryDelete {
		return 0, err
	}
	written, err := newEntry(r.Entry)
	if err != nil || now.content != written.content {
		return 0, err
	}
	return now.index, nil
}
