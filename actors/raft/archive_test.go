package raft

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/archive"
)

// save returns an archive of the server's state.
func (s *testServer) save() []byte {
	s.t.Helper()
	saved, err := do(s, &messages.SaveSnapshot{})
	if err != nil {
		s.t.Fatalf("save: %v", err)
	}
	defer saved.Archive.Close()
	content, err := io.ReadAll(saved.Archive)
	if err != nil || int64(len(content)) != saved.Size {
		s.t.Fatalf("an archive of %d bytes has %d: %v", saved.Size, len(content), err)
	}
	return content
}

func (s *testServer) restore(content []byte) error {
	_, err := do(s, &messages.RestoreSnapshot{Archive: bytes.NewReader(content)})
	return err
}

// wantState fails the test unless the state consists of these words.
func (s *testServer) wantState(when string, want ...string) {
	s.t.Helper()
	if got := s.words.get(); !slices.Equal(got, want) {
		s.t.Errorf("%s the state is %q, want %q", when, got, want)
	}
}

// wantNoTempFiles fails the test if scratch files are left.
func (s *testServer) wantNoTempFiles() {
	s.t.Helper()
	left, err := filepath.Glob(filepath.Join(s.cfg.DataDir, "raft", "*.tmp"))
	if err != nil || len(left) > 0 {
		s.t.Errorf("temporary files are left: %q, %v", left, err)
	}
}

func TestArchive(t *testing.T) {
	for name, dir := range map[string]string{"on_disk": t.TempDir(), "in_memory": ""} {
		t.Run(name, func(t *testing.T) {
			s := newServer(t, "a", func(c *Config) { c.Bootstrap, c.DataDir = true, dir })
			probe := actortest.NewProbe(t, s.sys, "local")
			s.cfg.Subscribers = append(s.cfg.Subscribers, probe.Address[messages.Local](s.sys))
			s.start().leads()
			s.mustPut("x", "y")
			saved := s.save()
			meta, err := archive.Verify(bytes.NewReader(saved), archive.Limits{})
			if err != nil || meta.Index == 0 || len(meta.Configuration.Servers) != 1 {
				t.Fatalf("saved %+v, %v", meta, err)
			}
			s.mustPut("z")
			before, err := do(s, &messages.ConfirmLeader{})
			if err != nil {
				t.Fatal(err)
			}
			if err := s.restore(saved); err != nil {
				t.Fatal(err)
			}
			s.wantState("restored,", "x", "y")
			actortest.Next[*messages.StateRestored](t, s.leader)
			actortest.Next[*messages.StateRestored](t, probe)
			s.mustPut("w")
			s.wantState("after another write,", "x", "y", "w")
			after, err := do(s, &messages.ConfirmLeader{})
			if err != nil || after.Index <= before.Index {
				t.Errorf("the log went from %d to %d, %v", before.Index, after.Index, err)
			}
			if placed := s.words.placed.Load(); placed <= before.Index || placed >= after.Index {
				t.Errorf("the snapshot was restored at index %d, not between %d and %d", placed, before.Index, after.Index)
			}
			if dir == "" {
				return
			}
			s.wantNoTempFiles()
			s.stop()
			s.start().leads()
			s.wantState("restarted,", "x", "y", "w")
			if got := s.save(); bytes.Equal(got, saved) {
				t.Error("the archive is the same, but the state is not")
			}
		})
	}
}

// TestArchiveAfterKill restarts from the files of a server that was killed right after
// it had answered a restore.
func TestArchiveAfterKill(t *testing.T) {
	s := newServer(t, "a", func(c *Config) { c.Bootstrap, c.DataDir = true, t.TempDir() }).start().leads()
	s.mustPut("x")
	saved := s.save()
	s.mustPut("y")
	if err := s.restore(saved); err != nil {
		t.Fatal(err)
	}
	killed := copyDir(t, s.cfg.DataDir)
	s.stop()
	s.cfg.DataDir = killed
	s.start().leads()
	s.wantState("killed and restarted,", "x")
}

func TestArchiveReachesAll(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		all := newCluster(t, func(c *Config) {
			overPipes(c)
			c.DataDir = t.TempDir()
		})
		leader, followers := leaderOf(t, all...)
		leader.leads()
		leader.mustPut("x", "y")
		saved := leader.save()
		leader.mustPut("z")
		for _, f := range followers {
			if err := f.restore(saved); !errors.Is(err, messages.ErrNotLeader) {
				t.Errorf("a follower's restore = %v, want %v", err, messages.ErrNotLeader)
			}
			f.leader.Messages()
		}
		if err := leader.restore(saved); err != nil {
			t.Fatal(err)
		}
		leader.mustPut("w")
		for _, f := range followers {
			await(t, f.cfg.NodeID+" has the restored state", func() bool { return slices.Equal(f.words.get(), []string{"x", "y", "w"}) })
			actortest.Next[*messages.StateRestored](t, f.leader)
		}
		if got, err := archive.Verify(bytes.NewReader(followers[0].save()), archive.Limits{}); err != nil || got.Index == 0 {
			t.Errorf("a follower's archive: %+v, %v", got, err)
		}
		if conf, err := do(leader, &messages.GetRaftConfiguration{}); err != nil || len(conf.Servers) != 3 {
			t.Errorf("the peer set is %+v, %v", conf, err)
		}
		last := followers[0]
		last.stop()
		last.start()
		await(t, "a restarted follower has the restored state", func() bool { return slices.Equal(last.words.get(), []string{"x", "y", "w"}) })
	})
}

