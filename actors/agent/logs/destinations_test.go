package logs

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/statusrpc"
)

// stalledPage is a destination that blocks until resume is closed.
type stalledPage struct {
	page
	resume chan struct{}
}

func (s *stalledPage) Write(line []byte) (int, error) {
	<-s.resume
	return s.page.Write(line)
}

func (s *stalledPage) WriteEntry(e *messages.LogEntry) error {
	_, err := s.Write(appendLine(nil, e, false))
	return err
}

func TestStalledDestinations(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const total = 1000
		resume := make(chan struct{})
		stdout, syslog, working := &stalledPage{resume: resume}, &stalledPage{resume: resume}, new(page)
		d := NewDestinations(io.Discard, false)
		log, _ := NewLogger(Options{Sinks: []io.Writer{d.Stream("stdout", stdout), d.Stream("file", working)}, Syslog: d.Syslog(syslog)})
		for i := range total {
			log.Info(strings.Repeat("x", 5000), zap.Int("i", i))
			synctest.Wait()
		}
		d.Flush()
		if got := len(working.lines()); got != total {
			t.Errorf("the working destination has %d lines, want %d", got, total)
		}
		close(resume)
		synctest.Wait()
		for name, p := range map[string]*stalledPage{"stdout": stdout, "syslog": syslog} {
			lines := p.lines()
			for i, line := range lines {
				want := fmt.Sprint(" i=", i)
				if i == len(lines)-1 {
					want = fmt.Sprintf("destination=%s lines=%d", name, total-i)
				}
				if !strings.HasSuffix(line, want) {
					t.Fatalf("line %d of %s does not end in %q", i, name, want)
				}
			}
			if len(lines) == 0 {
				t.Errorf("%s has no lines", name)
			}
		}
	})
}

func TestFailingDestinationIsReportedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var stderr strings.Builder
		d := NewDestinations(&stderr, false)
		out := d.Stream("stdout", &flaky{err: io.ErrClosedPipe})
		fmt.Fprintln(out, "one")
		fmt.Fprintln(out, "two")
		d.Flush()
		if want := "==> Cannot write the log to stdout: " + io.ErrClosedPipe.Error() + "\n"; stderr.String() != want {
			t.Errorf("standard error has %q, want %q", stderr.String(), want)
		}
	})
}

// fullDisk is a destination that fails until it is closed.
type fullDisk chan struct{}

func (d fullDisk) Write(line []byte) (int, error) {
	select {
	case <-d:
		return len(line), nil
	default:
		return 0, io.ErrShortWrite
	}
}

func TestDroppedLinesAreACondition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var stderr bytes.Buffer
		repaired, sys, d := make(chan struct{}), actortest.System(t), NewDestinations(&stderr, true)
		log, control := NewLogger(Options{Destinations: d, Sinks: []io.Writer{d.Stream("stdout", &stalledPage{resume: repaired}), d.Stream("file", fullDisk(repaired))}})
		supervisor := actortest.NewProbe(t, sys, "conditions")
		actortest.Parent[messages.Logs](t, sys, New(Config{Logger: log, Control: control, Conditions: condition.Reporter{Supervisor: supervisor.Address[messages.Supervisor](sys)}}), Name)
		expect := func(want ...string) {
			t.Helper()
			time.Sleep(inspectEvery)
			synctest.Wait()
			supervisor.Messages()
			time.Sleep(inspectEvery)
			synctest.Wait()
			var got []string
			for _, msg := range supervisor.Messages() {
				c := msg.(*statusrpc.ObserveCondition).Condition
				got = append(got, c.Subject+": "+c.Detail)
			}
			if !slices.Equal(got, want) {
				t.Errorf("reported %q, want %q", got, want)
			}
		}
		expect()
		for range 1000 {
			log.Info(strings.Repeat("x", 5000))
		}
		expect("stdout: stalled, and its buffer is full", "file: short write")
		close(repaired)
		expect()
		if !json.Valid(stderr.Bytes()) {
			t.Errorf("standard error is not one JSON line: %s", &stderr)
		}
	})
}
