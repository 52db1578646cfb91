package raft

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/metadb"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
	"github.com/actor-consul/consul/messages"
)

// faultyFS is a file system that can have no room, and can fail.
type faultyFS struct {
	types.VFS
	full     atomic.Bool  // writes fail
	noCreate atomic.Bool  // new files cannot be created
	noSync   atomic.Bool  // fsync fails
	holdSync sync.RWMutex // fsync waits while it is locked
}

func newFaulty() *faultyFS { return &faultyFS{VFS: systemFiles()} }

var errFull = &fs.PathError{Op: "write", Path: "segment", Err: syscall.ENOSPC}

func (f *faultyFS) Create(dir, name string, size uint64) (types.WritableFile, error) {
	if f.full.Load() || f.noCreate.Load() {
		if file, err := os.Create(dir + "/" + name); err == nil { // like a real file system without room
			_ = file.Close()
		}
		return nil, errFull
	}
	file, err := f.VFS.Create(dir, name, size)
	return &faultyFile{file, f}, err
}

func (f *faultyFS) OpenWriter(dir, name string) (types.WritableFile, error) {
	file, err := f.VFS.OpenWriter(dir, name)
	if err != nil {
		return nil, err
	}
	return &faultyFile{file, f}, nil
}

type faultyFile struct {
	types.WritableFile
	f *faultyFS
}

func (f *faultyFile) WriteAt(p []byte, at int64) (int, error) {
	if f.f.full.Load() {
		n, _ := f.WritableFile.WriteAt(p[:len(p)/2], at)
		return n, errFull
	}
	return f.WritableFile.WriteAt(p, at)
}

func (f *faultyFile) Sync() error {
	f.f.holdSync.RLock()
	defer f.f.holdSync.RUnlock()
	if f.f.noSync.Load() {
		return &fs.PathError{Op: "sync", Path: "segment", Err: syscall.EIO}
	}
	return f.WritableFile.Sync()
}

func entries(from, to uint64) (logs []*raft.Log) {
	for i := from; i <= to; i++ {
		logs = append(logs, &raft.Log{Index: i, Term: 1, Data: fmt.Append(nil, "w", i)})
	}
	return logs
}

func openFaulty(t *testing.T, dir string, files *faultyFS) *disk {
	t.Helper()
	d, err := openDisk(dir, Config{Library: hclog.NewNullLogger(), SegmentSize: 4 << 10, files: files})
	if err != nil {
		t.Fatal(err)
	}
	return d
}

// wantEntries checks that the log has exactly the entries from 1 to last.
func wantEntries(t *testing.T, d *disk, last uint64) {
	t.Helper()
	if got, err := d.LastIndex(); err != nil || got != last {
		t.Errorf("the last index is %d, %v; want %d", got, err, last)
	}
	for i := uint64(1); i <= last; i++ {
		var l raft.Log
		if err := d.GetLog(i, &l); err != nil || string(l.Data) != fmt.Sprint("w", i) {
			t.Fatalf("entry %d is %q, %v", i, l.Data, err)
		}
	}
}

func TestDiskReopens(t *testing.T) {
	for _, tt := range []struct {
		name string
		flag func(*faultyFS) *atomic.Bool
	}{
		{"no_room_to_write", func(f *faultyFS) *atomic.Bool { return &f.full }},
		{"no_sync", func(f *faultyFS) *atomic.Bool { return &f.noSync }},
	} {
		t.Run(tt.name, func(t *testing.T) {
			dir, files := t.TempDir(), newFaulty()
			d := openFaulty(t, dir, files)
			if err := d.SetUint64(keyCurrentTerm, 1); err != nil {
				t.Fatal(err)
			}
			if err := d.append(entries(1, 5)); err != nil {
				t.Fatal(err)
			}
			tt.flag(files).Store(true)
			for range 3 {
				if err := d.append(entries(6, 8)); !isDiskError(err) {
					t.Fatalf("append = %v, want an error of the disk", err)
				}
			}
			wantEntries(t, d, 5)
			tt.flag(files).Store(false)
			if err := d.append(entries(6, 9)); err != nil {
				t.Fatalf("append when there is room: %v", err)
			}
			wantEntries(t, d, 9)
			_ = d.Close()
			d = openFaulty(t, dir, files)
			wantEntries(t, d, 9)
			_ = d.Close()
		})
	}
}

