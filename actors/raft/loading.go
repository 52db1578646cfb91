package raft

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync/atomic"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/actor-consul/consul/messages"
)

// loading records how much the node has read while it is opened. With a large state or a slow
// disk that takes minutes, and the supervisor must be able to distinguish it from a start that
// hangs. The goroutine that opens the node writes it, and the actor reads it.
type loading struct{ step atomic.Pointer[loadingStep] }

// loadingStep is a file that the node reads, or a series of syncs.
type loadingStep struct {
	doing string
	size  int64 // of the file, or 0
	read  atomic.Int64
}

// begin records that the node begins a step.
func (l *loading) begin(doing string, size int64) *loadingStep {
	s := &loadingStep{doing: doing, size: size}
	if l != nil {
		l.step.Store(s)
	}
	return s
}

// Write counts bytes that were read.
func (s *loadingStep) Write(p []byte) (int, error) {
	s.read.Add(int64(len(p)))
	return len(p), nil
}

// loadingReport makes the actor report how far the start is, if it has advanced since the last
// report.
type loadingReport struct {
	step *loadingStep
	read int64
}

func (l *loading) report() loadingReport {
	step := l.step.Load()
	if step == nil {
		return loadingReport{}
	}
	return loadingReport{step, step.read.Load()}
}

func (r loadingReport) String() string {
	if r.step.size == 0 {
		return r.step.doing
	}
	return fmt.Sprintf("%s, %d of %d MiB", r.step.doing, r.read>>20, r.step.size>>20)
}

func (a *raftActor) reportLoading(ctx actor.Context, last loadingReport) {
	if a.phase != opening {
		return
	}
	now := a.cfg.loading.report()
	if now != last {
		ctx.Request(ctx.Parent(), &messages.StartAdvanced{Doing: now.String()})
	}
	a.setTimer(loadingTimer, a.cfg.reportInterval, &now)
}

// preread reads the state of a snapshot once, to record the progress. The library reads it again
// to verify its checksum, without a way to see how far it is. That is quick then, because the
// system has the file in memory.
func (n *node) preread(id string, size int64) {
	if n.disk == nil {
		return
	}
	file, err := os.Open(filepath.Join(n.dir, "snapshots", id, "state.bin"))
	if err != nil {
		return // the library reports it
	}
	defer file.Close()
	_, _ = io.Copy(n.cfg.loading.begin("reading the latest snapshot", size), file) // as above
}
