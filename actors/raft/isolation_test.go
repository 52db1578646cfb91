package raft

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/actor-consul/consul/actors/catalog"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/archive"
	"github.com/actor-consul/consul/messages/wire"
)

// isolatingFSM restores the isolation record as one more word.
type isolatingFSM struct{ words }

func (*isolatingFSM) IsolationRecord(index uint64) ([]byte, error) {
	return fmt.Append(nil, "isolated at ", index), nil
}

func (*isolatingFSM) CheckComplete(state io.Reader) error {
	return new(words).Restore(io.NopCloser(state))
}

func (f *isolatingFSM) Restore(r io.ReadCloser) error {
	source := bufio.NewReader(r) // gob does not read ahead in an io.ByteReader
	if err := f.words.Restore(struct {
		*bufio.Reader
		io.Closer
	}{source, r}); err != nil {
		return err
	}
	record, err := io.ReadAll(source)
	if len(record) > 0 {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.all = append(f.all, string(record))
	}
	return err
}

func TestOnlyOtherServersIsolateASnapshot(t *testing.T) {
	start := func(name string) (*testServer, *isolatingFSM) {
		fsm := new(isolatingFSM)
		return newServer(t, name, func(c *Config) { c.Bootstrap, c.DataDir, c.FSM = true, t.TempDir(), fsm }).start().leads(), fsm
	}
	original, own := start("original")
	original.mustPut("x")
	saved := original.save()
	if err := original.restore(saved); err != nil || !slices.Equal(own.get(), []string{"x"}) {
		t.Errorf("the server that saved the snapshot has restored %q: %v", own.get(), err)
	}
	rehearsal, other := start("rehearsal")
	restored, err := do(rehearsal, &messages.RestoreSnapshot{Archive: bytes.NewReader(saved)})
	if want := []string{"x", fmt.Sprint("isolated at ", restored.Index)}; err != nil || !slices.Equal(other.get(), want) {
		t.Errorf("another server has restored %q, want %q: %v", other.get(), want, err)
	}
}

// completingFSM appends its current words to every snapshot, as one record.
type completingFSM struct{ isolatingFSM }

func (f *completingFSM) CheckSnapshot(r io.Reader) (checkedRestore, missingRecords, error) {
	_, err := io.Copy(io.Discard, r)
	return nil, func() ([]byte, error) { return fmt.Append(nil, f.get()), nil }, err
}

func TestMissingRecordsAreRestoredWithTheSnapshot(t *testing.T) {
	fsm := new(completingFSM)
	s := newServer(t, "a", func(c *Config) { c.Bootstrap, c.DataDir, c.FSM = true, t.TempDir(), fsm }).start().leads()
	s.mustPut("x")
	if err := s.restore(s.save()); err != nil || !slices.Equal(fsm.get(), []string{"x", "[x]"}) {
		t.Errorf("restored %q: %v", fsm.get(), err)
	}
}

func TestMissingRecordsReflectEveryAcknowledgedWrite(t *testing.T) {
	fsm := new(completingFSM)
	s := newServer(t, "a", func(c *Config) { c.Bootstrap, c.DataDir, c.FSM = true, t.TempDir(), fsm }).start().leads()
	s.mustPut("x")
	saved := s.save()
	for round := range 10 {
		var restored atomic.Bool
		var writers sync.WaitGroup
		acknowledged := make([][]string, 4)
		for w := range acknowledged {
			writers.Go(func() {
				for i := 0; !restored.Load(); i++ {
					if word := fmt.Sprintf("<%d.%d.%d>", round, w, i); s.put(word) == nil {
						acknowledged[w] = append(acknowledged[w], word)
					}
				}
			})
		}
		err := s.restore(saved)
		restored.Store(true)
		writers.Wait()
		state := fmt.Sprint(fsm.get())
		lost := slices.DeleteFunc(slices.Concat(acknowledged...), func(word string) bool { return strings.Contains(state, word) })
		if err != nil || len(lost) > 0 {
			t.Fatalf("the restore lost %q: %v", lost, err)
		}
	}
}

func TestSavedBy(t *testing.T) {
	meta := &raft.SnapshotMeta{Configuration: raft.Configuration{Servers: []raft.Server{{ID: "a", Address: "a:8300"}, {ID: "b", Address: "b:8300"}}}}
	for _, tt := range []struct {
		id, address string
		want        bool
	}{{"b", "b:8300", true}, {"new", "b:8300", false}, {"b", "127.0.0.1:18300", false}} {
		if got := savedBy(meta, []messages.RaftServer{{ID: "c", Address: "c:8300"}, {ID: tt.id, Address: tt.address}}); got != tt.want {
			t.Errorf("%s at %s: %t, want %t", tt.id, tt.address, got, tt.want)
		}
	}
}

// TestIsolationRecordCompletesNoCutArchive cuts as many bytes from the last value as the isolation record has.
func TestIsolationRecordCompletesNoCutArchive(t *testing.T) {
	fsm := catalog.NewFSM()
	s := newServer(t, "a", func(c *Config) { c.Bootstrap, c.DataDir, c.FSM = true, t.TempDir(), fsm }).start().leads()
	isolation, _ := fsm.IsolationRecord(7)
	header, _ := wire.Encode(0, map[string]uint64{"LastIndex": 7})
	key, _ := wire.Encode(wire.KVSRequestType, struct{ Key, Value string }{"k", strings.Repeat("v", 1000)})
	whole := slices.Concat(header[1:], key)
	for _, cut := range []int{len(isolation), 0} {
		state, saved := whole[:len(whole)-cut], new(bytes.Buffer)
		if err := archive.Write(saved, &raft.SnapshotMeta{Version: 1, Index: 7, Size: int64(len(state))}, bytes.NewReader(state)); err != nil {
			t.Fatal(err)
		}
		if err := s.restore(saved.Bytes()); (err == nil) != (cut == 0) {
			t.Errorf("an archive without its last %d bytes: %v", cut, err)
		}
	}
}
