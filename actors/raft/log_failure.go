package raft

import (
	"fmt"
	"path/filepath"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/util/durable"
	"github.com/actor-consul/consul/messages"
)

const (
	// writeCheckInterval is how often a server that cannot write its log checks whether
	// it can do so again. writeCheckSize is how many bytes it writes for that.
	writeCheckInterval = time.Second
	writeCheckSize     = 1 << 20
)

// logWriteStatus is called when writing the log begins to fail, and when it works
// again. Both are logged once.
func (a *raftActor) logWriteStatus(err error) {
	if err == nil {
		a.writeErr = nil
		a.log.Info("the raft log is writable again; accepting writes")
		return
	}
	a.writeErr = a.cfg.withDiskRemedy(fmt.Errorf("%w: %w", messages.ErrLogUnwritable, err))
	a.log.Error("the raft log cannot be written: writes are rejected, reads continue; "+durable.Remedy(err),
		zap.String("path", filepath.Join(a.node.dir, "wal")), zap.Int("new_file_mib", a.cfg.SegmentSize>>20), zap.Error(err))
	a.setTimer(writeCheckTimer, writeCheckInterval, &checkWritable{})
}

func (a *raftActor) writableChecked(err error) {
	if err != nil && a.writeErr != nil {
		a.setTimer(writeCheckTimer, writeCheckInterval, &checkWritable{})
	}
}

// logWriteStatus is called by the journal, on raft's goroutines. It notifies the actor.
func (n *node) logWriteStatus(err error) {
	if n.unwritable.Store(nil); err != nil {
		n.unwritable.Store(&err)
	}
	if n.journal == nil || !n.journal.running.Load() {
		n.writeErr = err
		return
	}
	n.notify(&logWriteStatus{err})
}

// checkWritable checks whether the log can be written again.
func (n *node) checkWritable() {
	n.running.Go(func() {
		err := n.disk.checkWritable(writeCheckSize)
		if err == nil {
			n.journal.succeeded(&n.journal.log)
		}
		n.notify(&writableChecked{err})
	})
}
