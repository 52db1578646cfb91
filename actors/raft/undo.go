package raft

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/logfield"
	"github.com/actor-consul/consul/actors/lib/util/durable"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/archive"
)

// undoDir is the directory in the data directory for the states that restores have replaced.
const undoDir = "before-restore"

// An undoer is a state machine whose state is saved before a restore replaces it.
type undoer interface {
	// ReplacedState returns a function that writes the current state as a snapshot, of the same size at each call. It returns nil if
	// there is nothing to lose.
	ReplacedState() func(io.Writer) error
}

// undoStep is an empty reader at the end of the snapshot that the library copies. Reading it saves the current state: the library
// accepts no writes then, so the file has every acknowledged one, and an error still cancels the restore.
type undoStep struct {
	n    *node
	file string
	err  error
}

// Read implements io.Reader.
func (u *undoStep) Read([]byte) (int, error) {
	err := guard("save the state", func() (err error) {
		u.file, err = u.n.saveUndoFile()
		return err
	})
	if err == nil {
		return 0, io.EOF
	}
	remedy := durable.Remedy(err)
	if errors.Is(err, messages.ErrLeaving) {
		remedy = "try again"
	}
	// It does not wrap err, because a caller must not retry with an archive that has been read.
	u.err = fmt.Errorf("nothing was restored, because the leader cannot save the current state in %s: %s; %s", u.n.undoDir(), err.Error(), remedy)
	return 0, u.err
}

func (n *node) undoDir() string { return filepath.Join(n.cfg.DataDir, undoDir) }

// saveUndoFile returns the absolute path of a new archive of the state, or "" if none is needed.
func (n *node) saveUndoFile() (string, error) {
	fsm, ok := n.cfg.FSM.(undoer)
	if !ok || n.dir == "" {
		return "", nil
	}
	index, term := n.raft.AppliedIndex(), n.raft.CurrentTerm()
	if n.fsm.progress.await(n.stream.ctx, index, n.applied) != nil {
		return "", messages.ErrLeaving
	}
	writeState := fsm.ReplacedState()
	if writeState == nil {
		return "", nil
	}
	now := time.Now()
	path, err := filepath.Abs(filepath.Join(n.undoDir(), undoName(now)))
	if err != nil {
		return "", err
	}
	if err := durable.MkdirAll(n.undoDir(), 0o700); err != nil {
		return "", err
	}
	meta := &raft.SnapshotMeta{
		Version: raft.SnapshotVersionMax, ID: fmt.Sprintf("%d-%d-%d", term, index, now.UnixMilli()), Index: index, Term: term,
		Configuration: n.raft.GetConfiguration().Configuration(), // so that these servers do not isolate it
	}
	if err := n.writeArchive(path, meta, writeState); err != nil {
		return "", err
	}
	n.log.Info("saved the state that the restore replaces; to undo the restore, restore "+path, logfield.Path(path))
	n.pruneUndoFiles()
	return path, nil
}

// writeArchive encodes the state twice, because an archive begins with its size, and an uncompressed copy might not fit on the disk.
func (n *node) writeArchive(path string, meta *raft.SnapshotMeta, writeState func(io.Writer) error) (err error) {
	measured := n.pipe(writeState)
	defer measured.Close() //nolint:errcheck // closing a pipe never fails
	if meta.Size, err = io.Copy(io.Discard, whileRunning{n.stream.ctx, measured}); err != nil {
		return err
	}
	packed := n.pipe(func(w io.Writer) error {
		state := n.pipe(writeState)
		defer state.Close() //nolint:errcheck // as above
		return archive.WriteFor(n.clusterName(), w, meta, whileRunning{n.stream.ctx, state})
	})
	defer packed.Close() //nolint:errcheck // as above
	return durable.WriteFrom(path, packed, 0o600)
}

// pruneUndoFiles deletes the files that expiredUndoFiles selects. Any goroutine may call it.
func (n *node) pruneUndoFiles() {
	entries, _ := os.ReadDir(n.undoDir()) // most servers have no such directory
	names := make([]string, len(entries))
	for i, e := range entries {
		names[i] = e.Name()
	}
	for _, name := range expiredUndoFiles(names, time.Now()) {
		path := filepath.Join(n.undoDir(), name)
		if err := os.Remove(path); err != nil {
			n.log.Debug("could not delete "+path, zap.Error(err), logfield.Path(path))
			continue
		}
		n.log.Info("deleted the state from before an earlier restore, "+path, logfield.Path(path))
	}
}
