package spool

import (
	"fmt"
	"io"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// recorder is a spool that records its lines and gaps.
type recorder struct {
	Spool
	got []string
	err error
}

func newRecorder() *recorder {
	r := new(recorder)
	r.Resumed = func(dropped int) error { return r.write(fmt.Sprint("dropped ", dropped)) }
	return r
}

func (r *recorder) write(line string) error {
	if r.err == nil {
		r.got = append(r.got, line)
	}
	return r.err
}

func (r *recorder) add(size int, line string) bool {
	return r.Add(size, func() error { return r.write(line) })
}

func (r *recorder) expect(t *testing.T, want ...string) {
	t.Helper()
	synctest.Wait()
	if !slices.Equal(r.got, want) {
		t.Errorf("wrote %q, want %q", r.got, want)
	}
	r.got = nil
}

func TestStalledDestination(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, resume := newRecorder(), make(chan struct{})
		r.Do(func() { <-resume })
		for i := range 7 {
			if got := r.add(maxBytes/4-overhead, fmt.Sprint(i)); got != (i < 4) {
				t.Errorf("line %d was accepted: %t", i, got)
			}
		}
		start := time.Now()
		Flush(&r.Spool)
		Flush(&r.Spool)
		if took := time.Since(start); took != stallTimeout {
			t.Errorf("two flushes took %v, want %v", took, stallTimeout)
		}
		close(resume)
		r.expect(t, "0", "1", "2", "3", "dropped 3")
		r.add(maxBytes, "too large")
		r.expect(t, "dropped 1")
		r.add(1, "later")
		r.expect(t, "later")
	})
}

func TestFailingDestination(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRecorder()
		r.err = io.ErrShortWrite
		r.add(1, "a")
		r.add(1, "b")
		r.Do(func() { r.err = nil })
		r.add(1, "c")
		r.expect(t, "dropped 2", "c")
	})
}

func TestFlushOfSlowDestination(t *testing.T) {
	for lines, want := range map[int]time.Duration{7: 7 * time.Second, 100: flushTimeout} {
		synctest.Test(t, func(t *testing.T) {
			var s Spool
			for range lines {
				s.Add(1, func() error { time.Sleep(time.Second); return nil })
			}
			start := time.Now()
			if Flush(&s); time.Since(start) != want {
				t.Errorf("flushing %d lines took %v, want %v", lines, time.Since(start), want)
			}
			time.Sleep(time.Hour)
		})
	}
}
