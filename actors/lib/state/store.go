package state

import (
	"sync/atomic"
	"time"

	"github.com/actor-consul/consul/actors/lib/state/tables"
	"github.com/actor-consul/consul/messages/wire"
)

// Store is the replicated state. One goroutine writes to it, with Update. Any number of
// goroutines read it, through View.
type Store struct {
	db      *tables.DB
	view    atomic.Pointer[View]
	abandon chan struct{}

	// replaced has the indexes that only the store before this one had.
	replaced indexes

	chains chains

	history history      // belongs to the writer
	terms   *[]termStart // oldest first; the writer replaces the list
	replica bool         // of a client agent, which records no changes
}

// indexes is a range without its ends.
type indexes struct{ after, before uint64 }

// NewStore returns an empty store.
func NewStore() *Store {
	s := &Store{db: tables.New(schema()), abandon: make(chan struct{}), terms: new([]termStart)}
	s.publishChanges(0, newChanges(0, digestOf(s.db.Read())))
	return s
}

// View returns the state after the last write. It costs one atomic load.
func (s *Store) View() *View { return s.view.Load() }

// Update applies fn as the write with raft index idx at the time now. If fn returns an
// error, the tables stay unchanged, and only the index advances. Update publishes the new
// view before it returns.
//
// If fn panics, the tables stay unchanged, and the panic continues in the caller.
func (s *Store) Update(idx uint64, now time.Time, fn func(tx *Tx) error) error {
	b := s.Batch()
	defer b.Abort() // no effect after Commit
	if err := b.Update(idx, now, fn); err != nil {
		b.Abort()
		s.Advance(idx)
		return err
	}
	b.Commit()
	return nil
}

// Advance records that the log entry idx was applied and changed nothing.
func (s *Store) Advance(idx uint64) { s.publish(idx) }

// Abandon notifies all watchers of this store that another store has replaced it. It is
// called once.
func (s *Store) Abandon() { close(s.abandon) }

func (s *Store) publish(idx uint64) { s.publishChanges(idx, s.View().changes) }

func (s *Store) publishChanges(idx uint64, changes *changes) {
	next := &View{Queries: Queries{tx: s.db.Read()}, index: idx, abandon: s.abandon, replaced: s.replaced, changes: changes, next: make(chan struct{}), chains: &s.chains, history: s.history, terms: s.terms}
	next.awaitsRestore = next.SystemMetadata(nil, MetadataAwaitRestore) != ""
	if before := s.view.Swap(next); before != nil {
		close(before.next)
	}
}

// Queries has the queries on one state of the tables. The queries of a View may run on
// any number of goroutines.
type Queries struct {
	tx *tables.Txn
}

// View is an immutable snapshot of the state.
type View struct {
	Queries
	index   uint64
	abandon <-chan struct{}
	changes *changes
	history history
	terms   *[]termStart
	next    chan struct{}

	replaced indexes
	chains   *chains // shared by all views of the store

	awaitsRestore bool // looked up once, because every request needs it
}

// Next returns a channel that is closed after a newer view was published. The channels in
// the watch sets of queries close a moment earlier. A reader that wants to repeat a query
// must therefore wait for Next as well.
func (v *View) Next() <-chan struct{} { return v.next }

// LastIndex returns the raft index of the last log entry that the view contains.
func (v *View) LastIndex() uint64 { return v.index }

// Abandoned returns a channel that is closed when a restored snapshot has replaced the
// store of this view. Watchers of the view must wait for this channel too.
func (v *View) Abandoned() <-chan struct{} { return v.abandon }

// Replaced reports whether a client has an index from before a snapshot was restored. No change
// that this state has seen can then be compared with it.
func (v *View) Replaced(index uint64) bool {
	return v.replaced.after < index && index < v.replaced.before
}

// Tx is a write in progress. Its queries see what it has written so far, except for the
// queries on the instances table (health.go), which is updated at the end of the write.
type Tx struct {
	Queries
	idx          uint64
	now          time.Time
	restoring    bool            // keep the indexes that the records of a snapshot have
	manyMeta     bool            // see AllowManyMeta
	comparePorts bool            // see ComparePorts
	ownRules     bool            // see ForceOwnChainRules
	stale        []staleInstance // rows of the instances table to update
	history      *history        // nil while a snapshot is restored
	origin       origin
}

// AllowManyMeta follows ManyMeta of a log entry.
func (tx *Tx) AllowManyMeta(allowed bool) { tx.manyMeta = allowed }

// ComparePorts applies the ComparePorts field of a log entry.
func (tx *Tx) ComparePorts(compare bool) { tx.comparePorts = compare }

// checkName rejects a name with a NUL in a log entry. A snapshot is not validated: it holds only what the log has applied.
func (tx *Tx) checkName(what, name string) error {
	if tx.restoring {
		return nil
	}
	return wire.RejectNUL(what, name)
}
