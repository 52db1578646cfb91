package raft

import (
	"bytes"
	"errors"
	"io"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/messages"
)

// The library restores an archive in two parts. First it copies the archive to a snapshot of
// its own. Then the state machine restores that snapshot. If raft is shut down during the second
// part, the library panics, and with it the whole agent. So a stop waits for the end of that
// part. To make the wait short, it interrupts the state machine. Nothing is lost: the snapshot
// is on the disk, and the next start restores it.

// restorePollInterval is how often a stop checks whether the second part has ended. The library
// does not notify about that.
const restorePollInterval = time.Millisecond

// restoreGuard records whether raft may be shut down. It has a lock because the library reads
// the archive on a goroutine of its own.
type restoreGuard struct {
	mu       sync.Mutex
	critical bool // the second part may be running
	stopping bool // no second part may begin any more
}

// begin begins the second part, or returns false when the node is stopping.
func (g *restoreGuard) begin() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.critical = !g.stopping
	return g.critical
}

func (g *restoreGuard) end() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.critical = false
}

// stop makes begin return false from now on.
func (g *restoreGuard) stop() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.stopping = true
}

func (g *restoreGuard) isCritical() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.critical
}

// restore passes the state to raft and answers when a quorum has it. It sets no
// timeout, because raft could report a timeout although the state was already replaced.
func (n *node) restore(msg *archiveReceived) {
	n.running.Go(func() {
		n.fsm.checked.Store(&msg.received)
		defer n.fsm.checked.Store(nil)
		state := n.readAhead(msg.state)
		undo := &undoStep{n: n}
		amended := io.MultiReader(state, &amendment{n: n, to: &msg.received}, undo)
		err := writeError(n.raft.Restore(msg.meta, archiveSource{whileRunning{n.stream.ctx, amended}, n}, 0))
		n.restores.end()
		_ = state.Close()
		_ = msg.file.Close()
		if errors.Is(err, messages.ErrNotLeader) { // raft returns it before a restore, but also after it has restored the state here
			err = messages.ErrLeadershipLost
		}
		if undo.err != nil { // the library's copy of it cannot be unwrapped
			err = undo.err
		}
		if err != nil {
			n.log.Error("could not restore a snapshot on a quorum of the servers", zap.Error(err))
		} else {
			n.log.Info("restored a snapshot on a quorum of the servers", zap.Uint64("index", msg.meta.Index))
		}
		n.notify(&restoreDone{}) // first, so that the requester can send the next archive at once
		msg.req.Settle(messages.SnapshotRestored{Index: msg.meta.Index, UndoFile: undo.file}, err)
	})
}

// amendment reads the records that the state machine appends to a snapshot. They are computed at the first read: the library has then
// aborted the uncommitted entries and accepts no others, so the records reflect every acknowledged write.
type amendment struct {
	n       *node
	to      *received
	records bytes.Reader
}

// Read implements io.Reader.
func (a *amendment) Read(p []byte) (int, error) {
	if a.to.missing != nil {
		if err := guard("amend a snapshot", a.compute); err != nil {
			return 0, err
		}
	}
	return a.records.Read(p)
}

func (a *amendment) compute() error {
	if a.n.fsm.progress.await(a.n.stream.ctx, a.n.raft.AppliedIndex(), a.n.applied) != nil {
		return messages.ErrLeaving
	}
	records, err := a.to.missing()
	if a.to.missing = nil; len(records) > 0 {
		a.to.restore = nil                    // the checked state lacks these records, so the snapshot is read again
		a.to.meta.Size += int64(len(records)) // the library compares the size after its copy
	}
	a.records.Reset(records)
	return err
}

// readAhead unpacks the next part of an archive while the library stores the one before. The cluster accepts no writes
// during that copy. The caller must close the result.
func (n *node) readAhead(state io.Reader) io.ReadCloser {
	return n.pipe(func(w io.Writer) error {
		_, err := io.Copy(w, state)
		return err
	})
}

// pipe runs write on a goroutine, and returns a reader of its output. The caller must close the result.
func (n *node) pipe(write func(io.Writer) error) io.ReadCloser {
	r, w := io.Pipe()
	n.running.Go(func() { w.CloseWithError(guard("write a snapshot", func() error { return write(w) })) })
	return r
}

// archiveSource is the archive that the library copies. Its end begins the second part.
type archiveSource struct {
	whileRunning
	n *node
}

// Read implements io.Reader.
func (s archiveSource) Read(p []byte) (int, error) {
	count, err := s.whileRunning.Read(p)
	if errors.Is(err, io.EOF) {
		s.n.fsm.restoreIndex.Store(0)
		if !s.n.restores.begin() {
			return count, messages.ErrLeaving
		}
	}
	return count, err
}

// interruptRestore ends a restore that is in progress. It reports whether raft may be shut
// down now.
func (n *node) interruptRestore() bool {
	n.restores.stop()
	n.fsm.interrupt()
	deadline := time.After(shutdownBudget)
	for n.restores.isCritical() {
		// After the second part, the last applied index is that of the snapshot. Then the library
		// appends an entry. If raft is shut down before that, Restore never returns.
		index := n.fsm.restoreIndex.Load()
		restored := index > 0 && n.raft.AppliedIndex() >= index
		if restored && n.raft.LastIndex() > index {
			return true
		}
		select {
		case <-time.After(restorePollInterval):
		case <-deadline:
			return restored
		}
	}
	return true
}
