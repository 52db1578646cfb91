package http

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap/zapcore"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/actorkit/logfield"
	"github.com/actor-consul/consul/actors/lib/actorkit/logformat"
	"github.com/actor-consul/consul/actors/lib/actorkit/msgtrace"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/agentrpc"
)

// resubscribeAfter is the pause between attempts to subscribe again, while the logs actor
// restarts.
const resubscribeAfter = 100 * time.Millisecond

// headersWithin limits how long a stream's headers wait for the logs actor. Clients block until they arrive.
const headersWithin = time.Second

// agentMonitor streams the log, the recent lines first, until the client closes the connection
// or the agent leaves.
func agentMonitor(r *request) (*answer, error) {
	level := zapcore.InfoLevel
	if name := r.param("loglevel"); name != "" {
		var err error
		if level, err = logformat.ParseLevel(name); err != nil {
			return nil, newError(http.StatusBadRequest, "Unknown log level: "+name)
		}
	}
	m := &monitor{api: r.api, level: level, format: logformat.AppendText, reportStop: r.flag("reportstop")}
	if r.flag("logjson") {
		m.format = logformat.AppendJSON
	} else if r.flag("showactor") {
		m.format = func(to []byte, e messages.LogEntry) []byte { return logformat.AppendText(to, withPrintedActor(e)) }
	}
	header := http.Header{"Content-Type": {typeText}}
	if expression := r.param("filter"); expression != "" {
		filter, err := r.api.cfg.ParseLogFilter(r.Context(), expression)
		if err != nil {
			return nil, newError(http.StatusBadRequest, err.Error())
		}
		m.filter = filter
		header.Set(agentrpc.FilteredHeader, "true")
	}
	return &answer{
		header: header,
		stream: func(w http.ResponseWriter) { m.run(r.Context(), w) },
	}, nil
}

// withPrintedActor returns the entry with the field actor in its text.
func withPrintedActor(e messages.LogEntry) messages.LogEntry {
	e.Fields = slices.Clone(e.Fields)
	for i, f := range slices.Backward(e.Fields) { // the last one counts, as in JSON
		if printed := logfield.Printed(f); printed.Key == "actor" {
			e.Fields[i] = printed
			break
		}
	}
	return e
}

// agentTrace streams a line for each message that an actor handles.
func agentTrace(r *request) (*answer, error) {
	filter := &msgtrace.Filter{Actors: r.query["actor"], All: r.flag("all"), ChildNames: acl.ReadsRegistrations(r.rights(), r.api.cfg.Facts.NodeName)}
	if err := r.api.cfg.Tracer.Check(filter.Actors...); err != nil {
		return nil, err
	}
	m := &monitor{api: r.api, trace: filter, format: msgtrace.Text, reportStop: r.flag("reportstop")}
	if r.flag("logjson") {
		m.format = msgtrace.JSON
	}
	return &answer{header: http.Header{"Content-Type": {typeText}}, stream: func(w http.ResponseWriter) { m.run(r.Context(), w) }}, nil
}

// monitor is one stream of the log, or one trace.
type monitor struct {
	api        *api
	level      messages.LogLevel
	trace      *msgtrace.Filter // nil: it streams the log
	format     func([]byte, messages.LogEntry) []byte
	filter     messages.LogFilter
	reportStop bool

	out     http.ResponseWriter
	control *http.ResponseController
	seen    uint64 // Seq of the last entry written
	line    []byte
}

// run writes until ctx ends, the agent leaves, or the client closes the connection. After a
// restart of the logs actor, it subscribes again and continues after the last entry written.
func (m *monitor) run(ctx context.Context, w http.ResponseWriter) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if m.reportStop || m.trace != nil { // the last lines are still in a buffer at the drain
		m.api.monitors.Enter()
		defer m.api.monitors.Leave()
	} else {
		defer context.AfterFunc(m.api.draining, cancel)()
	}

	m.out, m.control = w, http.NewResponseController(w)
	defer func() { _ = m.control.SetWriteDeadline(time.Time{}) }() // an error means that the connection is closed
	for first := true; ctx.Err() == nil; first = false {
		subscribe := m.subscribe
		if first {
			subscribe = m.subscribeAndSendHeaders
		}
		sub, unsubscribe, err := subscribe(ctx)
		if first && errors.Is(err, messages.ErrOverloaded) {
			fmt.Fprintln(w, err)
			return
		}
		if err != nil && m.trace != nil {
			_ = errors.Join(m.writeFailure(err), m.flush()) // the stream ends either way
			return
		}
		if err != nil {
			pause(ctx, resubscribeAfter)
			continue
		}
		stop := context.AfterFunc(m.api.draining, unsubscribe) // the logs actor first delivers the remaining entries
		err = m.follow(ctx, sub)
		stop()
		unsubscribe()
		if err != nil {
			return
		}
		if m.reportStop && m.api.stopping.Load() {
			fmt.Fprintln(w, agentrpc.StopNotice)
			_ = m.flush() // the stream ends either way
			return
		}
		if m.trace != nil {
			return
		}
	}
}

