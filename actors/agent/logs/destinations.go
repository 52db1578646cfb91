package logs

import (
	"bytes"
	"fmt"
	"io"
	"log"
	"os"
	"sync/atomic"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"google.golang.org/grpc/grpclog"

	"github.com/actor-consul/consul/actors/lib/actorkit/logformat"
	"github.com/actor-consul/consul/actors/lib/util/metric"
	"github.com/actor-consul/consul/actors/lib/util/spool"
	"github.com/actor-consul/consul/messages"
)

// Destinations creates the sinks of a process. They never block: each one has its own spool, so a stalled destination delays neither
// the code that logs nor the other destinations. Create all sinks before the first line is logged.
type Destinations struct {
	json   bool
	stderr io.Writer
	all    []*destination
}

// NewDestinations returns an empty set of destinations, which reports write errors to stderr. json is the format of the log.
func NewDestinations(stderr io.Writer, json bool) *Destinations {
	d := &Destinations{json: json}
	d.stderr = d.Stream("stderr", stderr)
	if json {
		d.stderr = jsonErrors{d.stderr}
	}
	return d
}

// Stderr returns the sink for standard error.
func (d *Destinations) Stderr() io.Writer { return d.stderr }

// CaptureLibraries keeps the global loggers of Go and gRPC, which write to standard error, from blocking. Call it before using gRPC.
func (d *Destinations) CaptureLibraries() {
	log.SetOutput(d.stderr)
	if os.Getenv("GRPC_GO_LOG_SEVERITY_LEVEL") == "" { // otherwise the user is debugging gRPC
		grpclog.SetLoggerV2(grpclog.NewLoggerV2(io.Discard, io.Discard, d.stderr))
	}
}

// Flush waits, for a limited time, until the destinations have received everything that was logged.
func (d *Destinations) Flush() {
	var spools []*spool.Spool
	for _, to := range d.all {
		spools = append(spools, &to.spool)
	}
	spool.Flush(spools...)
	spool.Flush(spools[0]) // standard error, for the write errors of the others
}

func (d *Destinations) add(name string, write func(*messages.LogEntry) error) *destination {
	to := &destination{name: name, stderr: d.stderr}
	to.spool.Resumed = func(dropped int) error {
		err := write(&messages.LogEntry{
			Time: time.Now(), Level: zapcore.WarnLevel, Logger: "log", Text: "dropped log lines while the destination was stalled or failing",
			Fields: []zapcore.Field{zap.String("destination", name), zap.Int("lines", dropped)},
		})
		if err == nil {
			to.missing.Add(-int64(dropped))
		}
		return err
	}
	d.all = append(d.all, to)
	return to
}

// destination counts the lines that a spool loses, and reports its write errors.
type destination struct {
	name     string
	stderr   io.Writer // nil for standard error itself
	spool    spool.Spool
	failure  atomic.Pointer[error] // of the last write; nil if it succeeded
	rotation atomic.Pointer[error] // of a write that lost no line, until the actor has logged it
	missing  atomic.Int64          // the dropped lines that the destination has not been told about
}

// queue queues a write. A write can return an error although it has written the line, for example if a rotation fails.
func (d *destination) queue(size int, write func() (written bool, err error)) {
	queued := d.spool.Add(size, func() error {
		written, err := write()
		if err == nil {
			d.failure.Store(nil)
			return nil
		}
		if d.failure.Swap(new(err)) == nil && d.stderr != nil {
			fmt.Fprintf(d.stderr, "==> Cannot write the log to %s: %v\n", d.name, err)
		}
		if written {
			d.rotation.Store(new(err))
			return nil
		}
		d.countDropped()
		return err
	})
	if !queued {
		d.countDropped()
	}
}

func (d *destination) countDropped() {
	d.missing.Add(1)
	metric.LogDropped.With(d.name).Add(1)
}

// A Stream is a sink for lines of text.
type Stream struct {
	*destination
	to io.Writer
}

// Stream returns a sink that writes to w.
func (d *Destinations) Stream(name string, w io.Writer) *Stream {
	return &Stream{to: w, destination: d.add(name, func(e *messages.LogEntry) error {
		line := appendLine(nil, e, d.json)
		if n, err := w.Write(line); n < len(line) {
			return err
		}
		return nil // also if only the rotation failed
	})}
}

// Write queues one line. It never blocks or fails.
func (s *Stream) Write(p []byte) (int, error) {
	line := bytes.Clone(p)
	s.queue(len(line), func() (bool, error) {
		n, err := s.to.Write(line)
		return n == len(line), err
	})
	return len(p), nil
}

// HoldUntil delays all further lines until release is closed.
func (s *Stream) HoldUntil(release <-chan struct{}) { s.spool.Do(func() { <-release }) }

// A FileStream is the sink for the log file.
type FileStream struct {
	*Stream
	file *lazyFile
}

// File returns a sink that writes to a log file. If opening the file blocks, as it does for a FIFO without a reader, the sink starts
// out stalled.
func (d *Destinations) File(o FileOptions) (*FileStream, error) {
	file := &lazyFile{opts: o}
	s := &FileStream{d.Stream("file", file), file}
	return s, s.Reopen()
}

// Reopen is like File.Reopen. If the destination has stalled, Reopen returns nil, and takes effect when the destination resumes.
func (s *FileStream) Reopen() error {
	result := make(chan error, 1)
	s.spool.Do(func() { result <- s.file.reopen() })
	if spool.Flush(&s.spool); len(result) == 0 {
		return nil
	}
	return <-result
}

// Close queues syncing and closing the file. Destinations.Flush waits for that.
func (s *FileStream) Close() {
	s.spool.Do(func() {
		if f := s.file.file; f != nil {
			_, _ = f.Sync(), f.Close() // a FIFO or a terminal cannot be synced
		}
	})
}

// lazyFile is a log file that may not be open yet. It belongs to the spool's goroutine.
type lazyFile struct {
	opts FileOptions
	file *File
}

func (l *lazyFile) reopen() (err error) {
	if l.file != nil {
		return l.file.Reopen()
	}
	l.file, err = OpenFile(l.opts)
	return err
}

func (l *lazyFile) Write(line []byte) (int, error) {
	if l.file == nil {
		if err := l.reopen(); err != nil {
			return 0, err
		}
	}
	return l.file.Write(line)
}

// Syslog returns a sink that writes to w.
func (d *Destinations) Syslog(w EntryWriter) EntryWriter {
	return &entryStream{d.add("syslog", w.WriteEntry), w}
}

type entryStream struct {
	*destination
	to EntryWriter
}

// fieldBytes is the memory that a field takes in addition to its text.
const fieldBytes = 64

// WriteEntry implements EntryWriter. It never blocks or fails.
func (s *entryStream) WriteEntry(e *messages.LogEntry) error {
	entry := *e
	s.queue(len(logformat.AppendMessage(nil, entry))+fieldBytes*len(entry.Fields), func() (bool, error) {
		err := s.to.WriteEntry(&entry)
		return err == nil, err
	})
	return nil
}
