package supervisor

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/messages"
)

// testActor is an actor that fails in the ways that its fields say.
type testActor struct {
	failStart   error         // reports that it cannot start
	panicStart  bool          // panics at each start
	silent      bool          // never reports that it is ready
	advances    int           // times that it advances before it is ready, each almost startBudget after the last
	panicOnStop bool          // panics while it stops
	hangOnStop  time.Duration // takes this long to stop
}

// echo is a request to a testActor.
type echo struct {
	messages.ToSelf
	messages.Asked[string]
}

// hang makes a testActor handle no other message for a time.
type hang struct{ d time.Duration }

func (p testActor) produce() actor.Actor {
	return actor.ReceiveFunc(func(ctx actor.Context) {
		switch msg := ctx.Message().(type) {
		case *actor.Started:
			switch {
			case p.panicStart:
				panic("cannot stand")
			case p.failStart != nil:
				ctx.Request(ctx.Parent(), &messages.StartFailed{Err: p.failStart})
			case p.advances > 0:
				p.advance(ctx, p.advances)
			case !p.silent:
				ctx.Request(ctx.Parent(), &messages.Ready{})
			}
		case *actor.Stopping:
			if p.panicOnStop {
				panic("fell on the way out")
			}
			time.Sleep(p.hangOnStop)
		case *hang:
			time.Sleep(msg.d)
		case *advanceDue:
			p.advance(ctx, msg.left)
		case *echo:
			msg.Answer("here")
		}
	})
}

// advanceDue makes a testActor report that its start has advanced, or that it is ready.
type advanceDue struct{ left int }

func (p testActor) advance(ctx actor.Context, left int) {
	if left == 0 {
		if !p.silent {
			ctx.Request(ctx.Parent(), &messages.Ready{})
		}
		return
	}
	ctx.Request(ctx.Parent(), &messages.StartAdvanced{Doing: "counting"})
	root, self := ctx.ActorSystem().Root, ctx.Self()
	time.AfterFunc(startBudget-time.Second, func() { root.Send(self, &advanceDue{left - 1}) })
}

// testTree is a tree of test actors. It records the events.
type testTree struct {
	t      *testing.T
	sys    *actor.ActorSystem
	trace  chan string
	server serverRole
}

func newTestTree(t *testing.T) *testTree {
	return &testTree{t: t, sys: actortest.System(t), trace: make(chan string, 1000)}
}

func (w *testTree) start(children ...child) (*Agent, error) {
	return startTree(w.t.Context(), w.sys, children, treeOptions{
		log:    zap.NewNop(),
		server: w.server,
		trace:  func(e Event) { w.trace <- strings.TrimSpace(fmt.Sprintf("%s %s", e.Kind, e.Actor)) },
	})
}

// events returns the events since the last call.
func (w *testTree) events() []string {
	var all []string
	for len(w.trace) > 0 {
		all = append(all, <-w.trace)
	}
	return all
}

func (w *testTree) at(name string) ask.Own {
	return ask.At[any](w.sys, w.sys.NewLocalPID(path(name))).From(w.sys.NewLocalPID("test"))
}

