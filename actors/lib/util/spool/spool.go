// Package spool decouples a process from a destination that may stall, such as a full pipe or a file on a hung disk.
package spool

import (
	"bytes"
	"io"
	"sync"
	"time"
)

const (
	// maxBytes limits the memory of the lines that wait for one destination.
	maxBytes = 4 << 20
	// overhead is roughly what a waiting line costs in addition to its text.
	overhead = 128
	// stallTimeout is how long Flush waits for a destination that accepts nothing.
	stallTimeout = 2 * time.Second
	// flushTimeout is how long Flush waits for a destination that is merely slow.
	flushTimeout = 10 * time.Second
)

// A Spool performs the writes to one destination in order, on a goroutine that exists only while there is work. The zero value is
// ready to use, and its methods are safe for concurrent use.
type Spool struct {
	// Resumed reports a gap to the destination or elsewhere. It runs on the spool's goroutine, after the last line before the gap.
	// If it fails, it is called again before the next line. Optional.
	Resumed func(dropped int) error

	unreported int // dropped lines for the next call of Resumed; belongs to the goroutine

	mu       sync.Mutex // protects the fields below, and is never held during a write
	jobs     []job      // the first one is running
	bytes    int        // of jobs
	finished uint64     // the number of completed jobs
	gap      *int       // counts the dropped lines while the spool is full; otherwise nil
	stalled  bool       // a Flush has given up on the running job
}

type job struct {
	size int
	line func() error // either this
	task func()       // or this
}

// Add queues the write of a line of size bytes, and never blocks. It returns false if the line was dropped. A full spool drops
// lines until it is half empty, so that a slow destination gets few gaps. A write that fails is also reported to Resumed.
func (s *Spool) Add(size int, write func() error) bool {
	size += overhead
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.gap == nil && s.bytes+size > maxBytes {
		gap := new(int)
		s.gap = gap
		s.push(job{task: func() { s.report(*gap) }}) // next closes the gap before this runs
	}
	if s.gap != nil {
		*s.gap++
		return false
	}
	s.push(job{size: size, line: write})
	return true
}

// Do queues a task that is never dropped, such as reopening the file.
func (s *Spool) Do(task func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.push(job{task: task})
}

func (s *Spool) push(j job) {
	s.bytes += j.size
	if s.jobs = append(s.jobs, j); len(s.jobs) == 1 {
		go s.run()
	}
}

func (s *Spool) run() {
	for j, ok := s.next(false); ok; j, ok = s.next(true) {
		if j.task != nil {
			j.task()
			continue
		}
		s.report(0)
		if j.line() != nil {
			s.unreported++
		}
	}
}

// next returns the job to run. If finished is set, it first removes the previous one.
func (s *Spool) next(finished bool) (job, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if finished {
		s.bytes -= s.jobs[0].size
		s.jobs[0] = job{}
		s.jobs, s.stalled = s.jobs[1:], false
		s.finished++
	}
	if s.bytes <= maxBytes/2 {
		s.gap = nil
	}
	if len(s.jobs) == 0 {
		s.jobs = nil
		return job{}, false
	}
	return s.jobs[0], true
}

func (s *Spool) report(dropped int) {
	s.unreported += dropped
	if s.unreported > 0 && (s.Resumed == nil || s.Resumed(s.unreported) == nil) {
		s.unreported = 0
	}
}

// Flush waits until the spools have completed everything that was queued before the call. It gives up on a destination that has
// stalled or is too slow, and does not wait for the same stalled write twice. Actors must not call it.
func Flush(spools ...*Spool) {
	var all sync.WaitGroup
	for _, s := range spools {
		all.Go(s.flush)
	}
	all.Wait()
}

func (s *Spool) flush() {
	done := make(chan struct{})
	s.mu.Lock()
	finished, wait := s.finished, len(s.jobs) > 0 && !s.stalled
	if wait {
		s.push(job{task: func() { close(done) }})
	}
	s.mu.Unlock()
	for waited := time.Duration(0); wait && waited < flushTimeout; waited += stallTimeout {
		select {
		case <-done:
			return
		case <-time.After(stallTimeout):
		}
		s.mu.Lock()
		s.stalled = s.finished == finished
		finished, wait = s.finished, !s.stalled
		s.mu.Unlock()
	}
}

// Writer returns a writer that queues each Write for w as one line. It never blocks or fails.
func (s *Spool) Writer(w io.Writer) io.Writer { return writer{s, w} }

type writer struct {
	spool *Spool
	to    io.Writer
}

func (w writer) Write(p []byte) (int, error) {
	line := bytes.Clone(p)
	w.spool.Add(len(line), func() error {
		_, err := w.to.Write(line)
		return err
	})
	return len(p), nil
}
