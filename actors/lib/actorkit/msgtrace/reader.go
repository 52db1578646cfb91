package msgtrace

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"reflect"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/util/wallclock"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/credentialrpc"
	"github.com/actor-consul/consul/messages/statusrpc"
)

const (
	// sortWindow is how long an event waits for those that began earlier. A message is often handled before the one that caused it is done.
	sortWindow = 20 * time.Millisecond
	// maxPending is how many events a reader can fall behind before it loses some. A restart of health causes three for each check.
	maxPending = 8192
)

// periodic lists the messages between actors that an idle agent repeats.
var periodic = []reflect.Type{
	reflect.TypeFor[*messages.SetCheckStatus](), reflect.TypeFor[*messages.GetRaftConfiguration](),
	reflect.TypeFor[*statusrpc.SetConditions](), reflect.TypeFor[*statusrpc.ObserveCondition](), reflect.TypeFor[*statusrpc.StoreReport](),
	reflect.TypeFor[*credentialrpc.Sync](), reflect.TypeFor[*messages.ConfirmLeader](), reflect.TypeFor[*messages.UpdateCoordinate](),
}

// Filter selects the messages of a trace.
type Filter struct {
	Actors     []string // the messages from or to these actors or their children; empty: all
	All        bool     // include the actors' internal messages, and the periodic ones even without Actors
	ChildNames bool     // see messages.ListActors
}

// reader is one trace. The tracer's lock protects pending and lost.
type reader struct {
	Filter
	tracer  *Tracer
	id      uint64
	closing chan struct{}

	pending []event
	lost    int
}

func (r *reader) add(e event) {
	selects := func(pid string) bool {
		name, _ := r.split(pid)
		return slices.Contains(r.Actors, name)
	}
	switch {
	case !r.All && (e.isInternal() || len(r.Actors) == 0 && slices.Contains(periodic, e.message)):
	case len(r.Actors) > 0 && !selects(e.receiver) && !selects(e.sender):
	case len(r.pending) >= maxPending:
		r.lost++
	default:
		r.pending = append(r.pending, e)
	}
}

// split returns the actor and the child in a PID's ID, such as "health" and "web$7" in "agent/health/web$7".
func (r *reader) split(pid string) (name, child string) {
	name, child, _ = strings.Cut(strings.TrimPrefix(pid, r.tracer.root+"/"), "/")
	return name, child
}

func (r *reader) describe(pid string) string {
	name, child := r.split(pid)
	if child != "" {
		return name + "/" + ChildName(child, r.ChildNames)
	}
	return name
}

// ChildName returns the check or service ID in a child's PID, such as "web" in "agent/health/web$7". The framework adds the suffix.
func ChildName(pid string, readable bool) string {
	if !readable {
		return "(hidden)"
	}
	name := pid[strings.LastIndex(pid, "/")+1:]
	subject, _ := url.PathUnescape(name[:max(strings.LastIndex(name, "$"), 0)]) // the parent has escaped it
	return cmp.Or(subject, "(unnamed)")
}

// deliver sends the events in the order in which they began.
func (r *reader) deliver(ctx context.Context, to chan<- messages.LogUpdate) {
	for last := false; !last; {
		last = len(r.closing) > 0
		if !wallclock.Pause(ctx, sortWindow) {
			return
		}
		events, lost := r.take(last)
		for _, e := range events {
			select {
			case to <- messages.LogUpdate{Entry: r.entry(e), Lost: lost}:
				lost = 0
			case <-ctx.Done():
				return
			}
		}
	}
}

// take removes the events that have waited for sortWindow, or all of them.
func (r *reader) take(all bool) (events []event, lost int) {
	r.tracer.mu.Lock()
	defer r.tracer.mu.Unlock()
	slices.SortStableFunc(r.pending, func(a, b event) int { return a.at.Compare(b.at) })
	n := slices.IndexFunc(r.pending, func(e event) bool { return !all && time.Since(e.at) < sortWindow })
	if n < 0 {
		n = len(r.pending)
	}
	if n > 0 {
		events, lost, r.pending, r.lost = r.pending[:n], r.lost, r.pending[n:], 0
	}
	return events, lost
}

func (r *reader) entry(e event) messages.LogEntry {
	l := line{Time: e.at, Sender: r.describe(e.sender), Receiver: r.describe(e.receiver), Message: strings.TrimPrefix(e.message.String(), "*"), Took: e.took}
	return messages.LogEntry{Seq: r.tracer.seq.Add(1), Time: e.at, Text: l.Message, Fields: []zap.Field{zap.Reflect("trace", l)}}
}

// line is an entry as JSON.
type line struct {
	Time     time.Time
	Sender   string        `json:",omitempty"`
	Receiver string        `json:",omitempty"`
	Message  string        `json:",omitempty"`
	Took     time.Duration `json:",omitempty"`
	Notice   string        `json:",omitempty"` // replaces the other fields, as when lines were lost
}

func lineOf(e messages.LogEntry) line {
	if len(e.Fields) == 0 { // it is not about a message
		return line{Time: e.Time, Notice: strings.Replace(e.Text, "log line", "line", 1)}
	}
	return e.Fields[0].Interface.(line)
}

// Text appends an entry as a line of text, without a line break.
func Text(to []byte, e messages.LogEntry) []byte {
	l := lineOf(e)
	to = l.Time.AppendFormat(to, "15:04:05.000000  ")
	if l.Notice != "" {
		return append(to, l.Notice...)
	}
	printable := func(name string) string { return strings.Trim(fmt.Sprintf("%q", name), `"`) } // users choose the names of child actors
	return fmt.Appendf(to, "%11s -> %-11s  %-30s  %v", printable(cmp.Or(l.Sender, "-")), printable(l.Receiver), l.Message, l.Took.Round(time.Microsecond))
}

// JSON appends an entry as a JSON object, without a line break.
func JSON(to []byte, e messages.LogEntry) []byte {
	raw, _ := json.Marshal(lineOf(e)) // it has only plain fields
	return append(to, raw...)
}
