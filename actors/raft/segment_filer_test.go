package raft

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"
)

// strictFS records which files have never been synced, and limits the number of open files.
type strictFS struct {
	types.VFS
	unsynced    sync.Map // the keys are paths
	open, limit atomic.Int64
}

type strictFile struct {
	types.WritableFile
	files *strictFS
	path  string
}

func (s *strictFS) track(path string, open func() (types.WritableFile, error)) (types.WritableFile, error) {
	if limit := s.limit.Load(); limit > 0 && s.open.Load() >= limit {
		return nil, &fs.PathError{Op: "open", Path: path, Err: syscall.EMFILE}
	}
	file, err := open()
	if err != nil {
		return nil, err
	}
	s.open.Add(1)
	return &strictFile{file, s, path}, nil
}

func (s *strictFS) Create(dir, name string, size uint64) (types.WritableFile, error) {
	s.unsynced.Store(filepath.Join(dir, name), true)
	return s.track(filepath.Join(dir, name), func() (types.WritableFile, error) { return s.VFS.Create(dir, name, size) })
}

func (s *strictFS) OpenWriter(dir, name string) (types.WritableFile, error) {
	return s.track(filepath.Join(dir, name), func() (types.WritableFile, error) { return s.VFS.OpenWriter(dir, name) })
}

func (s *strictFS) OpenReader(dir, name string) (types.ReadableFile, error) {
	return s.OpenWriter(dir, name)
}

func (f *strictFile) Sync() error {
	f.files.unsynced.Delete(f.path)
	return f.WritableFile.Sync()
}

func (f *strictFile) Close() error {
	f.files.open.Add(-1)
	return f.WritableFile.Close()
}

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// openWithNewSegment returns a log with the entries 1 to 4, and the path of its last segment, which is still unused.
func openWithNewSegment(t *testing.T, files types.VFS) (d *disk, tail string) {
	t.Helper()
	d = openFaulty(t, t.TempDir(), &faultyFS{VFS: files})
	noError(t, d.SetUint64(keyCurrentTerm, 1))
	noError(t, d.append(entries(1, 5)))
	noError(t, d.remove(5, 5)) // starts a new segment before it returns, unlike a full segment
	paths, err := filepath.Glob(filepath.Join(d.dir, "*.wal"))
	noError(t, err)
	return d, paths[len(paths)-1]
}

func TestPowerLossAfterNewSegment(t *testing.T) {
	files := &strictFS{VFS: systemFiles()}
	d, tail := openWithNewSegment(t, files)
	noError(t, d.Close())
	if _, lost := files.unsynced.Load(tail); lost {
		noError(t, os.Truncate(tail, 0))
	}
	d = openFaulty(t, d.dir, newFaulty())
	wantEntries(t, d, 4)
	noError(t, d.Close())
}

func TestEmptySegmentOfEarlierRelease(t *testing.T) {
	for _, tt := range []struct {
		name                    string
		used, stopped, upgraded bool
		emptiedAfter            time.Duration
	}{
		{name: "power_loss"},
		{name: "emptied_later", used: true, emptiedAfter: time.Hour},
		{name: "emptied_after_a_stop", used: true, stopped: true},
		{name: "emptied_after_an_upgrade", used: true, upgraded: true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			modified := time.Now().Add(tt.emptiedAfter)
			d, tail := openWithNewSegment(t, systemFiles())
			noError(t, d.Set(keySegmentSynced, nil))
			if tt.used {
				noError(t, d.append(entries(5, 6)))
			}
			if tt.stopped {
				noError(t, d.saveStopIndex())
			}
			noError(t, d.Close())
			if tt.upgraded {
				noError(t, openFaulty(t, d.dir, newFaulty()).Close())
			}
			noError(t, os.Truncate(tail, 0))
			noError(t, os.Chtimes(tail, modified, modified))
			for last := uint64(4); last <= 5; last++ { // a second start decides in the same way
				again, err := openDisk(d.dir, Config{Library: hclog.NewNullLogger(), SegmentSize: 4 << 10, files: systemFiles()})
				if tt.used {
					if !isDamaged(err) {
						t.Fatalf("opening a log that lost entries: %v", err)
					}
					continue
				}
				noError(t, err)
				wantEntries(t, again, last)
				noError(t, again.append(entries(last+1, last+1)))
				noError(t, again.Close())
			}
		})
	}
}

func TestOutOfFileDescriptors(t *testing.T) {
	files := &strictFS{VFS: systemFiles()}
	d, _ := openWithNewSegment(t, files)
	held := files.open.Load()
	files.limit.Store(held + 1)
	noError(t, d.append(entries(5, 200))) // fills the segment
	for range 3 {
		err := d.append(entries(201, 201))
		if !isOutOfFiles(err) {
			t.Fatalf("append = %v, want too many open files", err)
		}
		if text := (Config{}).withDiskRemedy(err).Error(); strings.Contains(text, "space") || !strings.Contains(text, "open file limit") {
			t.Errorf("wrong advice: %s", text)
		}
	}
	if open := files.open.Load(); open != held {
		t.Errorf("%d files are open after the failed writes, want %d", open, held)
	}
	files.limit.Store(0)
	noError(t, d.checkWritable(1))
	noError(t, d.append(entries(201, 201)))
	wantEntries(t, d, 201)
	noError(t, d.Close())
	if open := files.open.Load(); open != 0 {
		t.Errorf("%d files are still open", open)
	}
}

// Releases up to 0.5.0 removed the log's last entries by sealing the segment in the metadata only, without writing its index.
func TestSealedSegmentWithoutIndex(t *testing.T) {
	dir, files := t.TempDir(), newFaulty()
	d := openFaulty(t, dir, files)
	if err := errors.Join(d.SetUint64(keyCurrentTerm, 1), d.append(entries(1, 40))); err != nil {
		t.Fatal(err)
	}
	truncated := segmentFull{scan: scan{entries: 30}}
	if err := errors.Join(truncated.seal(dir, d.meta), d.Close()); err != nil {
		t.Fatal(err)
	}
	for _, last := range []uint64{30, 35} {
		d = openFaulty(t, dir, files)
		wantEntries(t, d, last)
		if err := errors.Join(d.append(entries(last+1, last+5)), d.Close()); err != nil {
			t.Fatal(err)
		}
	}
}

// raft-wal writes a segment's index before it records the truncation. If the agent is killed in between, the entries remain.
func TestKilledDuringTruncation(t *testing.T) {
	dir, files := t.TempDir(), newFaulty()
	d := openFaulty(t, dir, files)
	if err := errors.Join(d.SetUint64(keyCurrentTerm, 1), d.append(entries(1, 40))); err != nil {
		t.Fatal(err)
	}
	state, err := d.meta.Load(dir)
	if err := errors.Join(err, d.Close()); err != nil {
		t.Fatal(err)
	}
	tail, err := segment.NewFiler(dir, files).RecoverTail(state.Segments[0])
	if err != nil {
		t.Fatal(err)
	}
	_, err = tail.ForceSeal()
	if err := errors.Join(err, tail.Close()); err != nil {
		t.Fatal(err)
	}
	d = openFaulty(t, dir, files)
	wantEntries(t, d, 40)
	if err := errors.Join(d.remove(31, 40), d.append(entries(31, 50))); err != nil {
		t.Fatal(err)
	}
	wantEntries(t, d, 50)
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
}
