package raft

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft-wal/metadb"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"

	"github.com/actor-consul/consul/actors/lib/util/durable"
)

// segmentFiler opens the segment files for raft-wal and works around three of its
// problems:
//
//   - raft-wal does not verify all checksums. segmentFiler verifies each segment before it
//     is opened (damage.go).
//   - If the newest segment is missing, raft-wal creates it. That is right if the agent was
//     killed before the segment was created. It is wrong if the file was deleted, together
//     with its entries. segmentFiler therefore records which segment was created last.
//   - If the agent was killed while it wrote the end of a segment, or just after that,
//     raft-wal finds the index there. It treats the segment as full, but creates no new
//     one, so that all writes fail. segmentFiler seals a segment that is full, and
//     overwrites the remains of an incomplete write with zeros.
type segmentFiler struct {
	types.SegmentFiler
	dir    string
	files  types.VFS
	meta   *metadb.BoltMetaDB
	verify bool

	log     hclog.Logger
	loading *loading
	sealed  []types.SegmentReader // opened by the running call of wal.Open
}

// Keys in the stable store. Each value is a segment's ID plus one.
var (
	// keySegmentCreated identifies the latest segment whose name is durable.
	keySegmentCreated = []byte("SegmentMade")
	// keySegmentSynced identifies the latest segment whose size is also durable. Earlier releases do not write it.
	keySegmentSynced = []byte("SegmentSynced")
)

// maxCreateDelay is how long a slow disk may take from listing a new segment to creating its file.
const maxCreateDelay = time.Minute

var _ types.SegmentFiler = (*segmentFiler)(nil)

func newSegmentFiler(dir string, cfg Config, meta *metadb.BoltMetaDB, verify bool) *segmentFiler {
	return &segmentFiler{SegmentFiler: segment.NewFiler(dir, cfg.files), dir: dir, files: cfg.files, meta: meta, verify: verify, log: cfg.Library, loading: cfg.loading}
}

// Create implements types.SegmentFiler.
func (f *segmentFiler) Create(info types.SegmentInfo) (types.SegmentWriter, error) {
	w, err := f.SegmentFiler.Create(info)
	if err != nil {
		return nil, err
	}
	if err := f.recordCreated(info); err != nil {
		_ = w.Close()
		return nil, err
	}
	return w, nil
}

// recordCreated records that a segment was created. It first makes the file's size and name durable: a sync of the directory
// covers only the name.
func (f *segmentFiler) recordCreated(info types.SegmentInfo) error {
	if synced, err := f.recorded(keySegmentSynced, info); err != nil || synced {
		return err
	}
	file, err := f.files.OpenWriter(f.dir, segment.FileName(info))
	if err != nil {
		return err
	}
	if err := errors.Join(file.Sync(), file.Close()); err != nil {
		return err
	}
	if err := durable.SyncDir(f.dir); err != nil {
		return err
	}
	next := binary.LittleEndian.AppendUint64(nil, info.ID+1)
	if err := f.meta.SetStable(keySegmentCreated, next); err != nil {
		return err
	}
	return f.meta.SetStable(keySegmentSynced, next)
}

// recorded reports whether keySegmentCreated or keySegmentSynced covers a segment.
func (f *segmentFiler) recorded(key []byte, info types.SegmentInfo) (bool, error) {
	value, err := f.meta.GetStable(key)
	if err != nil || len(value) != 8 {
		return false, err
	}
	return binary.LittleEndian.Uint64(value) > info.ID, nil
}

// Open implements types.SegmentFiler for sealed segments.
func (f *segmentFiler) Open(info types.SegmentInfo) (types.SegmentReader, error) {
	r, err := f.openSealed(info)
	if err == nil {
		f.sealed = append(f.sealed, r)
	}
	return r, err
}

// closeSealed closes the segments that a failed wal.Open leaves open. Retries would otherwise use up every free file descriptor.
func (f *segmentFiler) closeSealed() {
	for _, r := range f.sealed {
		_ = r.Close() // it was only read
	}
}

func (f *segmentFiler) openSealed(info types.SegmentInfo) (types.SegmentReader, error) {
	if f.verify {
		path, s, _, err := f.scan(info)
		if errors.Is(err, fs.ErrNotExist) {
			return nil, &damaged{f.dir, filepath.Base(path) + " is missing"}
		}
		if err != nil {
			return nil, err
		}
		if err := s.checkSealed(path, info.MaxIndex-info.BaseIndex+1); err != nil {
			return nil, err
		}
	}
	if info.IndexStart == 0 { // releases up to 0.5.0 wrote no index when they removed a segment's last entries
		return f.SegmentFiler.RecoverTail(info)
	}
	return f.SegmentFiler.Open(info)
}

