package healthstream

import (
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/go-memdb"

	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/memory"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

const (
	// maxHistoryBytes limits the estimated memory that earlier versions do not share with the latest one.
	maxHistoryBytes = 16 << 20
	// editOverhead estimates the tree nodes that one edit replaces.
	editOverhead = 2 << 10
	// historyIdleTime is how long the history outlives the last stream.
	historyIdleTime = 5 * time.Minute
	// maxSilence is how long a source may be without contact with the leader before it is reported as stale.
	maxSilence = 5 * time.Second
)

// version is the state of all instances at one time.
type version struct {
	instances state.InstanceSet
	index     uint64
	serial    uint64 // its position in the history; 0: it is not from the history
	status    Status
}

func isStale(meta *wire.QueryMeta) bool { return !meta.KnownLeader || meta.LastContact > maxSilence }

// history keeps the versions of the local state that streams have recently read, so that clients can resume from them. An agent
// without streams keeps none.
type history struct {
	limit int64

	mu       sync.Mutex // protects the fields below
	versions []recorded // oldest first
	bytes    int64
	serial   uint64
	idle     *time.Timer
}

// recorded is a version with the memory that it does not share with its successor.
type recorded struct {
	version
	bytes int64
}

// viewSignals holds the channels of a state.View. A stream must not hold the view itself while it writes, because that would keep
// old versions of all other tables in memory.
type viewSignals struct{ next, abandoned <-chan struct{} }

// latest records and returns the current version of the local state, and adds its changes to ws. The signals are nil if the agent
// has no state.
func (h *history) latest(invoker *dispatch.Invoker, ws memdb.WatchSet) (version, *viewSignals) {
	h.mu.Lock()
	defer h.mu.Unlock()
	view, meta := invoker.LocalView() // under the lock, so that versions are recorded in order
	if view == nil {
		return version{}, nil
	}
	if h.idle == nil {
		h.idle = time.AfterFunc(historyIdleTime, h.clear)
	}
	h.idle.Reset(historyIdleTime)
	if instances := view.InstanceSet(ws); len(h.versions) == 0 || h.versions[len(h.versions)-1].instances != instances {
		h.serial++
		h.add(version{instances: instances, index: view.HealthIndex(), serial: h.serial})
	}
	v := h.versions[len(h.versions)-1].version
	v.status.Stale = isStale(&meta)
	return v, &viewSignals{view.Next(), view.Abandoned()}
}

// add appends a version, and evicts the oldest ones that exceed the limit.
func (h *history) add(v version) {
	if len(h.versions) > 0 {
		last := &h.versions[len(h.versions)-1]
		last.bytes = editOverhead
		for before := range last.instances.Diff(v.instances) {
			if last.bytes += editOverhead; before != nil {
				last.bytes += memory.SizeOf(before)
			}
			if last.bytes > h.limit {
				break
			}
		}
		h.bytes += last.bytes
	}
	h.versions = append(h.versions, recorded{version: v})
	for h.bytes > h.limit {
		h.bytes -= h.versions[0].bytes
		h.versions[0], h.versions = recorded{}, h.versions[1:]
	}
}

func (h *history) clear() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.versions, h.bytes = nil, 0
}

// at returns the latest version that is not newer than an index.
func (h *history) at(index uint64) (version, bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, r := range slices.Backward(h.versions) {
		if r.index <= index {
			return r.version, true
		}
	}
	return version{}, false
}

// evicted reports whether a version was in the history and no longer is.
func (h *history) evicted(v version) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return v.serial != 0 && (len(h.versions) == 0 || v.serial < h.versions[0].serial)
}
