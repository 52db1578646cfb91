package raft

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/metadb"
	"github.com/hashicorp/raft-wal/types"

	"github.com/actor-consul/consul/actors/lib/util/platform"
)

// Keys in the stable store, besides those that only raft uses.
var (
	keyCurrentTerm = []byte("CurrentTerm") // written by raft
	// keyStoppedAt is the last index of the log at an orderly stop. It is deleted when
	// the log is opened, because the next write makes it wrong.
	keyStoppedAt = []byte("StoppedAt")
	// keyUpgradeIndex is the first log index that this server did not receive while it ran a release before 0.5.0.
	keyUpgradeIndex = []byte("UpgradeIndex")
)

// disk stores the log, the term and the votes of a server. A failed write can leave
// entries in the file, and raft-wal accepts no writes after it failed to create a segment.
// disk then reopens the log and removes the entries that were not acknowledged.
//
// Several goroutines of raft use it at the same time, so it has a lock.
type disk struct {
	dir   string
	files types.VFS
	open  func(verify bool) (*wal.WAL, error)
	meta  *metadb.BoltMetaDB
	log   atomic.Pointer[wal.WAL] // replaced when the log is reopened

	mu     sync.Mutex // held while the log changes
	last   uint64     // last index of the log, as raft knows it
	broken bool       // a write has failed, and the log has not been reopened since

	setting sync.Mutex
	synced  map[string]string // see Set
}

// openDisk opens the log in dir, or creates it, and checks it. It may panic on damaged
// files, as open says.
func openDisk(dir string, cfg Config) (*disk, error) {
	meta, err := openMeta(dir, cfg)
	if err != nil {
		return nil, err
	}
	d := &disk{dir: dir, files: cfg.files, meta: meta, synced: map[string]string{}, open: func(verify bool) (*wal.WAL, error) {
		return openLog(dir, cfg, meta, verify)
	}}
	ok := false
	defer func() {
		if !ok {
			_ = d.Close()
		}
	}()
	log, err := d.open(true)
	if err != nil {
		return nil, asDamage(dir, err)
	}
	d.log.Store(log)
	if err := d.checkLast(); err != nil {
		return nil, err
	}
	ok = true
	return d, nil
}

// openLog opens the log with raft-wal.
func openLog(dir string, cfg Config, meta *metadb.BoltMetaDB, verify bool) (*wal.WAL, error) {
	open := func() (*wal.WAL, error) {
		filer := newSegmentFiler(dir, cfg, meta, verify)
		log, err := wal.Open(dir,
			wal.WithMetaStore(sharedMeta{meta}),
			wal.WithSegmentFiler(filer),
			wal.WithSegmentSize(cfg.SegmentSize),
			wal.WithLogger(cfg.Library.Named("wal")))
		if err != nil {
			filer.closeSealed()
		}
		filer.sealed = nil
		return log, err
	}
	log, err := open()
	if f := (*segmentFull)(nil); errors.As(err, &f) {
		if err := f.seal(dir, meta); err != nil {
			return nil, err
		}
		return open()
	}
	return log, err
}

// checkLast checks the end of the log. Raft saves a term before it writes an entry of
// that term, and an orderly stop saves the last index. So the log must not have a later
// term than the saved one, and must not end before the saved index.
func (d *disk) checkLast() error {
	last, err := d.log.Load().LastIndex()
	if err != nil {
		return err
	}
	d.last = last
	if last > 0 {
		var entry raft.Log
		if err := d.GetLog(last, &entry); err != nil {
			return asDamage(d.dir, err)
		}
		if term, err := d.GetUint64(keyCurrentTerm); err != nil || term < entry.Term {
			return errors.Join(err, &damaged{filepath.Join(d.dir, metadb.FileName), fmt.Sprintf("it has term %d, but the log has an entry of term %d", term, entry.Term)})
		}
	}
	stopped, err := d.GetUint64(keyStoppedAt)
	if err != nil || stopped == 0 {
		return err
	}
	if last < stopped {
		return &damaged{d.dir, fmt.Sprintf("the log ends at index %d, but it ended at %d when it was closed", last, stopped)}
	}
	return d.meta.SetStable(keyStoppedAt, nil)
}

// saveStopIndex saves the last index of the log. It is called once, after the last
// write.
func (d *disk) saveStopIndex() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.broken {
		return nil
	}
	return d.SetUint64(keyStoppedAt, d.last)
}

// Close closes the files. Raft must have ended.
func (d *disk) Close() error {
	var err error
	if log := d.log.Load(); log != nil {
		err = log.Close()
	}
	return errors.Join(err, d.meta.Close())
}

// append writes entries to the log, all or none.
func (d *disk) append(logs []*raft.Log) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.change(func(log *wal.WAL) error { return log.StoreLogs(logs) })
}

// remove deletes entries at one end of the log. If it fails at the upper end, this
// server still regards these entries as deleted, because some of them may be deleted on
// disk. The caller must retry until it succeeds.
func (d *disk) remove(first, last uint64) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if last >= d.last {
		d.last = first - 1
		if begin, err := d.FirstIndex(); err != nil || first <= begin {
			d.last = 0
		}
	}
	return d.change(func(log *wal.WAL) error { return log.DeleteRange(first, last) })
}

