package mailbox_test

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/actorkit/mailbox"
)

// A step runs in the actor's Receive. If it sleeps, the timers that fire meanwhile leave their messages in the mailbox.
type step func(ctx actor.Context, timer *mailbox.Timer)

func set(delay time.Duration, msg any) step {
	return func(ctx actor.Context, timer *mailbox.Timer) { timer.Set(ctx, delay, msg) }
}

func setDate(in, pause time.Duration, msg string) step {
	return func(ctx actor.Context, timer *mailbox.Timer) { timer.SetDate(ctx, time.Now().Add(in), pause, msg) }
}

func after(delay time.Duration, msg string) step {
	return func(ctx actor.Context, _ *mailbox.Timer) { mailbox.After(ctx, delay, msg) }
}

func stop(_ actor.Context, timer *mailbox.Timer)    { timer.Stop() }
func busy(actor.Context, *mailbox.Timer)            { time.Sleep(2 * time.Second) }
func crash(actor.Context, *mailbox.Timer)           { panic("crash") }
func stopActor(ctx actor.Context, _ *mailbox.Timer) { ctx.Stop(ctx.Self()) }
func report(ctx actor.Context, timer *mailbox.Timer) {
	ctx.Send(ctx.Self(), fmt.Sprint("pending: ", timer.Pending()))
}

// slowChild spawns a child that delays its parent's stop. The parent keeps receiving messages until the child has stopped.
func slowChild(ctx actor.Context, _ *mailbox.Timer) {
	ctx.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
		if _, ok := ctx.Message().(*actor.Stopping); ok {
			time.Sleep(time.Minute)
		}
	}))
}

// later runs a step in a separate message.
func later(s step) step {
	return func(ctx actor.Context, _ *mailbox.Timer) { ctx.Send(ctx.Self(), s) }
}

func TestTimer(t *testing.T) {
	const s = time.Second
	for _, c := range []struct {
		name  string
		steps []step
		want  []string
	}{
		{"fires once", []step{set(s, "a")}, []string{"1s a"}},
		{"no delay", []step{set(-s, "a")}, []string{"0s a"}},
		{"zero value", []step{stop, report}, []string{"0s pending: false"}},
		{"set again", []step{set(s, "a"), set(3*s, "b")}, []string{"3s b"}},
		{"set again after firing", []step{set(s, "a"), busy, set(s, "b")}, []string{"3s b"}},
		{"set by its own message", []step{set(s, set(s, "a"))}, []string{"2s a"}},
		{"stopped", []step{set(s, "a"), stop, report}, []string{"0s pending: false"}},
		{"stopped after firing", []step{set(s, "a"), busy, stop}, nil},
		{"set after a stop", []step{set(s, "a"), stop, set(s, "b")}, []string{"1s b"}},
		{"pending in the mailbox", []step{set(s, "a"), busy, report}, []string{"2s a", "2s pending: true"}},
		{"not pending in its handler", []step{set(s, step(report))}, []string{"1s pending: false"}},
		{"independent", []step{after(s, "a"), after(2*s, "b"), set(s, "c"), stop}, []string{"1s a", "2s b"}},
		{"date", []step{setDate(time.Minute, s, "a")}, []string{"1m0s a"}},
		{"date in the past", []step{setDate(-time.Minute, s, "a")}, []string{"1s a"}},
		{"date stopped after firing", []step{setDate(s, 0, "a"), busy, stop}, nil},
		{"restart", []step{set(s, "a"), after(s, "b"), setDate(24*time.Hour, 0, "c"), crash}, nil},
		{"restart after firing", []step{set(s, "a"), busy, crash}, nil},
		{"set after a restart", []step{set(s, "a"), later(set(2*s, "b")), crash}, []string{"2s b"}},
		{"actor stops", []step{set(s, "a"), after(s, "b"), setDate(24*time.Hour, 0, "c"), stopActor}, nil},
		{"actor is stopping", []step{slowChild, set(s, "a"), busy, stopActor}, nil},
		{"set while the actor is stopping", []step{slowChild, later(set(s, "a")), later(report), stopActor}, []string{"0s pending: false"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				if got := run(t, c.steps); !slices.Equal(got, c.want) {
					t.Errorf("received %q, want %q", got, c.want)
				}
			})
		})
	}
}

// run returns the strings that an actor receives after the steps, and any dead letters.
func run(t *testing.T, steps []step) []string {
	t.Helper()
	sys, start := actortest.System(t), time.Now()
	events := make(chan string, 10)
	sys.EventStream.Subscribe(func(event any) {
		if _, ok := event.(*actor.DeadLetterEvent); ok && time.Since(start) < time.Hour {
			events <- "dead letter"
		}
	})
	produce := func() actor.Actor {
		var timer mailbox.Timer
		return actor.ReceiveFunc(func(ctx actor.Context) {
			switch msg := ctx.Message().(type) {
			case step:
				msg(ctx, &timer)
			case string:
				events <- fmt.Sprint(time.Since(start), " ", msg)
			}
		})
	}
	pid := sys.Root.Spawn(mailbox.Props(produce))
	sys.Root.Send(pid, step(func(ctx actor.Context, timer *mailbox.Timer) {
		for _, s := range steps {
			s(ctx, timer)
		}
	}))
	time.Sleep(time.Hour)
	sys.Root.Stop(pid)
	var got []string
	for len(events) > 0 {
		got = append(got, <-events)
	}
	return got
}
