package logs

import (
	"io"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/actorkit/logformat"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/statusrpc"
)

// Options configures NewLogger.
type Options struct {
	Level zapcore.Level // for the sinks; see logformat.ParseLevel
	JSON  bool          // write JSON objects, one per line, instead of text
	Sinks []io.Writer   // each receives every line in one call of Write; may be empty

	Syslog EntryWriter // receives every entry of the sinks; optional. An embedded agent passes its caller's logger here.

	Destinations *Destinations // that created the sinks, so that the actor can report dropped lines; optional
}

// EntryWriter is an output that formats the entries itself. It is called by one goroutine at a time.
type EntryWriter interface {
	WriteEntry(e *messages.LogEntry) error
}

// NewLogger returns the agent's root logger and its Control. It starts no goroutine
// and needs no actor. The sinks must not block; see Destinations.
//
// If writing to a sink fails, zap reports that on standard error, once until the sink
// works again.
func NewLogger(o Options) (*zap.Logger, *Control) {
	c := &Control{sink: sink{json: o.JSON}, destinations: o.Destinations, errors: recentErrors{}}
	for _, w := range o.Sinks {
		c.sink.outs = append(c.sink.outs, &output{w: w})
	}
	if o.Syslog != nil {
		c.sink.outs = append(c.sink.outs, &output{entries: o.Syslog})
	}
	c.queue.entries = newLevelRings(queueSize)
	c.level.Store(int32(o.Level))
	c.subscribers.Store(noSubscribers)
	c.updateFloor()
	return zap.New(&core{Control: c}), c
}

// noSubscribers is a level above that of every entry.
const noSubscribers = math.MaxInt8

// Control controls a root logger: the agent sets the level of the sinks with it, and
// the actor reads the queue. Its methods are safe for concurrent use.
type Control struct {
	floor       atomic.Int32 // the lowest level that the sinks, the queue or a subscriber needs
	level       atomic.Int32 // of the sinks
	subscribers atomic.Int32 // the lowest level of a subscriber, or noSubscribers
	change      sync.Mutex   // held while floor is computed from level and subscribers

	destinations *Destinations // may be nil

	counting sync.Mutex // held while errors is used
	errors   recentErrors

	sink  sink
	queue queue
	ids   atomic.Uint64 // the last subscription ID; here because it must survive a restart of the actor
}

// Level returns the level of the sinks.
func (c *Control) Level() zapcore.Level { return zapcore.Level(c.level.Load()) }

// SetLevel changes the level of the sinks.
func (c *Control) SetLevel(l zapcore.Level) {
	c.level.Store(int32(l))
	c.updateFloor()
}

// RecentErrors summarizes the error lines of the last minutes, whatever the level of the sinks.
func (c *Control) RecentErrors() []statusrpc.LoggedErrors {
	c.counting.Lock()
	defer c.counting.Unlock()
	return condition.BoundErrors(c.errors.current(time.Now()))
}

func (c *Control) countError(e messages.LogEntry) {
	c.counting.Lock()
	defer c.counting.Unlock()
	c.errors.add(e)
}

// attach sets the address of the actor.
func (c *Control) attach(to ask.Own) { c.queue.attach(to) }

// setSubscriberLevel sets the lowest level that a subscriber has asked for, if there are
// subscribers.
func (c *Control) setSubscriberLevel(level zapcore.Level, subscribers bool) {
	if subscribers {
		c.subscribers.Store(int32(level))
	} else {
		c.subscribers.Store(noSubscribers)
	}
	c.updateFloor()
	c.queue.setSubscribers(subscribers)
}

// updateFloor computes the floor. It is at most DEBUG, since the actor keeps all
// entries from DEBUG upwards.
func (c *Control) updateFloor() {
	c.change.Lock()
	defer c.change.Unlock()
	c.floor.Store(min(c.level.Load(), c.subscribers.Load(), int32(zapcore.DebugLevel)))
}

// core writes entries to the sinks and to the queue.
type core struct {
	*Control
	with   []zapcore.Field // as logformat.AppendFrozen returns them
	prefix string          // for the keys of further fields, from zap.Namespace
}

var _ zapcore.Core = (*core)(nil)

// Enabled implements zapcore.LevelEnabler. For an entry below the floor, this is all
// that is executed.
func (c *core) Enabled(l zapcore.Level) bool { return int32(l) >= c.floor.Load() }

// Heard reports whether a sink or a subscriber gets entries of a level at this moment. Code that logs each
// request asks it first. Otherwise these lines would soon be the only recent ones.
func (c *core) Heard(l zapcore.Level) bool {
	return int32(l) >= min(c.level.Load(), c.subscribers.Load())
}

// Level returns the lowest enabled level, for zapcore.LevelOf.
func (c *core) Level() zapcore.Level { return zapcore.Level(c.floor.Load()) }

// With implements zapcore.Core.
func (c *core) With(fields []zapcore.Field) zapcore.Core {
	own, prefix := c.join(fields)
	return &core{Control: c.Control, with: own, prefix: prefix}
}

// Check implements zapcore.Core.
func (c *core) Check(e zapcore.Entry, ce *zapcore.CheckedEntry) *zapcore.CheckedEntry {
	if c.Enabled(e.Level) {
		return ce.AddCore(e, c)
	}
	return ce
}

// Write implements zapcore.Core.
func (c *core) Write(e zapcore.Entry, fields []zapcore.Field) error {
	if e.Stack != "" {
		fields = append(fields[:len(fields):len(fields)], zap.String("stack", e.Stack))
	}
	entry := messages.LogEntry{
		Time:   e.Time,
		Level:  e.Level,
		Logger: e.LoggerName,
		Text:   logformat.Clip(e.Message),
		Fields: c.with,
	}
	if len(fields) > 0 {
		entry.Fields, _ = c.join(fields)
	}
	if e.Level >= zapcore.ErrorLevel {
		c.countError(entry)
	}
	if l := int32(e.Level); l >= int32(zapcore.DebugLevel) || l >= c.subscribers.Load() {
		c.queue.put(entry)
	}
	if int32(e.Level) < c.level.Load() {
		return nil
	}
	return c.sink.write(&entry)
}

// Sync implements zapcore.Core.
func (c *core) Sync() error { return c.sink.sync() }

// join returns the fields of the core, followed by more in the form of logformat.AppendFrozen.
func (c *core) join(more []zapcore.Field) ([]zapcore.Field, string) {
	all := make([]zapcore.Field, len(c.with), len(c.with)+len(more))
	copy(all, c.with)
	return logformat.AppendFrozen(all, c.prefix, more)
}