// change runs a function that changes the log. If the function fails, change reopens
// the log and runs it once more. If raft-wal could not create a file a moment ago, it
// accepts no writes until it is reopened, even if the disk has room again.
func (d *disk) change(do func(*wal.WAL) error) error {
	if d.broken {
		if err := d.reopen(); err != nil {
			return err
		}
	}
	err := do(d.log.Load())
	if err != nil && isDiskError(err) {
		d.broken = true
		if reopenErr := d.reopen(); reopenErr != nil {
			return reopenErr
		}
		if err = do(d.log.Load()); err != nil {
			d.broken = true
		}
	}
	if err == nil {
		d.last, err = d.log.Load().LastIndex()
	}
	return err
}

// isDiskError reports whether an error comes from the file system, or is the error that
// raft-wal returns for all later writes after such an error.
func isDiskError(err error) bool {
	var path *fs.PathError
	var errno syscall.Errno
	return errors.As(err, &path) || errors.As(err, &errno) || errors.Is(err, wal.ErrSealed)
}

// isOutOfFiles reports whether the process or the system has run out of file descriptors.
func isOutOfFiles(err error) bool {
	return errors.Is(err, platform.ErrProcessFiles) || errors.Is(err, platform.ErrSystemFiles)
}

// reopen opens the log again and removes entries that raft regards as not written.
// Reads use the old files until the new ones are ready.
func (d *disk) reopen() error {
	log, err := d.open(false)
	if err != nil {
		return err
	}
	last, err := log.LastIndex()
	if err == nil && last > d.last {
		err = log.DeleteRange(d.last+1, last)
	}
	if err == nil && last < d.last {
		err = &damaged{d.dir, fmt.Sprintf("the log ends at index %d, but it was written up to %d", last, d.last)}
	}
	if err != nil {
		_ = log.Close()
		return err
	}
	_ = d.log.Swap(log).Close()
	d.broken = false
	return nil
}

// checkWritable checks whether the log can be written. It reopens the log if necessary
// and writes a temporary file of size bytes next to it.
func (d *disk) checkWritable(size int) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.broken {
		if err := d.reopen(); err != nil {
			return err
		}
	}
	const name = "probe.tmp"
	_ = os.Remove(filepath.Join(d.dir, name)) // left by an agent that was killed
	file, err := d.files.Create(d.dir, name, uint64(size))
	if err != nil {
		return err
	}
	_, err = file.WriteAt(make([]byte, size), 0)
	return errors.Join(err, file.Sync(), file.Close(), d.files.Delete(d.dir, name))
}

// read runs a function that reads the log. It retries if the log was reopened
// meanwhile.
func (d *disk) read(do func(*wal.WAL) error) error {
	for {
		log := d.log.Load()
		err := do(log)
		if !errors.Is(err, wal.ErrClosed) || d.log.Load() == log {
			return err
		}
	}
}

// GetLog reads one entry.
func (d *disk) GetLog(index uint64, out *raft.Log) error {
	return d.read(func(log *wal.WAL) error { return log.GetLog(index, out) })
}

// FirstIndex returns the first index of the log, 0 when it is empty.
func (d *disk) FirstIndex() (index uint64, err error) {
	err = d.read(func(log *wal.WAL) error { index, err = log.FirstIndex(); return err })
	return index, err
}

// LastIndex returns the last index of the log, 0 when it is empty.
func (d *disk) LastIndex() (index uint64, err error) {
	err = d.read(func(log *wal.WAL) error { index, err = log.LastIndex(); return err })
	return index, err
}

// Set implements raft.StableStore. It skips a value that this process has already synced: the library saves its term again whenever a
// candidate becomes a follower, and often votes for the same server.
func (d *disk) Set(key, value []byte) error {
	d.setting.Lock()
	defer d.setting.Unlock()
	if synced, ok := d.synced[string(key)]; ok && synced == string(value) {
		return nil
	}
	delete(d.synced, string(key))
	err := d.meta.SetStable(key, value)
	if err == nil {
		d.synced[string(key)] = string(value)
	}
	return err
}

// Get returns a value, or nil if there is none.
func (d *disk) Get(key []byte) ([]byte, error) { return d.meta.GetStable(key) }

// SetUint64 stores a number in raft-wal's format.
func (d *disk) SetUint64(key []byte, n uint64) error {
	return d.Set(key, binary.LittleEndian.AppendUint64(nil, n))
}

// GetUint64 returns a number, or 0 if there is none.
func (d *disk) GetUint64(key []byte) (uint64, error) {
	value, err := d.Get(key)
	if err != nil || len(value) == 0 {
		return 0, err
	}
	if len(value) != 8 {
		return 0, &damaged{filepath.Join(d.dir, metadb.FileName), fmt.Sprintf("%s is %d bytes long, not 8", key, len(value))}
	}
	return binary.LittleEndian.Uint64(value), nil
}