// TestArchiveOfAnotherCluster restores an archive into a cluster with a shorter log.
// The log must continue after the index of the snapshot.
func TestArchiveOfAnotherCluster(t *testing.T) {
	old := newServer(t, "old", func(c *Config) { c.Bootstrap = true }).start().leads()
	for i := range 50 {
		old.mustPut(fmt.Sprint(i))
	}
	saved, had := old.save(), old.words.get()
	fresh := newServer(t, "fresh", func(c *Config) { c.Bootstrap, c.DataDir = true, t.TempDir() }).start().leads()
	restored, err := do(fresh, &messages.RestoreSnapshot{Archive: bytes.NewReader(saved)})
	if err != nil {
		t.Fatal(err)
	}
	fresh.wantState("restored,", had...)
	if at := fresh.status.Load().AppliedIndex(); at <= restored.Index {
		t.Errorf("the log is at %d, and the snapshot ended at %d", at, restored.Index)
	}
	if conf, err := do(fresh, &messages.GetRaftConfiguration{}); err != nil || len(conf.Servers) != 1 || conf.Servers[0].ID != "fresh" {
		t.Errorf("the peer set is %+v, %v", conf, err)
	}
}

// checkingFSM is a state machine that can check a snapshot.
type checkingFSM struct {
	words
	reason error
	crash  bool

	same    bool // the snapshot that is restored has the content that was checked
	checked int  // how often one was restored that was checked
}

func (p *checkingFSM) CheckSnapshot(r io.Reader) (checkedRestore, missingRecords, error) {
	if p.crash {
		panic("boom")
	}
	if _, err := io.Copy(io.Discard, r); err != nil {
		return nil, nil, err
	}
	return func(r io.Reader) (bool, error) {
		if !p.same {
			_, err := io.Copy(io.Discard, r)
			return false, err
		}
		p.checked++
		return true, p.Restore(io.NopCloser(r))
	}, nil, p.reason
}

func TestRestoreIsAllOrNothing(t *testing.T) {
	fsm := &checkingFSM{}
	s := newServer(t, "a", func(c *Config) { c.Bootstrap, c.DataDir, c.FSM = true, t.TempDir(), fsm }).start().leads()
	s.mustPut("x")
	saved := s.save()
	s.mustPut("y")
	flipped := bytes.Clone(saved)
	flipped[len(flipped)/2] ^= 1
	tests := []struct {
		name    string
		content []byte
		reason  error // what the state machine answers to the check
		crash   bool
		want    error
	}{
		{name: "nothing", want: archive.ErrNotArchive},
		{name: "garbage", content: []byte("foo"), want: archive.ErrNotArchive},
		{name: "cut_off", content: saved[:len(saved)/2], want: archive.ErrTruncated},
		{name: "cut_off_at_its_end", content: saved[:len(saved)-1], want: archive.ErrTruncated},
		{name: "damaged", content: flipped, want: archive.ErrDamaged},
		{name: "state_cannot_be_restored", content: saved, reason: io.ErrNoProgress, want: io.ErrNoProgress},
		{name: "check_panics", content: saved, crash: true},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			fsm.reason, fsm.crash = tt.reason, tt.crash
			err := s.restore(tt.content)
			if err == nil || tt.want != nil && !errors.Is(err, tt.want) {
				t.Errorf("restore = %v, want %v", err, tt.want)
			}
			if got := fsm.get(); !slices.Equal(got, []string{"x", "y"}) {
				t.Errorf("the state is %q", got)
			}
		})
	}
	fsm.reason, fsm.crash = nil, false
	if slices.ContainsFunc(s.leader.Messages(), func(m any) bool { _, ok := m.(*messages.StateRestored); return ok }) {
		t.Error("StateRestored was sent for a restore that failed")
	}
	s.wantNoTempFiles()
	for restored, same := range []bool{false, true} {
		fsm.same = same
		s.mustPut("z")
		if err := s.restore(saved); err != nil {
			t.Fatal(err)
		}
		if got := fsm.get(); !slices.Equal(got, []string{"x"}) || fsm.checked != restored {
			t.Errorf("after the last restore the state is %q, with %d restores of what was checked, want %d", got, fsm.checked, restored)
		}
	}
}

