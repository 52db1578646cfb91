package raft

import (
	"context"
	"errors"
	"fmt"
	"io"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/messages"
)

// fsm is the state machine that raft uses. It passes the entries to that of the
// catalog, records the last applied index, and catches panics. After a panic it applies
// no further entries, because a state that lacks an entry is wrong, and the agent
// stops.
type fsm struct {
	inner     raft.FSM    // the state machine of the catalog
	onCrash   func(error) // called once, after a panic
	onRestore func()      // called after a snapshot has replaced the state

	crash    *crash // not nil after a panic, or after a restore that a stop has interrupted
	progress progress
	order    snapshotOrder

	stopping     atomic.Bool
	restoreIndex atomic.Uint64 // of the last snapshot whose restore has begun

	checked atomic.Pointer[received] // the archive that raft is restoring
}

var (
	_ raft.BatchingFSM        = (*fsm)(nil)
	_ raft.ConfigurationStore = (*fsm)(nil)
)

// Apply implements raft.FSM.
func (f *fsm) Apply(log *raft.Log) any { return f.ApplyBatch([]*raft.Log{log})[0] }

// ApplyBatch implements raft.BatchingFSM. After a panic every result is the *crash.
func (f *fsm) ApplyBatch(logs []*raft.Log) []any {
	first, last := logs[0].Index, logs[len(logs)-1].Index
	if f.crash == nil {
		var results []any
		err := guard("apply the log", func() error {
			results = f.apply(logs)
			return nil
		})
		if err == nil {
			f.progress.advance(last)
			return results
		}
		errors.As(err, &f.crash)
		f.onCrash(fmt.Errorf("entries %d to %d: %w", first, last, err))
	}
	results := make([]any, len(logs))
	for i := range results {
		results[i] = f.crash
	}
	return results
}

// apply passes the commands among the entries to the state machine. All other entries
// are changes of the peer set.
func (f *fsm) apply(logs []*raft.Log) []any {
	b, batching := f.inner.(raft.BatchingFSM)
	if batching && !slices.ContainsFunc(logs, func(l *raft.Log) bool { return l.Type != raft.LogCommand }) {
		return b.ApplyBatch(logs)
	}
	results := make([]any, len(logs))
	for i, log := range logs {
		if log.Type == raft.LogCommand {
			results[i] = f.inner.Apply(log)
		}
	}
	return results
}

// StoreConfiguration implements raft.ConfigurationStore.
func (f *fsm) StoreConfiguration(index uint64, _ raft.Configuration) { f.progress.advance(index) }

// Snapshot implements raft.FSM.
func (f *fsm) Snapshot() (snap raft.FSMSnapshot, err error) {
	if f.crash != nil {
		return nil, f.crash
	}
	err = guard("take a snapshot", func() (err error) {
		snap, err = f.inner.Snapshot()
		return err
	})
	if err != nil {
		return nil, err
	}
	return f.order.track(snapshot{snap}), nil
}

// interrupt ends a restore that is in progress, and prevents new ones.
func (f *fsm) interrupt() { f.stopping.Store(true) }

// interruptible is a snapshot that cannot be read any more when the node is stopping.
type interruptible struct {
	io.ReadCloser
	stopping *atomic.Bool
}

// Read implements io.Reader.
func (s interruptible) Read(p []byte) (int, error) {
	if s.stopping.Load() {
		return 0, messages.ErrLeaving
	}
	return s.ReadCloser.Read(p)
}

// Restore implements raft.FSM. If a stop interrupts it, it returns no error, because the
// library could panic then. From then on the state is out of date, so it stays as it is.
func (f *fsm) Restore(source io.ReadCloser) error {
	if f.crash != nil {
		return f.crash
	}
	f.order.beginRestore()
	var index uint64
	snapshot := openedSnapshot(source)
	if snapshot != nil {
		index = snapshot.index
	}
	f.restoreIndex.Store(index)
	err := guard("restore a snapshot", func() error {
		if fsm, ok := f.inner.(interface{ SetRestoreIndex(index uint64) }); ok {
			fsm.SetRestoreIndex(index)
		}
		return f.restore(interruptible{source, &f.stopping}, snapshot)
	})
	if err != nil && f.stopping.Load() {
		f.crash = &crash{doing: "restore a snapshot", reason: err}
		return nil
	}
	if err != nil {
		return err
	}
	f.progress.advance(index)
	f.onRestore()
	return nil
}

