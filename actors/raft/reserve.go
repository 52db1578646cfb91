package raft

import (
	"errors"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/types"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/util/platform"
)

const (
	reserveName = "reserve"
	// reserveInterval is how often the size of the reserve is checked.
	reserveInterval = 30 * time.Second
)

// reserve is a file without content that takes room on the disk. A server needs room to get room:
// before it can delete old files of the log, it has to begin a new one and to write a snapshot. So it
// deletes the reserve when the disk is full.
type reserve struct {
	dir      string
	files    types.VFS
	free     func(dir string) (uint64, error)
	released chan struct{} // has room for one signal
}

func newReserve(dir string, files types.VFS) *reserve {
	return &reserve{dir: dir, files: files, free: platform.FreeSpace, released: make(chan struct{}, 1)}
}

// reserveSize returns the room for a file of the log, and for a snapshot that has grown by a quarter.
func reserveSize(segment int, snapshot int64) uint64 {
	const margin, most = 1 << 20, 1<<31 - 1 // raft-wal creates no larger file
	return uint64(min(int64(segment)+snapshot*5/4+margin, most))
}

// hold makes sure that the reserve has a size, if as much room is left beside it.
func (r *reserve) hold(size uint64) error {
	var held uint64
	if info, err := os.Stat(filepath.Join(r.dir, reserveName)); err == nil {
		held = uint64(info.Size())
	}
	if held >= size && held <= 2*size {
		return nil
	}
	size = min(size+size/16, 1<<31-1) // so that it is not made again after each snapshot
	if free, err := r.free(r.dir); err != nil || free+held < 2*size {
		return err
	}
	r.remove()
	file, err := r.files.Create(r.dir, reserveName, size)
	if err != nil {
		r.remove()
		return err
	}
	return file.Close()
}

func (r *reserve) remove() bool { return os.Remove(filepath.Join(r.dir, reserveName)) == nil }

// release deletes the reserve if the cause of an error is a full disk. It reports whether there is
// more room now. r may be nil.
func (r *reserve) release(cause error) bool {
	full := errors.Is(cause, platform.ErrNoSpace) || errors.Is(cause, platform.ErrQuota)
	if r == nil || !full || !r.remove() {
		return false
	}
	select {
	case r.released <- struct{}{}:
	default:
	}
	return true
}

// keepReserve keeps the reserve at its size, and shortens the log when the reserve was released. It also deletes expired undo files.
func (n *node) keepReserve() {
	tick := time.NewTicker(reserveInterval)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			n.pruneUndoFiles()
			var snapshot int64
			if all, err := n.snapshots.List(); err == nil && len(all) > 0 {
				snapshot = all[0].Size
			}
			if err := n.reserve.hold(reserveSize(n.cfg.SegmentSize, snapshot)); err != nil {
				n.log.Debug("could not reserve disk space", zap.Error(err))
			}
		case <-n.reserve.released:
			n.log.Error("the disk is full: this server released its reserved space and is compacting its log; free disk space before writes are rejected",
				zap.String("path", n.dir))
			if err := n.shortenLog(uint64(n.cfg.maxAppend()) + 1); err != nil {
				n.log.Error("could not compact the log", zap.Error(err))
			}
		case <-n.done:
			return
		}
	}
}

// shortenLog takes a snapshot, and keeps at most so many entries; see maxAppend. A follower
// that needs older ones gets the snapshot.
func (n *node) shortenLog(trailing uint64) error {
	n.reconfigure(func(c *raft.ReloadableConfig) { c.TrailingLogs = min(trailing, n.trailing.Load()) })
	defer n.reconfigure(func(c *raft.ReloadableConfig) { c.TrailingLogs = n.trailing.Load() })
	taken := make(chan error, 1)
	go func() { taken <- n.raft.Snapshot().Error() }() // it may wait for a write that waits for room
	select {
	case err := <-taken:
		if errors.Is(err, raft.ErrNothingNewToSnapshot) || errors.Is(err, raft.ErrRaftShutdown) {
			return nil
		}
		return err
	case <-n.done:
		return nil
	}
}
