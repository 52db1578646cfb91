package supervisor

import (
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/actorkit/msgtrace"
	"github.com/actor-consul/consul/messages"
)

// startTraced starts two actors. For each JoinPool, "a" sends "b" a SetTags, and then stays busy for a millisecond.
func startTraced(t *testing.T) (tracer *msgtrace.Tracer, a ask.Own) {
	sys := actortest.System(t)
	a, b := ask.At[any](sys, sys.NewLocalPID(path("a"))), ask.At[any](sys, sys.NewLocalPID(path("b")))
	forward := actor.ReceiveFunc(func(ctx actor.Context) {
		switch ctx.Message().(type) {
		case *actor.Started:
			ctx.Request(ctx.Parent(), &messages.Ready{})
		case *messages.JoinPool:
			time.Sleep(time.Microsecond)
			b.From(ctx.Self()).Tell(&messages.SetTags{Set: map[string]string{"secret": "s3cret"}})
			time.Sleep(time.Millisecond)
		}
	})
	tracer = msgtrace.New(Name)
	children := []child{{name: "a", produce: func() actor.Actor { return forward }}, {name: "b", produce: testActor{}.produce}}
	agent, err := startTree(t.Context(), sys, children, treeOptions{log: zap.NewNop(), tracer: tracer})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { agent.Stop(); <-agent.Done() })
	synctest.Wait()
	return tracer, a
}

func TestTrace(t *testing.T) {
	const join, tags = "- -> a messages.JoinPool 1.001ms", "a -> b messages.SetTags 0s"
	const internal, periodic = "- -> a supervisor.advanceDue 0s", "- -> a messages.SetCheckStatus 0s"
	for name, tt := range map[string]struct {
		filter msgtrace.Filter
		want   []string
	}{
		"default":  {want: []string{join, tags}},
		"receiver": {msgtrace.Filter{Actors: []string{"b"}}, []string{tags}},
		"sender":   {msgtrace.Filter{Actors: []string{"a"}}, []string{join, tags, periodic}},
		"all":      {msgtrace.Filter{All: true}, []string{join, tags, internal, periodic}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				tracer, a := startTraced(t)
				sub, err := tracer.Subscribe(t.Context(), tt.filter)
				if err != nil {
					t.Fatal(err)
				}
				for _, msg := range []any{&messages.JoinPool{}, &advanceDue{}, &messages.SetCheckStatus{}} {
					a.Tell(msg)
				}
				tracer.Unsubscribe(sub.ID)
				var got []string
				for u := range sub.Entries {
					got = append(got, strings.Join(strings.Fields(string(msgtrace.Text(nil, u.Entry)))[1:], " "))
				}
				if !slices.Equal(got, tt.want) {
					t.Errorf("the trace is %q, want %q", got, tt.want)
				}
			})
		})
	}
}

func TestSlowReaderOfTrace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tracer, a := startTraced(t)
		sub, _ := tracer.Subscribe(t.Context(), msgtrace.Filter{})
		const sent = 20_000
		for range sent {
			a.Tell(&messages.SetTags{})
		}
		if _, err := ask.Do(t.Context(), a, &checkResponsive{}); err != nil { // a blocked actor would be a deadlock
			t.Fatal(err)
		}
		tracer.Unsubscribe(sub.ID)
		lines, lost := 0, 0
		for u := range sub.Entries {
			lines, lost = lines+1, lost+u.Lost
		}
		if lost == 0 || lines+lost != sent {
			t.Errorf("%d lines, and %d reported as lost, for %d messages", lines, lost, sent)
		}
	})
}

func TestEndedTraceCostsNothing(t *testing.T) {
	tracer := msgtrace.New(Name)
	ctx, cancel := context.WithCancel(t.Context())
	sub, _ := tracer.Subscribe(ctx, msgtrace.Filter{})
	cancel()
	<-sub.Entries
	g := guarded(func() actor.Actor { return actor.ReceiveFunc(func(actor.Context) {}) }, zap.NewNop(), &activity{tracer: tracer})()
	var handling actor.Context = messageContext{msg: &messages.SetTags{}}
	if allocations := testing.AllocsPerRun(100, func() { g.Receive(handling) }); allocations > 0 {
		t.Errorf("a message needs %v allocations", allocations)
	}
}

type messageContext struct {
	actor.Context
	msg any
}

func (c messageContext) Message() any     { return c.msg }
func (c messageContext) Self() *actor.PID { return nil }
