package raft

import (
	"fmt"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/actor-consul/consul/messages"
)

// store is what a journal writes to: a disk, or memory.
type store interface {
	raft.StableStore
	GetLog(index uint64, out *raft.Log) error
	FirstIndex() (uint64, error)
	LastIndex() (uint64, error)
	append(logs []*raft.Log) error
	remove(first, last uint64) error
}

// journal is the log store that raft uses. It handles a full disk, records which
// entries the state machine never gets, and caches the newest entries.
//
// # A full disk
//
// The first write that finds no room gets that of the reserve.
//
// When a leader cannot write its log, the library makes it step down. That is right if
// another server can lead. The only voter of a peer set would be elected and step down
// again and again, and answer nothing. So its writes wait until the disk has room.
// Reads continue, and the actor refuses new writes.
//
// On every server, two kinds of writes wait for room: saving a new term, and deleting
// the end of the log. If they fail, the library panics or continues in a wrong state.
// Raft's other goroutines continue while a write waits.
type journal struct {
	store
	soleVoter func() bool       // reports whether this server is the only voter
	report    func(error)       // gets the error when writing begins to fail, and nil when it works again
	storing   func([]*raft.Log) // gets entries before they are written; optional
	reserve   *reserve          // nil: there is none

	log, votes health        // of the writes to the log, and to the stable store
	running    atomic.Bool   // raft has started; before that, no write waits for room
	giveUp     chan struct{} // closed when the node stops, to end all waiting writes

	latency diskLatency
	recent  recent
	silent  silent
	config  atomic.Uint64 // index of the newest peer set in the log
}

var (
	_ raft.LogStore          = (*journal)(nil)
	_ raft.StableStore       = (*journal)(nil)
	_ raft.MonotonicLogStore = (*journal)(nil)
)

// writeRetryInterval is the time between two tries of a write that waits for room.
const writeRetryInterval = 250 * time.Millisecond

// recentEntries is how many entries are cached in memory, as in Consul. Followers
// mostly need the entries that were just written.
const recentEntries = 512

func newJournal(s store, soleVoter func() bool, report func(error)) *journal {
	return &journal{store: s, soleVoter: soleVoter, report: report, giveUp: make(chan struct{}), recent: newRecent(recentEntries)}
}

// StoreLog implements raft.LogStore.
func (j *journal) StoreLog(log *raft.Log) error { return j.StoreLogs([]*raft.Log{log}) }

// StoreLogs implements raft.LogStore.
func (j *journal) StoreLogs(logs []*raft.Log) error {
	if j.storing != nil {
		j.storing(logs)
	}
	if err := j.writeWithRetry(&j.log, batchSize(logs), j.soleVoter, func() error { return j.append(logs) }); err != nil {
		return err
	}
	for _, log := range logs { // only after the write: if it fails, another entry may get the same index
		j.record(log)
	}
	j.recent.put(logs)
	return nil
}

// DeleteRange implements raft.LogStore.
func (j *journal) DeleteRange(first, last uint64) error {
	end, err := j.LastIndex()
	if err != nil {
		return err
	}
	j.recent.drop()
	err = j.writeWithRetry(&j.log, 0, func() bool { return last >= end }, func() error { return j.remove(first, last) })
	if err == nil {
		j.silent.remove(first, last)
	}
	return err
}

// SetUint64 implements raft.StableStore.
func (j *journal) SetUint64(key []byte, n uint64) error {
	term := slices.Equal(key, keyCurrentTerm)
	return j.writeWithRetry(&j.votes, 0, func() bool { return term }, func() error { return j.store.SetUint64(key, n) })
}

// GetLog implements raft.LogStore.
func (j *journal) GetLog(index uint64, out *raft.Log) error {
	if j.recent.get(index, out) {
		return nil
	}
	if first, err := j.FirstIndex(); err == nil && index < first { // raft-wal still returns deleted entries from its last segment
		return raft.ErrLogNotFound
	}
	if err := j.store.GetLog(index, out); err != nil {
		return err
	}
	j.record(out)
	return nil
}

// isPast reports whether the log already has later entries from the leader that sends a snapshot. The leader keeps replicating to a removed
// peer for a while, so one that was added again can get an outdated snapshot. The library would delete those entries, and then panic.
func (j *journal) isPast(snapshot *raft.InstallSnapshotRequest) bool {
	var last raft.Log
	index, err := j.LastIndex()
	return err == nil && index > snapshot.LastLogIndex && j.GetLog(index, &last) == nil && last.Term == snapshot.Term
}