// TestStop checks the order in which actors are stopped.
func TestStop(t *testing.T) {
	tests := []struct {
		name  string
		b     testActor
		again bool // stop twice
		want  []string
		err   string
	}{
		{
			name: "backwards",
			want: []string{"stopping c", "stopped c", "stopping b", "stopped b", "stopping a", "stopped a", "ended"},
		},
		{
			name: "panic_while_stopping",
			b:    testActor{panicOnStop: true},
			want: []string{"stopping c", "stopped c", "stopping b", "stopped b", "stopping a", "stopped a", "ended"},
		},
		{
			name: "hanging_actor_is_left_behind",
			b:    testActor{hangOnStop: stopBudget + time.Second},
			want: []string{"stopping c", "stopped c", "stopping b", "overdue b", "stopping a", "stopped a", "ended"},
			err:  "did not stop in time: b",
		},
		{
			name: "slow_actor_is_waited_for",
			b:    testActor{hangOnStop: stopBudget - time.Second},
			want: []string{"stopping c", "stopped c", "stopping b", "stopped b", "stopping a", "stopped a", "ended"},
		},
		{
			name:  "a_second_stop_changes_nothing",
			again: true,
			want:  []string{"stopping c", "stopped c", "stopping b", "stopped b", "stopping a", "stopped a", "ended"},
		},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newTestTree(t)
				a, err := w.start(
					child{name: "a", policy: oneForOne, produce: testActor{}.produce},
					child{name: "b", policy: oneForOne, produce: tt.b.produce},
					child{name: "c", policy: oneForOne, produce: testActor{}.produce},
				)
				if err != nil {
					t.Fatal(err)
				}
				if got, want := w.events(), []string{"started a", "started b", "started c", "running"}; !slices.Equal(got, want) {
					t.Errorf("started %v, want %v", got, want)
				}
				a.Stop()
				if tt.again {
					a.Stop()
				}
				<-a.Done()
				if got := w.events(); !slices.Equal(got, tt.want) {
					t.Errorf("stopped %v\n    want %v", got, tt.want)
				}
				if got := fmt.Sprint(a.Err()); tt.err == "" && a.Err() != nil || !strings.Contains(got, tt.err) {
					t.Errorf("Err = %v, want %q", got, tt.err)
				}
				time.Sleep(2 * stopBudget) // the actor that was left behind must end, too
			})
		})
	}
}

// TestRunning checks the list of actors that have not stopped, while one of them hangs.
func TestRunning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestTree(t)
		a, err := w.start(
			child{name: "a", policy: oneForOne, produce: testActor{}.produce},
			child{name: "b", policy: oneForOne, produce: testActor{hangOnStop: time.Second}.produce},
			child{name: "c", policy: oneForOne, produce: testActor{}.produce},
		)
		if err != nil {
			t.Fatal(err)
		}
		a.Stop()
		synctest.Wait()
		if got, want := a.Running(t.Context()), []string{"a", "b"}; !slices.Equal(got, want) {
			t.Errorf("running: %v, want %v", got, want)
		}
		<-a.Done()
	})
}

// TestUnresponsive checks that an actor is reported while it does not handle its messages.
func TestUnresponsive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestTree(t)
		a, err := w.start(child{name: "a", policy: oneForOne, produce: testActor{}.produce}, child{name: "b", policy: oneForOne, produce: testActor{}.produce})
		if err != nil {
			t.Fatal(err)
		}
		check := func(when string, want ...string) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			if got := a.Unresponsive(ctx); !slices.Equal(got, want) {
				t.Errorf("%s: Unresponsive = %q, want %q", when, got, want)
			}
		}
		check("running")
		w.at("b").Tell(&hang{20 * time.Second})
		time.Sleep(15 * time.Second)
		check("b hangs", "b")
		time.Sleep(15 * time.Second)
		check("b works again")
		a.Stop()
		<-a.Done()
		check("stopped")
	})
}

// TestStartFails has an actor that cannot start. Those before it must be stopped in
// order, and Start must return the reason.
func TestStartFails(t *testing.T) {
	taken := errors.New("port taken")
	tests := []struct {
		name string
		b    testActor
		want []string
		err  string
	}{
		{name: "with_a_reason", b: testActor{failStart: taken}, err: "port taken",
			want: []string{"started a", "stopping b", "stopped b", "stopping a", "stopped a", "ended"}},
		{name: "hangs_after_a_while", b: testActor{advances: 2, silent: true}, err: "b made no progress for 1m0s while starting: counting",
			want: []string{"started a", "advanced b", "advanced b", "stopping b", "stopped b", "stopping a", "stopped a", "ended"}},
		{name: "never_ready", b: testActor{silent: true}, err: "b was not ready within 1m0s",
			want: []string{"started a", "stopping b", "stopped b", "stopping a", "stopped a", "ended"}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newTestTree(t)
				_, err := w.start(
					child{name: "a", policy: oneForOne, produce: testActor{}.produce},
					child{name: "b", policy: oneForOne, produce: tt.b.produce},
					child{name: "c", policy: oneForOne, produce: testActor{}.produce},
				)
				if err == nil || err.Error() != tt.err {
					t.Errorf("err = %v, want %s", err, tt.err)
				}
				if got := w.events(); !slices.Equal(got, tt.want) {
					t.Errorf("events %v\nwant   %v", got, tt.want)
				}
			})
		})
	}
}

