package dataplane

import (
	"fmt"
	"os"
	"sync"
	"sync/atomic"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/util/spool"
	"github.com/actor-consul/consul/messages/wire"
)

// accessOutputs holds the access log destinations of a process. Proxies with the same destination share its buffer.
type accessOutputs struct {
	byName sync.Map // *accessOutput
}

// accessOutput is one destination. Neither opening it nor writing to it blocks the caller.
type accessOutput struct {
	log     *zap.Logger
	path    string // empty for a standard stream
	spool   spool.Spool
	file    *os.File              // nil while it cannot be opened; belongs to the spool's goroutine
	failure atomic.Pointer[error] // of the last attempt to open or write
}

// open returns the destination for the settings. A file is reopened, because it may have been moved.
func (all *accessOutputs) open(s *wire.AccessLogsConfig, log *zap.Logger) *accessOutput {
	fresh, name := &accessOutput{file: os.Stdout}, "stdout"
	switch s.Type {
	case "stderr":
		fresh.file, name = os.Stderr, "stderr"
	case "file":
		fresh.file, fresh.path, name = nil, s.Path, "file:"+s.Path
	}
	fresh.log = log.With(zap.String("destination", name))
	fresh.spool.Resumed = fresh.resumed
	stored, _ := all.byName.LoadOrStore(name, fresh)
	o := stored.(*accessOutput)
	if o.path != "" {
		o.spool.Do(func() { o.record(o.reopen()) })
	}
	return o
}

func (all *accessOutputs) flush() {
	var spools []*spool.Spool
	for _, o := range all.byName.Range {
		spools = append(spools, &o.(*accessOutput).spool)
	}
	spool.Flush(spools...)
}

// write queues a line, and calls dropped if the line is lost.
func (o *accessOutput) write(line []byte, dropped func()) {
	queued := o.spool.Add(cap(line), func() (err error) {
		if o.file == nil {
			err = o.reopen()
		}
		if err == nil {
			_, err = o.file.Write(line)
		}
		if o.record(err); err != nil {
			dropped()
		}
		return err
	})
	if !queued {
		dropped()
	}
}

func (o *accessOutput) reopen() error {
	next, err := os.OpenFile(o.path, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o640)
	if err != nil {
		return fmt.Errorf("AccessLogs.Path: %w", err)
	}
	if o.file != nil {
		_ = o.file.Close()
	}
	o.file = next
	return nil
}

// record logs the first of several consecutive errors.
func (o *accessOutput) record(err error) {
	if err == nil {
		o.failure.Store(nil)
	} else if failure := err; o.failure.Swap(&failure) == nil {
		o.log.Warn("cannot write the access log; its lines are dropped until the destination is writable", zap.Error(err))
	}
}

// resumed reports a gap in the proxy's log, because an access log has a fixed format.
func (o *accessOutput) resumed(dropped int) error {
	if err := o.failure.Load(); err != nil {
		return *err // postpones the report
	}
	o.log.Warn("dropped access log lines while the destination was stalled or failing", zap.Int("lines", dropped))
	return nil
}
