// Package msgtrace streams the messages that an agent's actors handle, for `consul actors trace`. It records a message's type, never its
// contents. A trace has the form of a log subscription, so the listeners stream it as they stream the log. See "Tracing" in
// docs/design/overview.md.
package msgtrace

import (
	"bytes"
	"context"
	"fmt"
	"go/token"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/actor-consul/consul/messages"
)

const (
	// maxReaders equals the log's limit.
	maxReaders = 64
	// senderHeader is the envelope's header that holds the ID of the sender's PID.
	senderHeader = "trace-sender"
)

// Tracer passes the handled messages on to its readers. Any goroutine may use it. A nil Tracer traces nothing.
type Tracer struct {
	root   string   // the supervisor's name, with which every PID begins
	actors []string // see SetActors

	active  atomic.Bool // there is a reader
	running sync.Map    // by goroutine: the ID of the PID whose message it is handling
	seq     atomic.Uint64

	mu      sync.Mutex
	readers []*reader
}

// New returns the Tracer for the actors below a supervisor.
func New(root string) *Tracer { return &Tracer{root: root} }

// SetActors records the names of the supervisor's children. Call it before they start.
func (t *Tracer) SetActors(names []string) { t.actors = names }

// Check returns an error that lists the actors, unless all names are among them.
func (t *Tracer) Check(names ...string) error {
	for _, name := range names {
		if name != t.root && !slices.Contains(t.actors, name) {
			return fmt.Errorf("%w %.64q; this agent has %s. For a check or a proxy, name its parent", messages.ErrUnknownActor, name, strings.Join(t.actors, ", "))
		}
	}
	return nil
}

// Span is the handling of one message. It is empty while there is no reader.
type Span struct {
	tracer    *Tracer
	goroutine string
	event     event
}

// event is a handled message. Sender and receiver are the IDs of PIDs.
type event struct {
	at               time.Time
	took             time.Duration
	sender, receiver string
	message          reflect.Type
}

// isInternal reports whether only the receiver's own package can have sent the message, as its timers and goroutines do.
func (e event) isInternal() bool {
	t := e.message
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return !token.IsExported(t.Name())
}

// Begin starts the span of an actor's current message.
func (t *Tracer) Begin(ctx actor.Context) Span {
	if t == nil || !t.active.Load() || ctx.Message() == nil {
		return Span{}
	}
	e := event{receiver: ctx.Self().Id, message: reflect.TypeOf(ctx.Message())}
	if sender := ctx.Sender(); sender != nil {
		e.sender = sender.Id
	} else if header := ctx.MessageHeader(); header != nil {
		e.sender = header.Get(senderHeader)
	}
	goroutine := currentGoroutine()
	t.running.Store(goroutine, e.receiver)
	e.at = time.Now()
	return Span{t, goroutine, e}
}

// End records the span. It never waits for a reader.
func (s Span) End() {
	if s.tracer == nil {
		return
	}
	s.event.took = time.Since(s.event.at)
	s.tracer.running.Delete(s.goroutine)
	s.tracer.mu.Lock()
	defer s.tracer.mu.Unlock()
	for _, r := range s.tracer.readers {
		r.add(s.event)
	}
}

// currentGoroutine returns the number of the calling goroutine, which Go shows only in a stack trace.
func currentGoroutine() string {
	trace := make([]byte, 32)
	number, _, _ := bytes.Cut(trace[:runtime.Stack(trace, false)], []byte(" ["))
	return string(number)
}

// Mailbox returns a mailbox that records the actor that sends each message during a trace.
func (t *Tracer) Mailbox(inner actor.Mailbox) actor.Mailbox { return &mailbox{inner, t} }

type mailbox struct {
	actor.Mailbox
	tracer *Tracer
}

// PostUserMessage implements actor.Mailbox. It runs on the sender's goroutine.
func (m *mailbox) PostUserMessage(msg any) {
	if _, wrapped := msg.(*actor.MessageEnvelope); !wrapped && m.tracer.active.Load() {
		if sender, ok := m.tracer.running.Load(currentGoroutine()); ok {
			envelope := actor.WrapEnvelope(msg)
			envelope.SetHeader(senderHeader, sender.(string))
			msg = envelope
		}
	}
	m.Mailbox.PostUserMessage(msg)
}

// Subscribe starts a trace, which lasts until ctx ends or Unsubscribe is called. Format its entries with Text or JSON.
func (t *Tracer) Subscribe(ctx context.Context, filter Filter) (*messages.LogSubscription, error) {
	if err := t.Check(filter.Actors...); err != nil {
		return nil, err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.readers) >= maxReaders {
		return nil, fmt.Errorf("%w: %d traces are running; stop one", messages.ErrOverloaded, maxReaders)
	}
	entries := make(chan messages.LogUpdate)
	r := &reader{Filter: filter, tracer: t, id: t.seq.Add(1), closing: make(chan struct{}, 1)}
	t.readers = append(t.readers, r)
	t.active.Store(true)
	go func() {
		defer close(entries)
		defer t.remove(r)
		r.deliver(ctx, entries)
	}()
	begun := messages.LogEntry{Seq: r.id, Time: time.Now(), Text: "the trace has begun"}
	return &messages.LogSubscription{ID: r.id, Recent: []messages.LogEntry{begun}, Entries: entries}, nil
}

// Unsubscribe closes a trace after its remaining entries.
func (t *Tracer) Unsubscribe(id uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, r := range t.readers {
		if r.id == id && len(r.closing) == 0 {
			r.closing <- struct{}{}
		}
	}
}

func (t *Tracer) remove(r *reader) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.readers = slices.DeleteFunc(t.readers, func(other *reader) bool { return other == r })
	t.active.Store(len(t.readers) > 0)
}