// TestDiskRotatesWithoutRoom fills a segment while no further one can be created.
func TestDiskRotatesWithoutRoom(t *testing.T) {
	dir, files := t.TempDir(), newFaulty()
	d := openFaulty(t, dir, files)
	if err := d.SetUint64(keyCurrentTerm, 1); err != nil {
		t.Fatal(err)
	}
	files.noCreate.Store(true)
	last := uint64(0)
	for last < 1000 {
		if err := d.append(entries(last+1, last+1)); err != nil {
			if !errors.Is(err, syscall.ENOSPC) {
				t.Fatalf("append = %v", err)
			}
			break
		}
		last++
	}
	if last == 0 || last == 1000 {
		t.Fatalf("%d entries in one file", last)
	}
	wantEntries(t, d, last)
	if err := d.checkWritable(1); err == nil {
		t.Error("checkWritable succeeds on a full disk")
	}
	files.noCreate.Store(false)
	if err := d.checkWritable(1); err != nil {
		t.Errorf("checkWritable: %v", err)
	}
	if err := d.append(entries(last+1, last+50)); err != nil {
		t.Fatalf("append when there is room: %v", err)
	}
	wantEntries(t, d, last+50)
	_ = d.Close()
	d = openFaulty(t, dir, files)
	wantEntries(t, d, last+50)
	_ = d.Close()
}

// TestDiskWritesEachTwice makes every write fail once, after its data is in the file
// already.
func TestDiskWritesEachTwice(t *testing.T) {
	dir, files := t.TempDir(), newFaulty()
	d := openFaulty(t, dir, files)
	if err := d.SetUint64(keyCurrentTerm, 1); err != nil {
		t.Fatal(err)
	}
	const last = 20 // each in a segment of its own, because the failed entry is removed from the previous one
	for i := uint64(1); i <= last; i++ {
		files.noSync.Store(true)
		if err := d.append(entries(i, i)); !isDiskError(err) {
			t.Fatalf("append of %d = %v, want an error of the disk", i, err)
		}
		files.noSync.Store(false)
		if err := d.append(entries(i, i)); err != nil {
			t.Fatalf("second append of %d: %v", i, err)
		}
	}
	wantEntries(t, d, last)
	_ = d.Close()
	d = openFaulty(t, dir, files)
	wantEntries(t, d, last)
	_ = d.Close()
}

