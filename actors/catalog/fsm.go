package catalog

import (
	"fmt"
	"runtime/debug"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

// MaxEntry is the maximum length of a log entry in bytes. All servers refuse longer
// entries when they apply them.
const MaxEntry = state.MaxEntry

// FSM applies the raft log to the state. It implements raft.BatchingFSM, whose methods
// raft calls on one goroutine at a time. Any goroutine may call View.
//
// Apply returns the result for the proposer of the entry: an error or, for some types, a
// value. See appliers in apply.go.
type FSM struct {
	// VirtualIPs enables virtual IPs in the snapshots that operators restore. It is set before raft starts.
	VirtualIPs bool

	store     atomic.Pointer[state.Store]
	broken    atomic.Pointer[stateBroken] // set when applying an entry has panicked
	listener  atomic.Pointer[ask.Own]     // the catalog actor, while it runs
	restoring atomic.Bool
	waitEnded atomic.Pointer[time.Time] // see WaitEnded

	loggedACLs atomic.Pointer[state.Store]  // see ACLView
	reserved   atomic.Pointer[reservedCopy] // see ViewFor

	// The fields below belong to raft's goroutine.
	skipped      map[wire.MessageType]bool // unknown types that were reported already
	chunks       chunks                    // of incomplete entries
	replayEnd    uint64                    // index of the last entry that was in the log when raft started
	upgradeIndex uint64                    // see SetUpgradeIndex
	restoreIndex uint64                    // log index at which the next restored snapshot takes effect
	prepare      func(*state.Store)        // is called for each new store; may be nil
	changesFile  changesFile
	gap          gap
	gapFile      gapFile

	unappliedACLs []*raft.Log // see SetUnapplied
}

var _ raft.BatchingFSM = (*FSM)(nil)

// NewFSM returns an FSM over an empty state.
func NewFSM() *FSM {
	f := &FSM{skipped: map[wire.MessageType]bool{}}
	f.store.Store(state.NewStore())
	return f
}

// KeepHistory applies state.Store.KeepHistory to the current store and to each restored one. It is called before raft starts.
func (f *FSM) KeepHistory(keyBytes int, valuePrefixes ...string) {
	f.prepare = func(s *state.Store) { s.KeepHistory(keyBytes, valuePrefixes...) }
	f.prepare(f.store.Load())
}

// View returns the newest state. It costs two atomic loads. The Abandoned channel of a
// view is closed when a restored snapshot has replaced its store.
func (f *FSM) View() *state.View { return f.store.Load().View() }

// Err returns an error if the state is broken and no more entries are applied.
func (f *FSM) Err() error {
	broken := f.broken.Load()
	if broken == nil {
		return nil
	}
	return fmt.Errorf("the state machine failed on log entry %d; restart this agent and report the log", broken.Index)
}

// Apply implements raft.FSM. It never panics.
func (f *FSM) Apply(log *raft.Log) (result any) {
	f.forgetUnapplied()
	if err := f.Err(); err != nil {
		return err
	}
	f.store.Load().SetTerm(log.Term)
	data, whole, err := f.assemble(log)
	switch {
	case err != nil:
		return f.unreadable(wire.ChunkingStateType, log.Index, err)
	case !whole:
		f.store.Load().Advance(log.Index)
		return nil
	}
	t, body, err := wire.Split(data)
	if err != nil {
		return f.unreadable(t, log.Index, err)
	}
	defer func() {
		if p := recover(); p != nil {
			broken := &stateBroken{Type: t, Index: log.Index, Panic: p, Stack: debug.Stack()}
			f.broken.Store(broken)
			f.notify(broken)
			result = f.Err()
		}
	}()
	do, known := appliers[t&^wire.IgnoreUnknownTypeFlag]
	if !known {
		if t&wire.IgnoreUnknownTypeFlag != 0 {
			f.store.Load().Advance(log.Index)
			return nil
		}
		return f.skip(t, log.Index, "its type is unknown")
	}
	result, err = f.write(f.store.Load(), do, t, log, body)
	if err != nil {
		return f.unreadable(t, log.Index, err)
	}
	return result
}

// write applies an entry to a store or batch. It returns an error if the body cannot be
// decoded.
func (f *FSM) write(to writer, do applier, t wire.MessageType, log *raft.Log, body []byte) (result any, err error) {
	now := time.Now()
	defer durations[t&^wire.IgnoreUnknownTypeFlag].Since(now)
	e := &entry{to: to, index: log.Index, now: f.timeOf(log, now), body: body, beforeUpgrade: log.Index < f.upgradeIndex}
	if e.appended = log.AppendedAt; e.appended.IsZero() {
		e.appended = e.now
	}
	return do(e)
}

// assemble returns the data of an entry. For a chunk, whole is true only if it completes
// its entry, and data is then that of the whole entry.
func (f *FSM) assemble(log *raft.Log) (data []byte, whole bool, err error) {
	switch {
	case len(log.Extensions) == 0:
		return log.Data, true, nil
	case isCheckpoint(log):
		return nil, false, nil
	}
	data, err = f.chunks.add(log)
	return data, data != nil, err
}

// SetReplayEnd sets the index of the last entry that was in the log when raft started.
// Entries up to it are replayed from disk. Raft calls it before the first Apply.
func (f *FSM) SetReplayEnd(index uint64) { f.replayEnd = index }

// SetUpgradeIndex says that a release before 0.5.0 received the entries below this index. They are replayed by that release's rules,
// because later writes may depend on the result. Raft calls it before the first Apply.
func (f *FSM) SetUpgradeIndex(index uint64) { f.upgradeIndex = index }

// timeOf returns the time from which the lock delays of an entry count.
//
// For a new entry that is now, whatever the clock of the leader says. For an entry that
// is replayed from disk it is AppendedAt, so that a delay that ended long ago does not
// start again. AppendedAt comes from the clock of the leader that wrote the entry, which
// may differ from ours. An entry whose delay could still be running therefore counts as
// new.
func (f *FSM) timeOf(log *raft.Log, now time.Time) time.Time {
	if log.Index > f.replayEnd || log.AppendedAt.IsZero() || now.Sub(log.AppendedAt) < 2*wire.MaxLockDelay {
		return now
	}
	return log.AppendedAt
}

func (f *FSM) skip(t wire.MessageType, index uint64, reason string) error {
	f.store.Load().Advance(index)
	if !f.skipped[t] {
		f.skipped[t] = true
		f.omitted(index, &entrySkipped{Type: t, Index: index, Reason: reason})
	}
	return fmt.Errorf("log entry %d (%s) was skipped: %s", index, t, reason)
}

func (f *FSM) unreadable(t wire.MessageType, index uint64, err error) error {
	f.store.Load().Advance(index)
	f.omitted(index, &entryUnreadable{Type: t, Index: index, Err: err})
	return fmt.Errorf("log entry %d (%s): %w", index, t, err)
}
