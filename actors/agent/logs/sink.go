package logs

import (
	"errors"
	"io"
	"sync"

	"github.com/actor-consul/consul/actors/lib/actorkit/logformat"
	"github.com/actor-consul/consul/messages"
)

// maxLineBuffer is the largest line buffer, in bytes, that a sink keeps for the next
// line.
const maxLineBuffer = 64 << 10

// A sink formats entries and writes them to its outputs, one at a time, so all outputs get the same order.
type sink struct {
	mu   sync.Mutex
	json bool
	outs []*output
	line []byte // buffer for one line, reused
}

// An output is one writer of a sink.
type output struct {
	w       io.Writer
	entries EntryWriter // set instead of w
	failed  bool        // the last write failed, and its error was returned
}

func (s *sink) write(e *messages.LogEntry) error {
	if len(s.outs) == 0 {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.line = appendLine(s.line[:0], e, s.json)
	var errs []error
	for _, o := range s.outs {
		errs = append(errs, o.write(s.line, e))
	}
	if cap(s.line) > maxLineBuffer {
		s.line = nil
	}
	return errors.Join(errs...)
}

// appendLine appends an entry and a line break.
func appendLine(dst []byte, e *messages.LogEntry, json bool) []byte {
	if json {
		return append(logformat.AppendJSON(dst, *e), '\n')
	}
	return append(logformat.AppendText(dst, *e), '\n')
}

// write returns only the first of several errors in a row: a full disk must not cause
// an error for each line.
func (o *output) write(line []byte, e *messages.LogEntry) (err error) {
	if o.entries != nil {
		err = o.entries.WriteEntry(e)
	} else {
		_, err = o.w.Write(line)
	}
	reported := o.failed
	o.failed = err != nil
	if reported {
		return nil
	}
	return err
}

// sync flushes the outputs to disk, where they support it.
func (s *sink) sync() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	var errs []error
	for _, o := range s.outs {
		if f, ok := o.w.(interface{ Sync() error }); ok {
			errs = append(errs, f.Sync())
		}
	}
	return errors.Join(errs...)
}
