package querycache

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/actors/lib/util/metric"
	"github.com/actor-consul/consul/messages/wire"
)

// The bounds of a table, unless the configuration has others.
const (
	defaultMaxQueries = 256 << 10
	defaultMaxBytes   = 64 << 20
)

// Config is what a Table needs.
type Config struct {
	// Logger receives panics. Optional.
	Logger *zap.Logger
	// View returns the newest state. Required.
	View func() *state.View
	// Env returns the environment to evaluate a read in for its reader, with the newest state. The
	// evaluation may end early when ctx does. Required.
	Env func(context.Context, Reader) *endpoint.Env
	// Follow runs Query.Follow on a goroutine of its own. The table calls it when a client begins to wait on
	// a query that is not followed. nil: no query is shared.
	Follow func(*Query)

	MaxQueries int   // default 262,144
	MaxBytes   int64 // approximate size of the answers on which no client waits; default 64 MiB
}

// Reader is for whom a query is evaluated: a class of callers, or one caller. Exactly one of the
// fields is set.
type Reader struct {
	Class  acl.Class
	Caller acl.Caller // has the rights that it has at the time of each evaluation
}

// key identifies a query in its table.
type key struct {
	reader Reader
	read   string // see endpoint.CacheKey
}

// Table has the queries whose answers are cached. Any number of goroutines may use it.
type Table struct {
	cfg     Config
	queries sync.Map // a *Query for each key; see sharing.go
	count   atomic.Int64
	bytes   atomic.Int64
	limit   atomic.Int64 // the number of bytes above which makeRoom is called
	clock   atomic.Int64 // counts the new queries; the time for "least recently used"

	evicting   sync.Mutex // held by makeRoom and sweep
	sweeps     int
	sweptClock int64 // the clock at the last sweep

	sharing sync.Mutex          // held while a key gets or loses its query
	offered map[string][]*Query // by read, for classes without a query of their own
	sweptAt time.Time

	evaluated, encoded, woken atomic.Int64

	following sync.Mutex
	followed  int // queries

	missingKeys atomic.Int64 // the queries that wait for keys that do not exist
	keys        atomic.Pointer[keysWritten]
}

// New returns an empty table.
func New(cfg Config) *Table {
	cfg.MaxQueries = cmp.Or(cfg.MaxQueries, defaultMaxQueries)
	cfg.MaxBytes = cmp.Or(cfg.MaxBytes, defaultMaxBytes)
	t := &Table{cfg: cfg, offered: map[string][]*Query{}, sweptAt: time.Now()}
	t.limit.Store(cfg.MaxBytes)
	return t
}

// Stats counts what a table has done, and what it holds.
type Stats struct {
	Evaluated, Encoded, Woken int64
	Queries, Bytes            int64
}

// Stats returns the figures of the table.
func (t *Table) Stats() Stats {
	return Stats{t.evaluated.Load(), t.encoded.Load(), t.woken.Load(), t.count.Load(), t.bytes.Load()}
}

// Query returns the shared query of a read. It returns nil if the read cannot be shared, or if
// the table is full.
func (t *Table) Query(reader Reader, m endpoint.ReadMethod, args wire.Request) *Query {
	if t.cfg.Follow == nil {
		return nil
	}
	read, ok := endpoint.CacheKey(m, args)
	if !ok {
		return nil
	}
	id := key{reader, read}
	if q, ok := t.queries.Load(id); ok {
		return q.(*Query).touch()
	}
	plain, ok := endpoint.CacheArgs(args)
	if !ok || t.count.Load() >= int64(t.cfg.MaxQueries) && !t.makeRoom() {
		return nil
	}
	return t.add(id, &Query{table: t, key: id, read: m, args: plain}).touch()
}

// countFollowed adds to the number of followed queries, which is a metric.
func (t *Table) countFollowed(more int) {
	t.following.Lock()
	defer t.following.Unlock()
	t.followed += more
	metric.WatchQueries.Set(float64(t.followed))
}

// Private returns a query for one requester alone. args must not be changed while it is
// in use.
func (t *Table) Private(caller acl.Caller, m endpoint.ReadMethod, args wire.Request) *Query {
	return &Query{table: t, key: key{reader: Reader{Caller: caller}}, read: m, args: args}
}

// Waited returns the shared queries on which clients wait.
func (t *Table) Waited() []*Query {
	var waited []*Query
	for id, q := range t.queries.Range {
		if q := q.(*Query); q.key == id && q.Waited() {
			waited = append(waited, q)
		}
	}
	return waited
}

// makeRoom evicts the least recently used queries until a quarter of the table is free,
// and reports whether there is room for one more. If that does not suffice, it drops the encodings
// of the answers on which clients wait: these clients have got them already.
func (t *Table) makeRoom() bool {
	t.evicting.Lock()
	defer t.evicting.Unlock()
	var idle, waited []*Query // clients may wait on all queries of a table
	for id, q := range t.queries.Range {
		switch q := q.(*Query); {
		case q.key != id: // another class uses it
		case q.Waited():
			waited = append(waited, q)
		default:
			idle = append(idle, q)
		}
	}
	byUse := func(a, b *Query) int { return cmp.Compare(a.used.Load(), b.used.Load()) }
	slices.SortFunc(idle, byUse)
	for _, q := range idle {
		if t.count.Load() <= int64(t.cfg.MaxQueries)*3/4 && t.bytes.Load() <= t.cfg.MaxBytes*3/4 {
			break
		}
		if q.evict() {
			t.remove(q)
		}
	}
	slices.SortFunc(waited, byUse)
	for _, q := range waited {
		if t.bytes.Load() <= t.cfg.MaxBytes*3/4 {
			break
		}
		if a := q.latest.Load(); a != nil {
			a.dropEncodings()
		}
	}
	// If clients wait on more than MaxBytes, another call would free nothing for now.
	t.limit.Store(max(t.cfg.MaxBytes, t.bytes.Load()*5/4))
	return t.count.Load() < int64(t.cfg.MaxQueries)
}
