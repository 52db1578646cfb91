package rpc

import (
	"context"
	"errors"
	"strings"
	"time"

	"go.uber.org/zap/zapcore"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/actorkit/logformat"
	"github.com/actor-consul/consul/actors/lib/actorkit/msgtrace"
	"github.com/actor-consul/consul/actors/lib/util/wallclock"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/agentrpc"
	"github.com/actor-consul/consul/messages/wire"
)

// lostLinesLevel is the level of the line that reports lost lines.
const lostLinesLevel = zapcore.WarnLevel

// resubscribePause is the pause between two attempts to subscribe to the logs actor.
const resubscribePause = time.Second

// monitor streams the log, or a trace of messages, to a client.
type monitor struct {
	conn   *conn
	seq    uint64
	level  messages.LogLevel
	trace  *msgtrace.Filter // nil: it streams the log
	format func([]byte, messages.LogEntry) []byte

	ctx      context.Context // ends with the monitor
	stop     context.CancelFunc
	draining context.Context // never ends unless the client has set ReportStop

	// Only the goroutine of run uses these.
	filter  messages.LogFilter
	lastSeq uint64 // of the newest entry that was sent or lost
	lost    int    // lines that were lost since the last one that was sent
}

// line is a log entry for the goroutine that writes. That goroutine formats it, so that no time is
// spent on lines that are lost.
type line struct {
	monitor    *monitor
	lostBefore int // how many lines were lost before this one
	entry      messages.LogEntry
	lossOnly   bool  // report only the lost lines; there is no entry
	stopNotice bool  // send agentrpc.StopNotice instead
	failure    error // send this error instead, and stop the monitor
}

// startMonitor serves the monitor command.
func (c *conn) startMonitor(h agentrpc.RequestHeader) error {
	var q agentrpc.MonitorRequest
	if err := c.readBody(&q); err != nil {
		return err
	}
	level, err := logformat.ParseLevel(strings.TrimPrefix(q.LogLevel, agentrpc.FilteredLevel))
	if err != nil {
		return c.reply(h.Seq, errors.New(agentrpc.UnknownLogLevel+strings.ToUpper(q.LogLevel)))
	}
	m := &monitor{conn: c, seq: h.Seq, level: level, format: logformat.AppendText}
	if q.JSON {
		m.format = logformat.AppendJSON
	}
	return m.start(q.Filter, q.ReportStop)
}

// startTrace serves the command actor-trace.
func (c *conn) startTrace(h agentrpc.RequestHeader) error {
	var q agentrpc.TraceRequest
	if err := c.readBody(&q); err != nil {
		return err
	}
	filter := &msgtrace.Filter{Actors: q.Actors, All: q.All, ChildNames: c.srv.commands.readsChildNames()}
	m := &monitor{conn: c, seq: h.Seq, trace: filter, format: msgtrace.Text}
	if q.JSON {
		m.format = msgtrace.JSON
	}
	return m.start("", true)
}

// start responds to the monitor's request, and begins to stream.
func (m *monitor) start(filter string, reportStop bool) error {
	c := m.conn
	if c.monitor != nil {
		return c.reply(m.seq, errors.New(agentrpc.MonitorExists))
	}
	m.ctx, m.stop = context.WithCancel(c.ctx)
	sub, err := m.open(filter)
	if err != nil {
		m.stop()
		return c.reply(m.seq, err)
	}
	c.monitor, m.draining = m, context.Background()
	if reportStop {
		m.draining = c.srv.draining
		c.srv.monitors.Enter()
		context.AfterFunc(m.ctx, c.srv.monitors.Leave) // the client disconnects after the notice
	}
	err = c.reply(m.seq, nil)
	go m.run(sub)
	return err
}

// stopMonitor serves the stop command, which always succeeds. No line of the monitor is sent after
// its answer.
func (c *conn) stopMonitor(h agentrpc.RequestHeader) error {
	var q agentrpc.StopRequest
	if err := c.readBody(&q); err != nil {
		return err
	}
	if c.monitor != nil && c.monitor.seq == q.Stop {
		c.monitor.stop()
		c.monitor = nil
	}
	return c.reply(h.Seq, nil)
}

// open compiles the filter, if there is one, and subscribes.
func (m *monitor) open(expression string) (*messages.LogSubscription, error) {
	if expression != "" {
		filter, err := m.conn.srv.cfg.ParseLogFilter(m.ctx, expression)
		if err != nil {
			return nil, err
		}
		m.filter = filter
	}
	return m.subscribe()
}

func (m *monitor) subscribe() (*messages.LogSubscription, error) {
	if m.trace != nil {
		return m.conn.srv.cfg.Tracer.Subscribe(m.ctx, *m.trace)
	}
	ctx, cancel := context.WithTimeout(m.ctx, localTimeout)
	defer cancel()
	logs, request := m.conn.srv.cfg.Logs, &messages.SubscribeLogs{Level: m.level}
	sub, err := ask.Do(ctx, logs, request)
	if err != nil && ctx.Err() != nil {
		logs.Tell(&messages.CancelSubscribeLogs{Request: request})
	}
	return sub, err
}