// subscribeAndSendHeaders does not wait for the first line, which may come much later. The status is 429 if there are too many streams.
func (m *monitor) subscribeAndSendHeaders(ctx context.Context) (sub *messages.LogSubscription, unsubscribe func(), err error) {
	var once sync.Once
	send := func(status int) {
		once.Do(func() {
			if status == http.StatusTooManyRequests {
				m.out.Header().Set("Retry-After", "1")
			}
			m.out.WriteHeader(status)
			_ = m.flush() // a broken connection also fails the next write, and ends ctx
		})
	}
	late := time.AfterFunc(headersWithin, func() { send(http.StatusOK) })
	defer late.Stop()

	sub, unsubscribe, err = m.subscribe(ctx)
	if errors.Is(err, messages.ErrOverloaded) {
		send(http.StatusTooManyRequests)
	} else {
		send(http.StatusOK)
	}
	return sub, unsubscribe, err
}

func (m *monitor) subscribe(ctx context.Context) (sub *messages.LogSubscription, unsubscribe func(), err error) {
	if m.trace != nil {
		sub, err = m.api.cfg.Tracer.Subscribe(ctx, *m.trace)
		return sub, func() { m.api.cfg.Tracer.Unsubscribe(sub.ID) }, err
	}
	request := &messages.SubscribeLogs{Level: m.level}
	sub, err = ask.Do(ctx, m.api.cfg.Logs, request)
	if err != nil && ctx.Err() != nil {
		m.api.cfg.Logs.Tell(&messages.CancelSubscribeLogs{Request: request})
	}
	return sub, sync.OnceFunc(func() { m.api.cfg.Logs.Tell(&messages.UnsubscribeLogs{ID: sub.ID}) }), err
}

// follow writes the entries of one subscription. It returns nil when the subscription ends, and
// an error when ctx ends or a write fails.
func (m *monitor) follow(ctx context.Context, sub *messages.LogSubscription) error {
	for _, e := range sub.Recent {
		if err := m.writeEntry(e); err != nil {
			return err
		}
	}
	for {
		if err := m.flush(); err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case update, open := <-sub.Entries:
			if !open {
				return nil
			}
			if err := m.writeUpdates(update, sub.Entries); err != nil {
				return err
			}
		}
	}
}

// writeUpdates writes an update and those that are waiting behind it, before the next flush.
func (m *monitor) writeUpdates(update messages.LogUpdate, more <-chan messages.LogUpdate) error {
	for {
		if err := m.writeUpdate(update); err != nil {
			return err
		}
		select {
		case next, open := <-more:
			if !open {
				return m.flush() // follow notices the end of the subscription, too
			}
			update = next
		default:
			return nil
		}
	}
}

// writeUpdate writes an entry. If entries before it were dropped because the client reads too
// slowly, it first writes a line with their number.
func (m *monitor) writeUpdate(u messages.LogUpdate) error {
	if u.Lost > 0 {
		lost := messages.LogEntry{
			Time: time.Now(), Level: zapcore.WarnLevel, Logger: Name,
			Text: fmt.Sprintf("%d log lines were dropped because this client reads too slowly", u.Lost),
		}
		if err := m.writeLine(lost); err != nil {
			return err
		}
	}
	return m.writeEntry(u.Entry)
}

// writeEntry writes an entry, unless the filter excludes it, or it was written before the logs actor restarted.
func (m *monitor) writeEntry(e messages.LogEntry) error {
	if e.Seq <= m.seen {
		return nil
	}
	m.seen = e.Seq
	matches, err := m.filter.Match(e)
	if err != nil {
		return errors.Join(err, m.writeFailure(err), m.flush())
	}
	if !matches {
		return nil
	}
	return m.writeLine(e)
}

// writeFailure tells the client why its stream closes.
func (m *monitor) writeFailure(reason error) error {
	text := agentrpc.FailureNotice + reason.Error()
	if !m.reportStop {
		return m.writeLine(messages.LogEntry{Time: time.Now(), Level: zapcore.ErrorLevel, Logger: Name, Text: text})
	}
	_, err := fmt.Fprintln(m.out, text)
	return err
}

func (m *monitor) writeLine(e messages.LogEntry) error {
	m.extendDeadline()
	m.line = append(m.format(m.line[:0], e), '\n')
	_, err := m.out.Write(m.line)
	return err
}

func (m *monitor) flush() error {
	m.extendDeadline()
	return m.control.Flush()
}

// extendDeadline allows WriteTimeout for the next write.
func (m *monitor) extendDeadline() {
	_ = m.control.SetWriteDeadline(time.Now().Add(m.api.cfg.Limits.WriteTimeout)) // if this fails, the write fails, too
}

// pause waits for d or until ctx ends.
func pause(ctx context.Context, d time.Duration) {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
	case <-ctx.Done():
	}
}