// TestLongStart has an actor that takes much longer than startBudget to start, and advances.
func TestLongStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestTree(t)
		a, err := w.start(child{name: "a", policy: oneForOne, produce: testActor{advances: 5}.produce})
		if err != nil {
			t.Fatal(err)
		}
		if got, want := w.events(), []string{"advanced a", "advanced a", "advanced a", "advanced a", "advanced a", "started a", "running"}; !slices.Equal(got, want) {
			t.Errorf("events %v\nwant   %v", got, want)
		}
		a.Stop()
		<-a.Done()
	})
}

// TestStartIsInterrupted checks that the end of the context cancels a start.
func TestStartIsInterrupted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestTree(t)
		why := errors.New("interrupted")
		ctx, cancel := context.WithCancelCause(t.Context())
		time.AfterFunc(time.Second, func() { cancel(why) })
		_, err := startTree(ctx, w.sys, []child{{name: "a", policy: oneForOne, produce: testActor{silent: true}.produce}}, treeOptions{log: zap.NewNop()})
		if !errors.Is(err, why) {
			t.Errorf("err = %v, want %v", err, why)
		}
	})
}

// TestNoMoreRestarts checks that an actor that is not restarted any more ends the agent,
// with an error that names the actor and the reason.
func TestNoMoreRestarts(t *testing.T) {
	tests := []struct {
		name   string
		policy restartPolicy
		b      testActor
		crash  bool
		err    string
	}{
		{name: "panics_at_each_start", policy: oneForOne, b: testActor{panicStart: true}, err: "b cannot continue: cannot stand"},
		{name: "is_never_restarted", policy: noRestart, crash: true, err: "b cannot continue: boom"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newTestTree(t)
				a, err := w.start(
					child{name: "a", policy: oneForOne, produce: testActor{}.produce},
					child{name: "b", policy: tt.policy, produce: tt.b.produce},
				)
				if tt.crash {
					w.at("b").Tell(&crash{"boom"})
					<-a.Done()
					err = a.Err()
				}
				if err == nil || !strings.Contains(err.Error(), tt.err) {
					t.Errorf("err = %v, want %q", err, tt.err)
				}
				events := w.events()
				if want := []string{"stopping a", "stopped a", "ended"}; !slices.Equal(events[len(events)-3:], want) {
					t.Errorf("the events are %v, want them to end with %v", events, want)
				}
			})
		})
	}
}

// TestRestart checks that an actor keeps running after failures, under the same address,
// and that its status has the last failure.
func TestRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestTree(t)
		a, err := w.start(child{name: "a", policy: oneForOne, produce: testActor{}.produce})
		if err != nil {
			t.Fatal(err)
		}
		for range 100 {
			w.at("a").Tell(&crash{"boom"})
			if got, err := ask.Do(t.Context(), w.at("a"), &echo{}); got != "here" {
				t.Fatalf("after a failure: %q, %v", got, err)
			}
			time.Sleep(time.Second)
		}
		tree, err := a.Actors(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if got := tree[0]; got.Restarts != 100 || got.LastFailure != "boom" || got.State != messages.ActorRunning || got.MailboxDepth != 0 {
			t.Errorf("the status is %+v", got)
		}
		a.Stop()
		<-a.Done()
	})
}