// RecoverTail implements types.SegmentFiler for the segment that is written to.
func (f *segmentFiler) RecoverTail(info types.SegmentInfo) (types.SegmentWriter, error) {
	created, err := f.recorded(keySegmentCreated, info)
	if err != nil {
		return nil, err
	}
	path, s, size, err := f.scan(info)
	if created && errors.Is(err, fs.ErrNotExist) {
		return nil, &damaged{f.dir, filepath.Base(path) + " is missing"}
	}
	if err != nil {
		return nil, err // if the file does not exist, raft-wal creates it
	}
	if err := s.checkTail(path, size, int64(info.SizeLimit)); f.verify && err != nil {
		return nil, err
	}
	if size < int64(info.SizeLimit) && s.good == 0 && !s.rest() {
		if created {
			if err := f.forgetUnused(info, path); err != nil {
				return nil, err
			}
		}
		// The disk was full or the power failed when the segment was created. A segment must
		// have its full size before it is used, so raft-wal has to create it again.
		if err := os.Remove(path); err != nil {
			return nil, err
		}
		return nil, fmt.Errorf("%s must be recreated: %w", path, fs.ErrNotExist)
	}
	switch {
	case s.later: // damaged, which is accepted only when the log is reopened after a failed write
	case s.index > 0:
		return nil, &segmentFull{info, s}
	case s.rest():
		if err := f.zeroTail(info, s); err != nil {
			return nil, err
		}
	}
	w, err := f.SegmentFiler.RecoverTail(info)
	if err != nil {
		return nil, err
	}
	if err := f.recordCreated(info); err != nil { // the log may be older than this record
		_ = w.Close()
		return nil, err
	}
	return w, nil
}

// forgetUnused withdraws the record of an empty segment that never held an entry, so that it can be created again. If the segment
// may have held entries, it returns an error.
//
// Earlier releases recorded a segment without syncing its size, so a power loss could leave it empty. That was only possible before
// its first entry, which synced the file. A file that was emptied in another way has a later modification time.
func (f *segmentFiler) forgetUnused(info types.SegmentInfo, path string) error {
	stat, err := os.Stat(path)
	if err != nil {
		return err
	}
	synced, err := f.recorded(keySegmentSynced, info)
	if err != nil {
		return err
	}
	if synced || info.MinIndex > info.BaseIndex {
		return &damaged{path, fmt.Sprintf("it was truncated at byte %d", stat.Size())}
	}
	if age := stat.ModTime().Sub(info.CreateTime); age > maxCreateDelay {
		return &damaged{path, fmt.Sprintf("it was truncated at byte %d, %s after it was created (if the directory is a copy, copy it again with its modification times)",
			stat.Size(), age.Round(time.Second))}
	}
	f.log.Warn("recreating a new log segment that a power loss left empty", "path", path)
	return f.meta.SetStable(keySegmentCreated, binary.LittleEndian.AppendUint64(nil, info.ID))
}

func (f *segmentFiler) scan(info types.SegmentInfo) (path string, s scan, size int64, err error) {
	name := segment.FileName(info)
	path = filepath.Join(f.dir, name)
	stat, err := os.Stat(path)
	if err != nil {
		return path, s, 0, err
	}
	file, err := f.files.OpenReader(f.dir, name)
	if err != nil {
		return path, s, 0, err
	}
	defer file.Close() //nolint:errcheck // it was only read
	f.loading.begin("checking "+name+" of the log", stat.Size())
	s, err = scanSegment(file, stat.Size())
	if err != nil {
		return path, s, 0, fmt.Errorf("read %s: %w", path, err)
	}
	return path, s, stat.Size(), nil
}

// zeroTail overwrites everything after the last complete batch with zeros, as in a new
// file.
func (f *segmentFiler) zeroTail(info types.SegmentInfo, s scan) error {
	file, err := f.files.OpenWriter(f.dir, segment.FileName(info))
	if err != nil {
		return err
	}
	_, err = file.WriteAt(make([]byte, s.end-s.good), s.good)
	return errors.Join(err, file.Sync(), file.Close())
}

// segmentFull is the error for the newest segment if it is full already.
type segmentFull struct {
	info types.SegmentInfo
	scan scan
}

func (f *segmentFull) Error() string { return segment.FileName(f.info) + " is full" }

// seal marks the segment as sealed and adds the next one to the list of segments, as
// raft-wal does after it has filled a segment.
func (f *segmentFull) seal(dir string, meta *metadb.BoltMetaDB) error {
	state, err := meta.Load(dir)
	if err != nil {
		return err
	}
	now := time.Now()
	tail := &state.Segments[len(state.Segments)-1]
	tail.MaxIndex = tail.BaseIndex + uint64(f.scan.entries) - 1
	tail.IndexStart, tail.SealTime = uint64(f.scan.index), now
	next := types.SegmentInfo{
		ID:         state.NextSegmentID,
		BaseIndex:  tail.MaxIndex + 1,
		MinIndex:   tail.MaxIndex + 1,
		SizeLimit:  tail.SizeLimit,
		Codec:      tail.Codec,
		CreateTime: now,
	}
	state.Segments = append(state.Segments, next)
	state.NextSegmentID++
	return meta.CommitState(state)
}
