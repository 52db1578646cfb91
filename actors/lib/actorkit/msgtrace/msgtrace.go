// Package msgtrace streams the messages that an agent's actors handle, for `consul actors trace`. It records a message's type, never its
// contents. A trace has the form of a log subscription, so the listeners stream it as they stream the log. See "Tracing" in
// docs/design/overview.md.
package msgtrace

import (
	"context"
	"fmt"
	"go/token"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/messages"
)

// maxReaders equals the log's limit.
const maxReaders = 64

// Tracer passes the handled messages on to its readers. Any goroutine may use it. A nil Tracer traces nothing.
type Tracer struct {
	root   string   // the supervisor's name, with which every PID begins
	actors []string // see SetActors

	active atomic.Bool // there is a reader
	seq    atomic.Uint64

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
	tracer *Tracer
	event  event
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
	return Span{t, event{at: time.Now(), sender: ask.Sender(ctx), receiver: ctx.Self().Id, message: reflect.TypeOf(ctx.Message())}}
}

// End records the span. It never waits for a reader.
func (s Span) End() {
	if s.tracer == nil {
		return
	}
	s.event.took = time.Since(s.event.at)
	s.tracer.mu.Lock()
	defer s.tracer.mu.Unlock()
	for _, r := range s.tracer.readers {
		r.add(s.event)
	}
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