// restore restores a snapshot. If it is the archive that was checked a moment ago, the state
// machine has its state already.
func (f *fsm) restore(source interruptible, snapshot *openSnapshot) error {
	checked := f.checked.Swap(nil)
	if checked == nil || checked.restore == nil || snapshot == nil {
		return f.inner.Restore(source)
	}
	done, err := checked.restore(source)
	err = errors.Join(err, source.Close())
	if done || err != nil {
		return err
	}
	again, err := snapshot.again()
	if err != nil {
		return err
	}
	return f.inner.Restore(interruptible{again, &f.stopping})
}

// crash is a panic of the state machine.
type crash struct {
	doing  string
	reason any
	stack  []byte
}

func (c *crash) Error() string {
	return fmt.Sprintf("the state machine failed to %s: %v", c.doing, c.reason)
}

// guard turns a panic into a *crash.
func guard(doing string, do func() error) (err error) {
	defer func() {
		if reason := recover(); reason != nil {
			err = &crash{doing: doing, reason: reason, stack: debug.Stack()}
		}
	}()
	return do()
}

// snapshot returns an error if writing the snapshot panics.
type snapshot struct{ raft.FSMSnapshot }

// Persist implements raft.FSMSnapshot.
func (s snapshot) Persist(sink raft.SnapshotSink) error {
	return guard("write a snapshot", func() error { return s.FSMSnapshot.Persist(sink) })
}

// snapshots is a snapshot store whose open snapshots know their index. The library does
// not pass the index when it restores a snapshot.
type snapshots struct {
	raft.SnapshotStore
	loading *loading
	dir     string // empty: in memory

	conditions condition.Reporter
}

// Open implements raft.SnapshotStore.
func (s snapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	meta, source, err := s.SnapshotStore.Open(id)
	if err != nil {
		return nil, nil, err
	}
	again := func() (io.ReadCloser, error) {
		_, source, err := s.SnapshotStore.Open(id)
		return source, err
	}
	return meta, &openSnapshot{source, meta.Index, s.loading.begin("restoring the state", meta.Size), again}, nil
}

type openSnapshot struct {
	io.ReadCloser
	index uint64
	step  *loadingStep
	again func() (io.ReadCloser, error) // opens it once more
}

// Read implements io.Reader.
func (s *openSnapshot) Read(p []byte) (int, error) {
	n, err := s.ReadCloser.Read(p)
	s.step.read.Add(int64(n))
	return n, err
}

// openedSnapshot returns the snapshot that source reads, or nil. The library has wrapped source
// to count the bytes.
func openedSnapshot(source io.ReadCloser) *openSnapshot {
	for {
		switch s := source.(type) {
		case *openSnapshot:
			return s
		case interface{ WrappedReadCloser() io.ReadCloser }:
			source = s.WrappedReadCloser()
		default:
			return nil
		}
	}
}

// progress is the index of the last entry that the state machine has applied.
type progress struct {
	index atomic.Uint64

	mu       sync.Mutex
	advanced chan struct{} // closed at the next advance; nil while no goroutine waits
}

func (p *progress) advance(index uint64) {
	p.index.Store(index)
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.advanced != nil {
		close(p.advanced)
		p.advanced = nil
	}
}

// changed returns a channel that is closed at the next advance.
func (p *progress) changed() <-chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.advanced == nil {
		p.advanced = make(chan struct{})
	}
	return p.advanced
}

// silentCheckInterval is how often await checks for entries that the state machine
// never gets. Such entries follow an election or a change of the peer set.
const silentCheckInterval = 20 * time.Millisecond

// await waits until applied returns at least index.
func (p *progress) await(ctx context.Context, index uint64, applied func() uint64) error {
	for {
		advanced := p.changed()
		if applied() >= index {
			return nil
		}
		select {
		case <-advanced:
		case <-time.After(silentCheckInterval):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}
