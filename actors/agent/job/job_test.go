package job

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/messages"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const folder = "_rexec/" + aSession + "/"

// store is a key-value store with one job.
type store struct {
	spec    string // the value of its key
	stale   bool   // the server that is asked first does not have it yet
	refused string // the name of a key that cannot be written
	done    chan struct{}

	mu      sync.Mutex
	written []string // NAME=VALUE
}

func (s *store) read(_ context.Context, key string, stale bool) ([]byte, error) {
	if key != folder+"job" {
		return nil, fmt.Errorf("read %s", key)
	}
	if s.spec == "" || stale && s.stale {
		return nil, nil
	}
	return []byte(s.spec), nil
}

func (s *store) write(_ context.Context, session, key string, value []byte) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	name, ours := strings.CutPrefix(key, folder+"n1/")
	if session != aSession || !ours {
		return fmt.Errorf("write %s for %s", key, session)
	}
	if name == s.refused {
		return errSessionEnded
	}
	s.written = append(s.written, name+"="+string(value))
	if name == "exit" {
		close(s.done)
	}
	return nil
}

func (s *store) config() Config {
	s.done = make(chan struct{})
	return Config{Logger: zap.NewNop(), NodeName: "n1", Read: s.read, Write: s.write}
}

func specOf(t *testing.T, s spec) string {
	t.Helper()
	value, err := json.Marshal(s)
	if err != nil {
		t.Fatal(err)
	}
	return string(value)
}

// TestJob sends the actor jobs with real programs.
func TestJob(t *testing.T) {
	t.Setenv("SHELL", "/bin/sh")
	for name, tt := range map[string]struct {
		spec  spec
		stale bool
		want  string // a pattern for what is written
	}{
		"command":     {spec{Command: "echo one; echo two >&2; exit 3", Wait: time.Minute}, false, `^ack= out/00000=one\ntwo\n exit=3$`},
		"arguments":   {spec{Args: []string{"echo", "a  b", "$HOME"}, Wait: time.Minute}, true, `^ack= out/00000=a  b \$HOME\n exit=0$`},
		"script":      {spec{Script: []byte("#!/bin/sh\necho $#\n"), Wait: time.Minute}, false, `^ack= out/00000=0\n exit=0$`},
		"no_program":  {spec{Args: []string{"/no/such/program"}, Wait: time.Minute}, false, `^ack= out/00000=start /no/such/program: .* exit=255$`},
		"signal":      {spec{Command: "kill -9 $$", Wait: time.Minute}, false, `^ack= exit=-1$`},
		"heartbeat":   {spec{Command: "sleep 0.3", Wait: minWait}, false, `^ack= (out/0000\d= )+exit=0$`},
		"much_output": {spec{Command: "printf %08192d 0", Wait: time.Minute}, false, `^ack= out/00000=0+ out/00001=0+ exit=0$`},
	} {
		t.Run(name, func(t *testing.T) {
			s := &store{spec: specOf(t, tt.spec), stale: tt.stale}
			at := actortest.Spawn[messages.Job](t, actortest.System(t), New(s.config()), Name)
			at.Tell(&messages.RunJob{Payload: []byte("{}")}) // which is dropped
			at.Tell(&messages.RunJob{Payload: []byte(`{"Prefix":"_rexec","Session":"` + aSession + `"}`)})
			<-s.done
			if got := strings.Join(s.written, " "); !regexp.MustCompile(tt.want).MatchString(got) {
				t.Errorf("written: %.200q, want %s", got, tt.want)
			}
		})
	}
	if left, err := filepath.Glob(filepath.Join(os.TempDir(), "rexec*")); err != nil || slices.ContainsFunc(left, recent) {
		t.Errorf("scripts are left: %q, %v", left, err)
	}
}

// recent reports whether a file is of this test.
func recent(path string) bool {
	info, err := os.Stat(path)
	return err == nil && time.Since(info.ModTime()) < time.Minute
}

func (s *store) job() *job {
	cfg := s.config()
	return &job{order: order{"_rexec", aSession}, cfg: &cfg, log: zap.NewNop()}
}

// TestClientGone checks that a program runs to its end when nobody reads its output any more.
func TestClientGone(t *testing.T) {
	proof := filepath.Join(t.TempDir(), "proof")
	s := &store{spec: specOf(t, spec{Command: "seq 9999; echo done > " + proof, Wait: time.Minute}), refused: "out/00001"}
	s.job().run(t.Context())
	if text, err := os.ReadFile(proof); err != nil || string(text) != "done\n" {
		t.Errorf("the program has written %q, %v", text, err)
	}
	if len(s.written) != 2 {
		t.Errorf("written: %.200q", s.written)
	}
}

// TestRefused checks that nothing runs unless the job can be read and acknowledged.
func TestRefused(t *testing.T) {
	proof := filepath.Join(t.TempDir(), "proof")
	command := specOf(t, spec{Command: "touch " + proof})
	for name, s := range map[string]*store{"no_job": {}, "invalid": {spec: "{"}, "not_acknowledged": {spec: command, refused: "ack"}} {
		s.job().run(t.Context())
		if _, err := os.Stat(proof); !errors.Is(err, os.ErrNotExist) || len(s.written) > 0 {
			t.Errorf("%s: written %q, the program has left %v", name, s.written, err)
		}
	}
}

// TestUpload sends output at the right moments.
func TestUpload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &store{}
		lines := make(chan []byte)
		done := make(chan error, 1)
		go func() { done <- s.job().upload(t.Context(), lines, 2*time.Second) }()
		after := func(pause time.Duration, want ...string) {
			t.Helper()
			time.Sleep(pause)
			synctest.Wait()
			s.mu.Lock()
			defer s.mu.Unlock()
			if !slices.Equal(s.written, want) {
				t.Errorf("written: %q, want %q", s.written, want)
			}
			s.written = nil
		}
		after(2*time.Second, "out/00000=")
		lines <- []byte("a")
		after(outputDelay/2, []string{}...)
		lines <- []byte("b")
		after(outputDelay/2, "out/00001=ab")
		after(4*time.Second, "out/00002=", "out/00003=")
		lines <- []byte("c")
		close(lines)
		after(0, "out/00004=c")
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}
