package raft

import (
	"bytes"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft-wal/types"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/messages"
)

// slowWords reads a snapshot one byte at a time, and calls after each.
type slowWords struct {
	*words
	read func()
}

func (w slowWords) Restore(r io.ReadCloser) error {
	var content bytes.Buffer
	for {
		n, err := io.CopyN(&content, r, 1)
		if n == 0 {
			return w.words.Restore(io.NopCloser(&content))
		}
		if err != nil {
			return err
		}
		w.read()
	}
}

// TestStartAdvances restarts a server whose state takes long to restore. It must report that it
// advances, until it is ready.
func TestStartAdvances(t *testing.T) {
	s := newServer(t, "a", func(c *Config) {
		c.DataDir, c.Bootstrap, c.reportInterval = t.TempDir(), true, time.Millisecond
	}).start().leads()
	s.mustPut("x", "y")
	if _, err := do(s, &messages.TakeSnapshot{}); err != nil {
		t.Fatal(err)
	}
	s.stop()

	reported, all := make(chan struct{}), 0
	s.cfg.FSM = slowWords{&words{}, func() {
		if all++; all <= 3 {
			<-reported
		}
	}}
	s.spawn()
	for range 3 {
		for {
			if msg := actortest.Next[*messages.StartAdvanced](t, s.parent); strings.HasPrefix(msg.Doing, "restoring the state, ") {
				break
			}
		}
		reported <- struct{}{}
	}
	actortest.AwaitReady(t, s.parent)
}

// heldFiles creates no file until release is closed.
type heldFiles struct {
	types.VFS
	release chan struct{}
}

func (f heldFiles) Create(dir, name string, size uint64) (types.WritableFile, error) {
	<-f.release
	return f.VFS.Create(dir, name, size)
}

// TestFirstStartAdvances starts a server that has nothing to read, but takes long to create its files.
func TestFirstStartAdvances(t *testing.T) {
	files := heldFiles{systemFiles(), make(chan struct{})}
	s := newServer(t, "a", func(c *Config) { c.DataDir, c.files, c.reportInterval = t.TempDir(), files, time.Millisecond })
	s.spawn()
	if msg := actortest.Next[*messages.StartAdvanced](t, s.parent); msg.Doing != "opening the log" {
		t.Errorf("the server reports %q", msg.Doing)
	}
	close(files.release)
	actortest.AwaitReady(t, s.parent)
}