func TestRestoreOneAtATime(t *testing.T) {
	s := newServer(t, "a", func(c *Config) { c.Bootstrap = true }).start().leads()
	s.mustPut("x")
	saved := s.save()
	slow, sender := io.Pipe()
	first := &messages.RestoreSnapshot{Archive: slow}
	answer := first.Expect()
	s.addr.Tell(first)
	if _, err := sender.Write(saved[:1]); err != nil { // the restore is reading it now
		t.Fatal(err)
	}
	if err := s.restore(saved); err == nil || !strings.Contains(err.Error(), "another snapshot restore is in progress") {
		t.Errorf("a second restore = %v", err)
	}
	if _, err := sender.Write(saved[1:]); err != nil {
		t.Fatal(err)
	}
	sender.Close()
	if r := <-answer; r.Err != nil {
		t.Errorf("the first restore = %v", r.Err)
	}
	if err := s.restore(saved); err != nil {
		t.Errorf("the next restore = %v", err)
	}
}

// TestStopDoesNotWaitForAnArchive stops a server while it receives an archive slowly.
func TestStopDoesNotWaitForAnArchive(t *testing.T) {
	s := newServer(t, "a", func(c *Config) { c.Bootstrap = true }).start().leads()
	s.mustPut("x")
	saved := s.save()
	slow, sender := io.Pipe()
	msg := &messages.RestoreSnapshot{Archive: slow}
	answer := msg.Expect()
	s.addr.Tell(msg)
	if _, err := sender.Write(saved[:1]); err != nil {
		t.Fatal(err)
	}
	s.stop()
	go sender.Write(saved[1:]) // the reader may be gone
	if r := <-answer; r.Err == nil {
		t.Error("a stopped server has restored a snapshot")
	}
	slow.Close()
}

func TestManySaves(t *testing.T) {
	s := newServer(t, "a", func(c *Config) { c.Bootstrap, c.DataDir = true, t.TempDir() }).start().leads()
	s.mustPut("x")
	var answers []<-chan messages.Result[*messages.SnapshotSaved]
	for range 2 * maxArchives {
		msg := &messages.SaveSnapshot{}
		answers = append(answers, msg.Expect())
		s.addr.Tell(msg)
	}
	saved := 0
	for _, a := range answers {
		switch r := <-a; {
		case r.Err == nil:
			saved++
			r.Value.Archive.Close()
		case !errors.Is(r.Err, messages.ErrOverloaded):
			t.Errorf("save = %v", r.Err)
		}
	}
	if saved < maxArchives {
		t.Errorf("%d archives were saved, want at least %d", saved, maxArchives)
	}
	s.wantNoTempFiles()
}

func TestSaveNeedsAState(t *testing.T) {
	s := newServer(t, "a", nil).start()
	if _, err := do(s, &messages.SaveSnapshot{}); !errors.Is(err, messages.ErrNoLeader) {
		t.Errorf("save = %v, want %v", err, messages.ErrNoLeader)
	}
}

// endlessFSM is a state machine that restores a snapshot until it cannot be read any more.
type endlessFSM struct {
	words
	restoring chan struct{} // if set, it is closed when a restore has begun
}

func (f *endlessFSM) Restore(r io.ReadCloser) error {
	if f.restoring == nil {
		return f.words.Restore(r)
	}
	close(f.restoring)
	for {
		if _, err := r.Read(nil); err != nil {
			return err
		}
		runtime.Gosched()
	}
}

// TestStopDuringRestore stops a leader while its state machine restores an archive. The library
// panics if it is shut down then. The next start has the restored state.
func TestStopDuringRestore(t *testing.T) {
	fsm := &endlessFSM{}
	s := newServer(t, "a", func(c *Config) { c.Bootstrap, c.DataDir, c.FSM = true, t.TempDir(), fsm }).start().leads()
	s.mustPut("x")
	saved := s.save()
	s.mustPut("y")
	fsm.restoring = make(chan struct{})
	req := &messages.RestoreSnapshot{Archive: bytes.NewReader(saved)}
	answer := req.Expect()
	s.addr.Tell(req)
	<-fsm.restoring
	s.stop()
	if r := <-answer; r.Err != nil && !errors.Is(r.Err, messages.ErrLeadershipLost) {
		t.Errorf("the restore ended with %v, want %v or success", r.Err, messages.ErrLeadershipLost)
	}
	if got := fsm.get(); !slices.Equal(got, []string{"x", "y"}) {
		t.Errorf("after the stop the state is %q", got)
	}
	s.cfg.FSM = &words{}
	s.start().leads()
	s.wantState("restarted,", "x")
}
