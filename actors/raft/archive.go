package raft

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"time"

	"github.com/hashicorp/raft"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/archive"
)

// A snapshotChecker is a state machine that can check a snapshot without restoring it.
// Raft panics if it cannot restore a snapshot. By then the snapshot is on its disk, and
// the other servers would panic next. So the actor checks a snapshot before it passes
// it to raft.
//
// CheckSnapshot returns a function that restores the snapshot without the work of reading it
// again. It gets another reader of the snapshot. If that has other content, the function
// returns false, and the state is unchanged. missing returns records to append to the snapshot.
type snapshotChecker interface {
	CheckSnapshot(io.Reader) (restore checkedRestore, missing missingRecords, err error)
}

type (
	checkedRestore = func(io.Reader) (done bool, err error)
	missingRecords = func() ([]byte, error)
)

// maxArchives bounds the requests that wait for an archive. An archive takes disk space
// until its reader closes it.
const maxArchives = 16

// archives holds the requests for archives. Only one archive is saved at a time,
// because raft keeps only the two newest snapshots and could delete one that is being
// read. Only one archive is restored at a time.
type archives struct {
	saves     []*messages.SaveSnapshot // the first one is being saved
	restoring bool
	receiving *messages.RestoreSnapshot // its archive is still arriving
}

// Messages from the node about archives and the state.
type (
	archiveSaved    struct{}
	archiveReceived struct {
		req *messages.RestoreSnapshot
		received
		err error
	}
	restoreDone   struct{}
	stateReplaced struct{} // a snapshot has replaced the state
)

// received is an archive that has passed the checks.
type received struct {
	file    *archive.Scratch // the archive
	state   io.Reader        // its state.bin
	meta    *raft.SnapshotMeta
	restore checkedRestore // nil: the state machine has not checked it
	missing missingRecords // optional
}

// Refuse refuses the request and deletes the scratch file. The dead-letter office calls
// it when the actor no longer runs.
func (s *archiveReceived) Refuse(err error) {
	if s.file != nil {
		_ = s.file.Close()
	}
	s.req.Refuse(err)
}

func (a *raftActor) saveSnapshot(msg *messages.SaveSnapshot) {
	if len(a.archives.saves) == maxArchives {
		a.refuseOverloaded("raft_snapshots", "too many snapshots are being saved", msg)
		return
	}
	a.archives.saves = append(a.archives.saves, msg)
	if len(a.archives.saves) == 1 {
		a.node.saveSnapshot(msg)
	}
}

func (a *raftActor) archiveSaved() {
	a.archives.saves = a.archives.saves[1:]
	if len(a.archives.saves) > 0 {
		a.node.saveSnapshot(a.archives.saves[0])
	}
}

// refuseArchives refuses all requests when the node stops.
func (a *raftActor) refuseArchives() {
	for _, msg := range a.archives.saves {
		msg.Refuse(messages.ErrLeaving) // no effect on one that is answered already
	}
	if msg := a.archives.receiving; msg != nil {
		msg.Refuse(messages.ErrLeaving)
	}
	a.archives = archives{}
}

func (a *raftActor) restoreSnapshot(msg *messages.RestoreSnapshot) {
	switch {
	case !a.role.leads():
		msg.Refuse(messages.ErrNotLeader)
	case a.writeErr != nil:
		msg.Refuse(a.writeErr)
	case a.archives.restoring:
		msg.Refuse(errors.New("another snapshot restore is in progress; nothing was changed, try again"))
	default:
		a.archives.restoring, a.archives.receiving = true, msg
		a.node.receiveArchive(msg)
	}
}

// archiveReceived restores an archive that was received completely and passed the
// checks.
func (a *raftActor) archiveReceived(msg *archiveReceived) {
	a.archives.receiving = nil
	switch {
	case msg.err != nil:
		a.archives.restoring = false
		a.log.Warn("could not restore a snapshot, the state is unchanged", zap.Error(msg.err))
		msg.Refuse(msg.err)
	case !a.role.leads():
		a.archives.restoring = false
		msg.Refuse(fmt.Errorf("leadership was lost before the snapshot was received; nothing was restored, try again: %w", messages.ErrNoLeader))
	default:
		a.log.Info("replacing the state with a snapshot", zap.String("id", msg.meta.ID),
			zap.Uint64("index", msg.meta.Index), zap.Int64("bytes", msg.meta.Size))
		a.node.restore(msg)
	}
}

// stateReplaced notifies the actors that keep the catalog up to date. They have to
// compare it with their own data again.
func (a *raftActor) stateReplaced() {
	a.cfg.Subscribers.Tell(&messages.StateRestored{})
}

// stateReplaced is called by the fsm. A restore while the log is being opened is not
// reported: no actor has seen an earlier state.
func (n *node) stateReplaced() {
	n.diverged.Store(false)
	if n.journal.running.Load() {
		n.notify(&stateReplaced{})
	}
}