// TestRestartAfterBurst has an actor that fails again before the root has handled its
// Ready. The root then hears of the failure first. It must ignore the Ready, which
// belongs to the instance that has failed.
func TestRestartAfterBurst(t *testing.T) {
	const burst = 10 // fewer than the policy allows
	for range 20 {
		synctest.Test(t, func(t *testing.T) {
			w := newTestTree(t)
			a, err := w.start(child{name: "a", policy: oneForOne, produce: testActor{}.produce})
			if err != nil {
				t.Fatal(err)
			}
			for range burst {
				w.at("a").Tell(&crash{"boom"})
			}
			if got, err := ask.Do(t.Context(), w.at("a"), &echo{}); got != "here" {
				t.Errorf("after a burst of failures: %q, %v", got, err)
			}
			synctest.Wait()
			tree, err := a.Actors(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			if got := tree[0]; got.Restarts != burst || got.State != messages.ActorRunning {
				t.Errorf("the status is %+v", got)
			}
			a.Stop()
			<-a.Done()
		})
	}
}

// TestPanicAnswersRequest checks that the requester gets an error at once if the actor
// panics.
func TestPanicAnswersRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestTree(t)
		bad := func() actor.Actor {
			return actor.ReceiveFunc(func(ctx actor.Context) {
				switch ctx.Message().(type) {
				case *actor.Started:
					ctx.Request(ctx.Parent(), &messages.Ready{})
				case *echo, *messages.Drain:
					panic("boom")
				}
			})
		}
		a, err := w.start(child{name: "a", policy: oneForOne, produce: bad})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := ask.Do(t.Context(), w.at("a"), &echo{}); !errors.Is(err, messages.ErrCrashed) {
			t.Errorf("a request: err = %v, want %v", err, messages.ErrCrashed)
		}
		requester := actortest.NewProbe(t, w.sys, "requester")
		w.sys.Root.RequestWithCustomSender(w.at("a").PID(), &messages.Drain{Step: 7}, requester.PID())
		synctest.Wait()
		if got := requester.Messages(); len(got) != 1 || got[0].(*messages.StepDone).Step != 7 || got[0].(*messages.StepDone).Err == nil {
			t.Errorf("a step was answered with %v", got)
		}
		a.Stop()
		<-a.Done()
	})
}

func TestPolicy(t *testing.T) {
	type failure struct {
		lived time.Duration
		wait  time.Duration
		again bool
	}
	const soon, late = 10 * time.Millisecond, time.Second
	tests := []struct {
		name     string
		policy   restartPolicy
		failures []failure
	}{
		{name: "first_restart_is_immediate", policy: oneForOne, failures: []failure{{late, 0, true}}},
		{name: "waits_double", policy: oneForOne, failures: []failure{
			{late, 0, true}, {soon, 25 * time.Millisecond, true}, {soon, 50 * time.Millisecond, true}, {soon, 100 * time.Millisecond, true},
		}},
		{name: "count_starts_again", policy: oneForOne, failures: []failure{
			{late, 0, true}, {soon, 25 * time.Millisecond, true}, {late, 0, true}, {soon, 25 * time.Millisecond, true},
		}},
		{name: "capped_then_given_up", policy: restartPolicy{maxFailures: 4, minWait: time.Second, maxWait: 2 * time.Second, resetAfter: time.Second}, failures: []failure{
			{soon, 0, true}, {soon, 500 * time.Millisecond, true}, {soon, time.Second, true}, {soon, time.Second, true}, {soon, 0, false},
		}},
		{name: "never", policy: noRestart, failures: []failure{{late, 0, false}}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			var r failureCount
			for i, f := range tt.failures {
				wait, again := tt.policy.afterFailure(&r, f.lived, 0)
				if wait != f.wait || again != f.again {
					t.Errorf("failure %d: got %v, %v; want %v, %v", i+1, wait, again, f.wait, f.again)
				}
			}
		})
	}
}
