package state

import (
	"slices"
	"sort"

	"github.com/hashicorp/go-memdb"

	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// Limits of the change history. A replica that has fallen further behind must load the
// catalog again.
const (
	maxChanges     = 8192
	maxChangeBytes = 8 << 20
)

// Change is the result of a log entry that has changed the catalog: nodes, services or checks.
type Change struct {
	Index  uint64
	Entry  []byte // see encodeEdits
	Digest uint64 // of the catalog after the change

	subjects []subject // nil if the change was read from a file
}

// changes is the history of the newest changes. It is immutable: add returns a new value,
// which may share entries with the old one.
type changes struct {
	since   uint64   // the history contains all changes after this index
	digest  uint64   // of the catalog at since
	entries []Change // oldest first
	bytes   int
	newer   chan struct{} // closed when there is a newer value; nil until it is published
}

func newChanges(since, digest uint64) *changes {
	return &changes{since: since, digest: digest, newer: make(chan struct{})}
}

// add returns the history with one more change. If it is too long, add drops the oldest
// quarter at once, so that it rarely copies.
func (c *changes) add(change Change) *changes {
	next := &changes{since: c.since, digest: c.digest, entries: append(c.entries, change), bytes: c.bytes + len(change.Entry)}
	if len(next.entries) > maxChanges || next.bytes > maxChangeBytes {
		drop := max(1, len(next.entries)/4)
		next.since, next.digest = next.entries[drop-1].Index, next.entries[drop-1].Digest
		for _, old := range next.entries[:drop] {
			next.bytes -= len(old.Entry)
		}
		next.entries = slices.Clone(next.entries[drop:])
	}
	return next
}

// last returns the index of the newest change.
func (c *changes) last() uint64 {
	if n := len(c.entries); n > 0 {
		return c.entries[n-1].Index
	}
	return c.since
}

// upTo returns the number of changes whose index is at most index.
func (c *changes) upTo(index uint64) int {
	return sort.Search(len(c.entries), func(i int) bool { return c.entries[i].Index > index })
}

// TakeOverAt marks this store as the successor of another one, which it replaces at the log
// entry idx. A replica that has followed the changes of the old store up to that entry must
// then load the catalog again. It is called before the store is published.
func (s *Store) TakeOverAt(idx uint64) {
	s.replaced = indexes{after: s.View().index, before: idx}
	if v := s.View(); idx > v.changes.since {
		s.publishChanges(v.index, newChanges(idx, v.Digest()))
	}
}

// Changes returns the history: all changes after an index. They must not be changed.
func (v *View) Changes() (since uint64, all []Change) { return v.changes.since, v.changes.entries }

// SetChanges gives a restored store the history that its state had: the digest at since, and the changes after it. It ignores a
// history that does not lead to this state. It is called before the store is published.
func (s *Store) SetChanges(since, digest uint64, all []Change) {
	c := newChanges(since, digest)
	for _, change := range all {
		c.entries, c.bytes = append(c.entries, change), c.bytes+len(change.Entry)
	}
	if v := s.View(); c.digestAt(c.last()) == v.Digest() {
		s.publishChanges(v.index, c)
	}
}

// LatestChange returns the index of the latest change of the catalog, or the index at which the history begins.
func (v *View) LatestChange() uint64 { return v.changes.last() }

// Reached reports whether this state has got as far as an index. After a restore, the history begins later than LastIndex.
func (v *View) Reached(index uint64) bool { return index <= max(v.index, v.changes.last()) }

// DigestAt returns the digest that the catalog had at an index, or 0 if the history does not include the index.
func (v *View) DigestAt(index uint64) uint64 {
	if index < v.changes.since || !v.Reached(index) {
		return 0
	}
	return v.changes.digestAt(index)
}

func (c *changes) digestAt(index uint64) uint64 {
	if n := c.upTo(index); n > 0 {
		return c.entries[n-1].Digest
	}
	return c.digest
}

// WatchChanges adds to a watch set what is closed by the next change of the catalog.
func (v *View) WatchChanges(ws memdb.WatchSet) { ws.Add(v.changes.newer) }

// ChangesSince returns the changes of the catalog after an index, the oldest first, and
// the index up to which they go. The entries have at most limit bytes together, but there
// is at least one if there is any. ChangesSince returns false if the history does not go
// back to the index.
func (v *View) ChangesSince(ws memdb.WatchSet, index uint64, limit int) (uint64, []Change, bool) {
	v.WatchChanges(ws)
	last := v.changes.last()
	switch {
	case index < v.changes.since:
		return last, nil, false
	case index >= last: // the replica followed a server that was ahead of this one
		return index, nil, true
	}
	all, first := v.changes.entries, v.changes.upTo(index)
	bytes := 0
	for i, c := range all[first:] {
		if bytes += len(c.Entry); bytes > limit && i > 0 {
			return all[first+i-1].Index, all[first : first+i], true
		}
	}
	return last, all[first:], true
}

// Registrations returns a page of the catalog for a replica: the nodes after the given
// name, sorted by name, each with its services and checks. A page ends after the node
// that reaches limit records. next is the argument for the next page, or empty after the
// last one. index is that of the newest change that the page includes. A nil filter selects all records.
func (v *View) Registrations(after string, limit int, filter RowFilter) (index uint64, records []*wire.RegisterRequest, next string) {
	node := ""
	v.nodeRecords(after, func(_ wire.MessageType, record any) bool {
		r := record.(*wire.RegisterRequest)
		if filter != nil && !filter(r.Node, v.serviceOfRecord(r)) {
			return true
		}
		if name := identity.Fold(r.Node); name != node {
			if len(records) >= limit {
				next = node
				return false
			}
			node = name
		}
		records = append(records, r)
		return true
	})
	return v.changes.last(), records, next
}