// snapshotNameInterval is the minimum time between two snapshots. Raft names a snapshot
// by the current millisecond, so two snapshots at the same time would get the same
// name.
const snapshotNameInterval = 2 * time.Millisecond

// saveSnapshot creates an archive of the state and answers with it.
func (n *node) saveSnapshot(msg *messages.SaveSnapshot) {
	n.running.Go(func() {
		nameFree := time.NewTimer(snapshotNameInterval)
		saved, err := n.saveArchive()
		if err == nil {
			n.log.Info("saved a snapshot of the state", zap.Uint64("index", saved.Index), zap.Int64("bytes", saved.Size))
		}
		msg.Settle(saved, err)
		<-nameFree.C
		n.notify(&archiveSaved{})
	})
}

func (n *node) saveArchive() (saved *messages.SnapshotSaved, err error) {
	future := n.raft.Snapshot()
	switch err := future.Error(); {
	case errors.Is(err, raft.ErrNothingNewToSnapshot):
		return nil, fmt.Errorf("this server has no state yet: %w", messages.ErrNoLeader)
	case err != nil:
		return nil, fmt.Errorf("take a snapshot: %w", readError(err))
	}
	meta, source, err := future.Open()
	if err != nil {
		return nil, fmt.Errorf("open the snapshot that was just taken: %w", err)
	}
	defer source.Close() //nolint:errcheck // it was only read
	file, err := archive.NewScratch(n.dir)
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			_ = file.Close()
		}
	}()
	written, stored := crc32.NewIEEE(), crc32.NewIEEE()
	if err := archive.WriteFor(n.clusterName(), io.MultiWriter(file, written), meta, whileRunning{n.stream.ctx, source}); err != nil {
		return nil, fmt.Errorf("archive the snapshot: %w", err)
	}
	size, err := file.Rewind()
	if err != nil {
		return nil, err
	}
	if _, err := io.Copy(stored, whileRunning{n.stream.ctx, file}); err != nil {
		return nil, fmt.Errorf("read back the archive: %w", err)
	}
	if stored.Sum32() != written.Sum32() {
		return nil, fmt.Errorf("read back the archive: its file in %s differs from what was written; check the disk", n.dir)
	}
	if _, err := file.Rewind(); err != nil {
		return nil, err
	}
	return &messages.SnapshotSaved{Index: meta.Index, Term: meta.Term, Size: size, Archive: file}, nil
}

// receiveArchive reads an archive completely and checks whether it can be restored. Its
// goroutine is not in n.running: a stop must not wait for the sender of the archive.
func (n *node) receiveArchive(msg *messages.RestoreSnapshot) {
	go func() {
		got, err := n.readArchive(msg.Archive)
		n.notify(&archiveReceived{msg, got, err})
	}()
}

// readArchive stores the archive as it is. Unpacked, it can have a hundred times the size, which is needed only if it is
// restored. The state machine reads the state while the archive arrives, so a wrong one is refused at its first record.
func (n *node) readArchive(from io.Reader) (got received, err error) {
	file, err := archive.NewScratch(n.dir)
	if err != nil {
		return got, err
	}
	defer func() {
		if err != nil {
			_ = file.Close()
			got = received{}
		}
	}()
	got.file = file
	got.meta, err = archive.Check(io.TeeReader(whileRunning{n.stream.ctx, from}, file), archive.Limits{}, func(meta *raft.SnapshotMeta, state io.Reader) (err error) {
		if meta != nil { // otherwise the checked state may differ from the restored one, which is then read again
			if state, err = n.isolated(meta, state); err != nil {
				return err
			}
		}
		got.restore, got.missing, err = n.checkState(whileRunning{n.stream.ctx, state})
		return err
	})
	if err == nil {
		err = n.checkComplete(got.meta, file)
	}
	if err != nil {
		return got, err
	}
	if _, err = file.Rewind(); err != nil {
		return got, err
	}
	if got.state, err = archive.State(file); err == nil {
		got.state, err = n.isolated(got.meta, got.state)
	}
	return got, err
}

// checkState has the state machine check that it can restore a state.
func (n *node) checkState(state io.Reader) (restore checkedRestore, missing missingRecords, err error) {
	c, ok := n.cfg.FSM.(snapshotChecker)
	if !ok {
		return nil, nil, nil
	}
	err = guard("check a snapshot", func() (err error) {
		restore, missing, err = c.CheckSnapshot(state)
		return err
	})
	if err != nil {
		return nil, nil, fmt.Errorf("the snapshot cannot be restored: %w", err)
	}
	return restore, missing, nil
}

// whileRunning is a reader that fails when the node is stopped, so that a stop does not
// wait until a large file is read.
type whileRunning struct {
	ctx context.Context
	r   io.Reader
}

// Read implements io.Reader.
func (w whileRunning) Read(p []byte) (int, error) {
	if w.ctx.Err() != nil {
		return 0, messages.ErrLeaving
	}
	return w.r.Read(p)
}