// run is the goroutine of a monitor. When the logs actor restarts, the monitor subscribes again and
// continues after the last entry.
func (m *monitor) run(sub *messages.LogSubscription) {
	defer m.conn.recoverPanic()
	for m.forward(sub) {
		if m.draining.Err() != nil {
			m.sendStopNotice()
			return
		}
		if sub = m.resubscribe(); sub == nil {
			return
		}
	}
	m.unsubscribe(sub)
}

func (m *monitor) unsubscribe(sub *messages.LogSubscription) {
	if m.trace != nil {
		m.conn.srv.cfg.Tracer.Unsubscribe(sub.ID)
	} else {
		m.conn.srv.cfg.Logs.Tell(&messages.UnsubscribeLogs{ID: sub.ID})
	}
}

func (m *monitor) sendStopNotice() {
	select {
	case m.conn.lines <- line{monitor: m, lostBefore: m.lost, stopNotice: true}:
	case <-m.ctx.Done():
	}
}

// resubscribe retries until it has a subscription. It returns nil if the monitor ends before that.
func (m *monitor) resubscribe() *messages.LogSubscription {
	for {
		if sub, err := m.subscribe(); err == nil {
			return sub
		}
		if !wallclock.Pause(m.ctx, resubscribePause) {
			return nil
		}
	}
}

// forward sends the recent entries and then each new one, until the subscription is closed or the
// monitor ends. It returns true in the first case.
func (m *monitor) forward(sub *messages.LogSubscription) (closed bool) {
	// The logs actor delivers the remaining entries before it closes a subscription.
	defer context.AfterFunc(m.draining, func() { m.unsubscribe(sub) })()
	for _, e := range unseen(sub.Recent, m.lastSeq) {
		if !m.wants(e) {
			continue
		}
		select {
		case m.conn.lines <- m.line(e):
			m.lastSeq, m.lost = e.Seq, 0
		case <-m.ctx.Done():
			return false
		}
	}
	for {
		select {
		case u, open := <-sub.Entries:
			if !open {
				return true
			}
			m.forwardEntry(u)
		case m.lossLines() <- line{monitor: m, lostBefore: m.lost, lossOnly: true}:
			m.lost = 0
		case <-m.ctx.Done():
			return false
		}
	}
}

// forwardEntry sends an entry, or counts it as lost if the buffer is full.
func (m *monitor) forwardEntry(u messages.LogUpdate) {
	m.lost += u.Lost
	if u.Entry.Seq <= m.lastSeq || !m.wants(u.Entry) {
		return
	}
	m.lastSeq = u.Entry.Seq
	if m.trace != nil { // it arrives in batches, and has its own buffer
		select {
		case m.conn.lines <- m.line(u.Entry):
			m.lost = 0
		case <-m.ctx.Done():
		}
		return
	}
	select {
	case m.conn.lines <- m.line(u.Entry):
		m.lost = 0
	default:
		m.lost++
	}
}

// wants applies the filter. If the filter fails, the client receives the error as the stream's last record.
func (m *monitor) wants(e messages.LogEntry) bool {
	matches, err := m.filter.Match(e)
	if err == nil {
		return matches
	}
	select {
	case m.conn.lines <- line{monitor: m, failure: err}:
	case <-m.ctx.Done():
	}
	return false
}

func (m *monitor) line(e messages.LogEntry) line {
	return line{monitor: m, lostBefore: m.lost, entry: e}
}

// lossLines returns the channel for a report of lost lines, or nil if none are lost. A select never
// chooses a nil channel.
func (m *monitor) lossLines() chan<- line {
	if m.lost == 0 {
		return nil
	}
	return m.conn.lines
}

// encode writes the records of a line, unless its monitor has been stopped. It runs on the goroutine
// of writeLoop.
func (l line) encode(enc *agentrpc.Encoder, text []byte) ([]byte, error) {
	if l.monitor.ctx.Err() != nil {
		return text, nil
	}
	if !l.monitor.conn.srv.cfg.mayMonitor() {
		return text, wire.ErrPermissionDenied // closes the connection
	}
	h := &agentrpc.ResponseHeader{Seq: l.monitor.seq}
	if l.failure != nil {
		l.monitor.stop()
		h.Error = l.failure.Error()
		return text, enc.Encode(h, &agentrpc.LogRecord{})
	}
	if l.lostBefore > 0 {
		text = l.monitor.format(text[:0], lostLinesEntry(time.Now(), l.lostBefore))
		if err := enc.Encode(h, &agentrpc.LogRecord{Log: string(text)}); err != nil || l.lossOnly {
			return text, err
		}
	}
	if l.stopNotice {
		return text, enc.Encode(h, &agentrpc.LogRecord{Log: agentrpc.StopNotice})
	}
	text = l.monitor.format(text[:0], l.entry)
	return text, enc.Encode(h, &agentrpc.LogRecord{Log: string(text)})
}