// TestDiskKilledBetweenFiles kills an agent after it has filled a segment and before it
// has recorded that. It also kills it at each earlier point while it writes the end of
// the segment. The last entry may then be lost, because it was not acknowledged.
func TestDiskKilledBetweenFiles(t *testing.T) {
	tier.Long(t)
	dir, name, last := fullSegment(t)
	file, err := os.ReadFile(filepath.Join(dir, name))
	if err != nil {
		t.Fatal(err)
	}
	scan := func() scan {
		s, err := scanSegment(bytes.NewReader(file), int64(len(file)))
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	whole := scan()
	file[whole.good-1]++ // the checksum
	before := scan()
	file[whole.good-1]--
	if uint64(whole.entries) != last || before.good == whole.good || before.later {
		t.Fatalf("%+v, and without the last batch %+v; want %d entries", whole, before, last)
	}
	for end := whole.good; end >= before.good; end -= frameHeader / 2 {
		clear(file[end:])
		if err := os.WriteFile(filepath.Join(dir, name), file, 0o600); err != nil {
			t.Fatal(err)
		}
		dir, last := copyDir(t, dir), last
		if end < whole.good {
			last--
		}
		for range 2 { // a second time, with the entries of the first
			d := openFaulty(t, dir, newFaulty())
			wantEntries(t, d, last)
			if err := d.append(entries(last+1, last+100)); err != nil {
				t.Fatalf("written to byte %d of %d, append = %v", end, whole.good, err)
			}
			last += 100
			wantEntries(t, d, last)
			_ = d.Close()
		}
	}
}

// fullSegment returns a log with one segment that is full but not sealed, and the index
// of its last entry.
func fullSegment(t *testing.T) (dir, file string, entry uint64) {
	t.Helper()
	was, dir := t.TempDir(), t.TempDir()
	d := openFaulty(t, was, newFaulty())
	defer d.Close() // only a test
	if err := d.SetUint64(keyCurrentTerm, 1); err != nil {
		t.Fatal(err)
	}
	copyFile(t, was, dir, metadb.FileName)
	state, err := d.meta.Load(was)
	for next := uint64(1); err == nil && len(state.Segments) == 1; next++ {
		if err = d.append(entries(next, next)); err == nil {
			state, err = d.meta.Load(was)
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	file = segment.FileName(state.Segments[0])
	copyFile(t, was, dir, file)
	return dir, file, state.Segments[0].MaxIndex
}

func copyFile(t *testing.T, from, to, name string) {
	t.Helper()
	b, err := os.ReadFile(filepath.Join(from, name))
	if err == nil {
		err = os.WriteFile(filepath.Join(to, name), b, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// TestDiskCutsAndRestarts removes the end of the log several times, and restarts after each step.
func TestDiskCutsAndRestarts(t *testing.T) {
	dir, files := t.TempDir(), newFaulty()
	d := openFaulty(t, dir, files)
	if err := d.SetUint64(keyCurrentTerm, 1); err != nil {
		t.Fatal(err)
	}
	reopen := func() {
		t.Helper()
		_ = d.Close()
		d = openFaulty(t, dir, files)
	}
	steps := []func() error{
		func() error { return d.append(entries(1, 40)) },
		func() error { return d.remove(31, 40) },
		func() error { return d.append(entries(31, 33)) },
		func() error { return d.remove(20, 33) },
		func() error { return d.append(entries(20, 90)) },
		func() error { return d.remove(90, 90) },
	}
	for i, want := range []uint64{40, 30, 33, 19, 90, 89} {
		if err := steps[i](); err != nil {
			t.Fatalf("step %d: %v", i, err)
		}
		wantEntries(t, d, want)
		reopen()
		wantEntries(t, d, want)
	}
	// If there is no room for a new segment, the end is removed as soon as there is.
	files.noCreate.Store(true)
	if err := d.remove(80, 89); !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("remove = %v", err)
	}
	files.noCreate.Store(false)
	if err := d.remove(80, 89); err != nil {
		t.Fatal(err)
	}
	wantEntries(t, d, 79)
	if err := d.remove(1, 79); err != nil { // the whole log, as when the leader sends a snapshot
		t.Fatal(err)
	}
	if err := d.append(entries(200, 205)); err != nil {
		t.Fatal(err)
	}
	reopen()
	if first, _ := d.FirstIndex(); first != 200 {
		t.Errorf("the first index is %d, want 200", first)
	}
	_ = d.Close()
}

// TestSilentEntryThatFailed checks that a failed write leaves no trace: its index is
// used again by an entry of another type.
func TestSilentEntryThatFailed(t *testing.T) {
	files := newFaulty()
	d := openFaulty(t, t.TempDir(), files)
	defer d.Close() // only a test
	j := newJournal(d, func() bool { return false }, func(error) {})
	files.full.Store(true)
	if err := j.StoreLog(&raft.Log{Index: 1, Term: 1, Type: raft.LogNoop}); !errors.Is(err, messages.ErrLogUnwritable) {
		t.Fatalf("store = %v", err)
	}
	files.full.Store(false)
	if err := j.StoreLog(&raft.Log{Index: 1, Term: 2, Type: raft.LogCommand}); err != nil {
		t.Fatal(err)
	}
	if got := j.silent.below(1); got != 1 {
		t.Errorf("below(1) = %d, so a command counts as silent", got)
	}
}

func TestFullDiskAlone(t *testing.T) {
	files := newFaulty()
	s := newServer(t, "a", func(c *Config) { c.Bootstrap = true; c.DataDir = t.TempDir(); c.files = files }).start().leads()
	s.mustPut("a", "b")
	files.full.Store(true)
	stuck := &messages.ApplyEntry{Entry: []byte("c")}
	box := stuck.Expect()
	s.addr.Tell(stuck)
	await(t, "it logs that", func() bool { return len(s.errorLines("the raft log cannot be written")) == 1 })
	for range 3 {
		if err := s.put("d"); !errors.Is(err, messages.ErrLogUnwritable) || !errors.Is(err, syscall.ENOSPC) {
			t.Errorf("put = %v, want %v", err, messages.ErrLogUnwritable)
		}
	}
	if _, err := do(s, &messages.ConfirmLeader{}); err != nil {
		t.Errorf("a read failed: %v", err)
	}
	if !s.status.Load().Leads() {
		t.Error("it does not lead any more")
	}
	files.full.Store(false)
	if r := <-box; r.Err != nil {
		t.Errorf("the write that waited: %v", r.Err)
	}
	await(t, "it accepts writes again", func() bool { return s.put("e") == nil })
	if n := len(s.logs.FilterLevelExact(zap.ErrorLevel).All()); n != 1 {
		t.Errorf("%d lines at ERROR, want 1", n)
	}
	want := []string{"a", "b", "c", "e"}
	s.stop()
	s.start().leads()
	if got := s.words.get(); !slices.Equal(got, want) {
		t.Errorf("after a restart: %v, want %v", got, want)
	}
}

func TestStopOnAFullDisk(t *testing.T) {
	files := newFaulty()
	s := newServer(t, "a", func(c *Config) { c.Bootstrap = true; c.DataDir = t.TempDir(); c.files = files }).start().leads()
	s.mustPut("a")
	files.full.Store(true)
	stuck := &messages.ApplyEntry{Entry: []byte("b")}
	box := stuck.Expect()
	s.addr.Tell(stuck)
	await(t, "it logs that", func() bool { return len(s.errorLines("the raft log cannot be written")) == 1 })
	s.stop()
	if r := <-box; !errors.Is(r.Err, messages.ErrLeadershipLost) {
		t.Errorf("the write that waited: %v, want %v", r.Err, messages.ErrLeadershipLost)
	}
	files.full.Store(false)
	s.start().leads()
	if got := s.words.get(); !slices.Equal(got, []string{"a"}) {
		t.Errorf("after a restart: %v", got)
	}
}

func TestFullDiskInACluster(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		disks := map[string]*faultyFS{"a": newFaulty(), "b": newFaulty(), "c": newFaulty()}
		all := newCluster(t, func(c *Config) {
			overPipes(c)
			c.DataDir = t.TempDir()
			c.files = disks[c.NodeID]
		})
		full, others := leaderOf(t, all...)
		full.leads()
		full.mustPut("a")
		disks[full.cfg.NodeID].full.Store(true)
		if err := full.put("unknown"); !errors.Is(err, messages.ErrLogUnwritable) ||
			!strings.HasSuffix(err.Error(), full.cfg.Advertise+", free disk space; this write may still take effect") {
			t.Errorf("put = %v, want %v with the server, a remedy and the outcome", err, messages.ErrLogUnwritable)
		}
		next, _ := leaderOf(t, others...)
		next.leads()
		next.mustPut("b", "c")
		want := next.words.get() // it has the failed write if it received it before the old leader stepped down
		if !slices.Equal(want, []string{"a", "b", "c"}) && !slices.Equal(want, []string{"a", "unknown", "b", "c"}) {
			t.Errorf("the next leader has %v", want)
		}
		if n := len(full.errorLines("the raft log cannot be written")); n != 1 {
			t.Errorf("%d lines say that the log cannot be written, want 1", n)
		}
		if err := full.status.Load().WhyUnwritable(); !errors.Is(err, syscall.ENOSPC) {
			t.Errorf("the status says %v, want %v", err, syscall.ENOSPC)
		}
		if err := next.status.Load().WhyUnwritable(); err != nil {
			t.Errorf("the status of a server with room says %v", err)
		}
		disks[full.cfg.NodeID].full.Store(false)
		await(t, "the server with the full disk catches up", func() bool { return slices.Equal(full.words.get(), want) })
		await(t, "it logs that", func() bool {
			return full.logs.FilterMessage("the raft log is writable again; accepting writes").Len() > 0
		})
		if err := full.status.Load().WhyUnwritable(); err != nil {
			t.Errorf("with room again, the status says %v", err)
		}
	})
}

func TestFullDiskAtStart(t *testing.T) {
	files := newFaulty()
	files.full.Store(true)
	s := newServer(t, "a", func(c *Config) { c.Bootstrap = true; c.DataDir = t.TempDir(); c.files = files })
	if got := s.startError(); !strings.Contains(got, "not enough disk space for the log") {
		t.Errorf("the error is %q", got)
	}
	files.full.Store(false)
	s.start().leads()
	s.mustPut("a")
}

// TestSetSkipsOnlySyncedValues closes the database, so that every real write fails.
func TestSetSkipsOnlySyncedValues(t *testing.T) {
	d, err := openDisk(t.TempDir(), Config{Library: hclog.NewNullLogger(), SegmentSize: 4 << 10, files: systemFiles()})
	noError(t, err)
	noError(t, d.SetUint64(keyCurrentTerm, 1))
	noError(t, d.Close())
	noError(t, d.SetUint64(keyCurrentTerm, 1))
	for _, term := range []uint64{2, 2, 1} { // after a failed write, the stored value is unknown
		if d.SetUint64(keyCurrentTerm, term) == nil {
			t.Errorf("term %d was not written, but Set has succeeded", term)
		}
	}
}