// IsMonotonic implements raft.MonotonicLogStore: there are no gaps.
func (j *journal) IsMonotonic() bool { return true }

// writeWithRetry runs a write. If the disk fails and the write has to succeed, it
// retries. When the node stops, it ends the calling goroutine, which is one of raft's.
// It must not return then: after an error the library panics or continues in a wrong
// state, and it would rely on a success.
func (j *journal) writeWithRetry(h *health, bytes int, mustRetry func() bool, write func() error) error {
	for {
		measured := j.latency.begin(bytes)
		err := write()
		j.latency.end(measured)
		if err == nil {
			j.succeeded(h)
			return nil
		}
		if j.reserve.release(err) {
			continue
		}
		j.failed(h, err)
		if !j.running.Load() || !isDiskError(err) || !mustRetry() {
			return fmt.Errorf("%w: %w", messages.ErrLogUnwritable, err)
		}
		select {
		case <-time.After(writeRetryInterval):
		case <-j.giveUp:
			runtime.Goexit()
		}
	}
}

// health records whether one kind of write fails. The log and the stable store are in
// different files: the one for the votes may have room when the log has none.
type health struct{ failing atomic.Bool }

func (j *journal) failed(h *health, err error) {
	if !h.failing.Swap(true) {
		j.report(err)
	}
}

// succeeded records that a write has succeeded.
func (j *journal) succeeded(h *health) {
	if h.failing.Load() && h.failing.Swap(false) && !j.log.failing.Load() && !j.votes.failing.Load() {
		j.report(nil)
	}
}

// record records the index of an entry if its type matters: the state machine never
// gets it, or it is a peer set.
func (j *journal) record(log *raft.Log) {
	switch log.Type {
	case raft.LogNoop, raft.LogBarrier:
		j.silent.add(log.Index)
	case raft.LogConfiguration:
		j.config.Store(max(j.config.Load(), log.Index))
	}
}

// recent is a ring buffer of the newest entries. The library has a cache, too, but that
// hides the error of a failed write.
type recent struct {
	mu   sync.RWMutex
	ring []*raft.Log
}

func newRecent(n int) recent { return recent{ring: make([]*raft.Log, n)} }

func (r *recent) put(logs []*raft.Log) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, log := range logs {
		r.ring[log.Index%uint64(len(r.ring))] = log
	}
}

func (r *recent) get(index uint64, out *raft.Log) bool {
	r.mu.RLock()
	defer r.mu.RUnlock()
	log := r.ring[index%uint64(len(r.ring))]
	if log == nil || log.Index != index {
		return false
	}
	*out = *log
	return true
}

func (r *recent) drop() {
	r.mu.Lock()
	defer r.mu.Unlock()
	clear(r.ring)
}

// silent contains the indexes of entries that only raft uses. The state machine never
// gets them, so it cannot report them as applied. There are one or two in each term.
type silent struct {
	mu      sync.Mutex
	indexes []uint64 // ascending
}

func (s *silent) add(index uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if at, ok := slices.BinarySearch(s.indexes, index); !ok {
		s.indexes = slices.Insert(s.indexes, at, index)
	}
}

func (s *silent) remove(first, last uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.indexes = slices.DeleteFunc(s.indexes, func(i uint64) bool { return first <= i && i <= last })
}

// below returns the index of the last entry, up to and including index, that the state
// machine gets.
func (s *silent) below(index uint64) uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	for at, ok := slices.BinarySearch(s.indexes, index); ok && index > 0; at, ok = slices.BinarySearch(s.indexes[:at], index) {
		index--
	}
	return index
}

// above returns the index up to which the state is complete. index is the last entry
// that the state machine has applied, and limit the last one that raft has. Silent
// entries directly after index count as applied.
func (s *silent) above(index, limit uint64) uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	for index < limit {
		if _, ok := slices.BinarySearch(s.indexes, index+1); !ok {
			break
		}
		index++
	}
	return index
}

// memory is the store of an agent that keeps its log in memory only.
type memory struct{ *raft.InmemStore }

func (m memory) append(logs []*raft.Log) error   { return m.StoreLogs(logs) }
func (m memory) remove(first, last uint64) error { return m.DeleteRange(first, last) }
