package raft

import (
	"errors"
	"io/fs"
	"slices"
	"sync"
	"time"
)

// diskLatency measures writes to the disk, including those that have not returned. Raft's goroutines use it concurrently.
type diskLatency struct {
	mu         sync.Mutex
	pending    []diskWrite
	last, peak time.Duration
}

type diskWrite struct {
	began time.Time
	bytes int
}

// latency is the time for each maxAppendBytes. The leader writes a large batch in one piece and a follower in parts, and their
// figures must be comparable.
func (w diskWrite) latency() time.Duration {
	return time.Since(w.began) / time.Duration(1+w.bytes/maxAppendBytes)
}

// begin records the start of a write. The caller passes the result to end.
func (d *diskLatency) begin(bytes int) diskWrite {
	d.mu.Lock()
	defer d.mu.Unlock()
	w := diskWrite{time.Now(), bytes}
	d.pending = append(d.pending, w)
	return w
}

func (d *diskLatency) end(w diskWrite) {
	d.mu.Lock()
	defer d.mu.Unlock()
	i := slices.Index(d.pending, w)
	d.pending = slices.Delete(d.pending, i, i+1)
	d.last = w.latency()
	d.peak = max(d.peak, d.last)
}

// current returns the latency of the last write, or of a pending write if that is higher, and whether no write is pending.
func (d *diskLatency) current() (latency time.Duration, idle bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	latency = d.last
	for _, w := range d.pending {
		latency = max(latency, w.latency())
	}
	return latency, len(d.pending) == 0
}

// takePeak returns the highest latency of the writes that have returned since the previous call.
func (d *diskLatency) takePeak() (peak time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	peak, d.peak = d.peak, 0
	return peak
}

const (
	// probeFile is synced to measure a disk on which Raft writes nothing.
	probeFile = "probe"
	// probeSyncs times diskAdvantage exceeds the dozen syncs of a write that starts a new segment. On equally slow disks, such
	// a write must not look like a hang.
	probeSyncs = 2
)

// probeDisk measures one small write, unless another write is being measured.
func (n *node) probeDisk() {
	if _, idle := n.journal.latency.current(); !idle || n.disk == nil {
		return
	}
	w := n.journal.latency.begin(0)
	n.running.Go(func() {
		defer n.journal.latency.end(w)
		n.probeFailed.Store(n.syncProbeFile() != nil)
	})
}

func (n *node) syncProbeFile() error {
	file, err := n.cfg.files.OpenWriter(n.dir, probeFile)
	if errors.Is(err, fs.ErrNotExist) {
		file, err = n.cfg.files.Create(n.dir, probeFile, 0)
	}
	if err != nil {
		return err
	}
	for range probeSyncs {
		_, writeErr := file.WriteAt([]byte{'\n'}, 0)
		err = errors.Join(err, writeErr, file.Sync())
	}
	return errors.Join(err, file.Close())
}
