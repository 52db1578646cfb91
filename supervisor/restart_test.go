package supervisor

import (
	"errors"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/statusrpc"
)

func restartActor(t *testing.T, a *Agent, name string) error {
	_, err := ask.Do(t.Context(), a.root, &messages.RestartActor{Name: name})
	return err
}

// TestRequestedRestartIsNoFailure restarts an actor more often than it may fail, and then lets it fail.
func TestRequestedRestartIsNoFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		core, logs := observer.New(zap.InfoLevel)
		sys, conditions := actortest.System(t), new(messages.Published[[]statusrpc.Condition])
		a, err := startTree(t.Context(), sys, []child{{name: "a", policy: oneForOne, produce: testActor{}.produce}}, treeOptions{log: zap.New(core), conditions: conditions})
		if err != nil {
			t.Fatal(err)
		}
		defer func() { a.Stop(); <-a.Done() }()
		restarts := 3 * oneForOne.maxFailures
		for range restarts {
			if err := restartActor(t, a, "a"); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(10 * time.Second)
		all, err := a.Actors(t.Context())
		if err != nil || all[0].State != messages.ActorRunning || all[0].Restarts != restarts || all[0].LastFailure != "" {
			t.Errorf("Actors = %+v, %v", all, err)
		}
		if reported := conditions.Load(); reported != nil && len(*reported) > 0 || logs.FilterLevelExact(zap.ErrorLevel).Len() > 0 {
			t.Errorf("conditions %v, log %v", reported, logs.All())
		}
		if n := logs.FilterMessageSnippet("operator's request").Len(); n != restarts {
			t.Errorf("%d of %d restarts are in the log", n, restarts)
		}

		sys.Root.Send(sys.NewLocalPID(path("a")), &crash{"boom"})
		synctest.Wait()
		if lines := logs.FilterLevelExact(zap.ErrorLevel).All(); len(lines) != 1 || !strings.Contains(lines[0].ContextMap()["stack"].(string), "guard.go") {
			t.Errorf("after a panic, the log has the errors %v; want one with the stack", lines)
		}
	})
}

func TestRestartWaitsForReady(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newTestTree(t).startWith(child{name: "b", policy: oneForOne, produce: testActor{advances: 1}.produce})
		began := time.Now()
		err := restartActor(t, a, "b")
		if took := time.Since(began); err != nil || took != startBudget-time.Second {
			t.Errorf("the restart returned %v after %v, and the actor needs %v", err, took, startBudget-time.Second)
		}
	})
}

// TestFailedRestartKeepsTheAgent restarts an actor that cannot start for two minutes.
func TestFailedRestartKeepsTheAgent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var brokenUntil time.Time
		produce := func() actor.Actor {
			if time.Now().Before(brokenUntil) {
				return testActor{failStart: errors.New("the port is taken")}.produce()
			}
			return testActor{}.produce()
		}
		a := newTestTree(t).startWith(child{name: "b", policy: oneForOne, produce: produce})
		brokenUntil = time.Now().Add(2 * time.Minute)
		if err := restartActor(t, a, "b"); err == nil || !strings.Contains(err.Error(), "the port is taken") {
			t.Errorf("the error is %v", err)
		}
		for _, want := range []messages.ActorState{messages.ActorRestarting, messages.ActorRunning} {
			time.Sleep(time.Minute + 3*retryInterval/2)
			if all, err := a.Actors(t.Context()); err != nil || all[1].State != want {
				t.Fatalf("Actors = %+v, %v; want b to be %s", all, err, want)
			}
		}
	})
}

func TestRestartIsRejected(t *testing.T) {
	for name, tt := range map[string]struct {
		b      child
		before func(*testTree, *Agent)
		name   string
		want   string
	}{
		"unknown":    {name: "c", want: `unknown actor "c"; this agent has a, b`},
		"supervisor": {name: Name, want: "it is the supervisor"},
		"fatal":      {name: "b", want: "restart the agent instead"},
		"hung": {name: "b", want: "it is hung", b: child{policy: oneForOne}, before: func(w *testTree, _ *Agent) {
			w.at("b").Tell(&hang{time.Minute})
			time.Sleep(15 * time.Second)
		}},
		"leaving": {name: "a", want: "the agent is stopping", before: func(_ *testTree, a *Agent) { a.root.Tell(&messages.LeaveStarted{}) }},
		"stopping": {name: "a", want: "the agent is stopping", b: child{produce: testActor{hangOnStop: time.Second}.produce},
			before: func(_ *testTree, a *Agent) { a.Stop() }},
		"stopped_meanwhile": {name: "b", want: "the agent is stopping", b: child{policy: oneForOne, produce: testActor{advances: 1}.produce},
			before: func(_ *testTree, a *Agent) { time.AfterFunc(time.Second, a.Stop) }},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w, b := newTestTree(t), tt.b
				if b.name = "b"; b.produce == nil {
					b.produce = testActor{}.produce
				}
				a := w.startWith(b)
				if tt.before != nil {
					tt.before(w, a)
				}
				err := restartActor(t, a, tt.name)
				if !errors.Is(err, messages.ErrNotRestarted) && !errors.Is(err, messages.ErrUnknownActor) || !strings.Contains(err.Error(), tt.want) {
					t.Errorf("the error is %v, want one with %q", err, tt.want)
				}
			})
		})
	}
}

// TestRestartHoldsMessages sends a request while the old instance waits for its child to stop.
func TestRestartHoldsMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, instances := newTestTree(t), 0
		a := w.startWith(child{name: "b", policy: oneForOne, produce: func() actor.Actor {
			instances++
			name := strconv.Itoa(instances)
			return actor.ReceiveFunc(func(ctx actor.Context) {
				switch msg := ctx.Message().(type) {
				case *actor.Started:
					ctx.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
						if _, stopping := ctx.Message().(*actor.Stopping); stopping {
							time.Sleep(2 * time.Second)
						}
					}))
					ctx.Request(ctx.Parent(), &messages.Ready{})
				case *echo:
					msg.Answer(name)
				}
			})
		}})
		a.root.Tell(&messages.RestartActor{Name: "b"})
		time.Sleep(time.Second)
		if got, err := ask.Do(t.Context(), w.at("b"), &echo{}); err != nil || got != "2" {
			t.Errorf("instance %q responded (%v), want instance 2", got, err)
		}
	})
}

// TestRestartRevivesNoActor requests a restart while an actor that was given up is stopping.
func TestRestartRevivesNoActor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, instances := newTestTree(t), 0
		a := w.startWith(child{name: "b", policy: restartPolicy{resetAfter: time.Second}, produce: func() actor.Actor {
			instances++
			return testActor{hangOnStop: time.Second}.produce()
		}})
		w.at("b").Tell(&crash{"boom"})
		synctest.Wait()
		err := restartActor(t, a, "b")
		time.Sleep(time.Minute)
		synctest.Wait()
		if !errors.Is(err, errAgentStopping) || instances != 1 {
			t.Errorf("the error is %v, and the actor had %d instances", err, instances)
		}
	})
}

// TestRestartMeetsCrash requests a restart of an actor whose current message then panics.
func TestRestartMeetsCrash(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestTree(t)
		a := w.startWith(child{name: "b", policy: oneForOne, produce: func() actor.Actor {
			return actor.ReceiveFunc(func(ctx actor.Context) {
				testActor{}.produce().Receive(ctx)
				if _, hung := ctx.Message().(*hang); hung {
					panic("boom")
				}
			})
		}})
		w.at("b").Tell(&hang{time.Second})
		synctest.Wait()
		if err := restartActor(t, a, "b"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		if all, err := a.Actors(t.Context()); err != nil || all[1].State != messages.ActorRunning || all[1].LastFailure != "boom" {
			t.Errorf("Actors = %+v, %v", all, err)
		}
		if _, err := ask.Do(t.Context(), w.at("b"), &echo{}); err != nil {
			t.Error(err)
		}
	})
}

// TestRestartForgetsConditions restarts one of two actors. Each instance reports a condition when it starts, and another when it ends.
func TestRestartForgetsConditions(t *testing.T) {
	for name, restart := range map[string]func(*testTree, *Agent){
		"request": func(_ *testTree, a *Agent) { a.root.Tell(&messages.RestartActor{Name: "b"}) },
		"crash":   func(w *testTree, _ *Agent) { w.at("b").Tell(&crash{"boom"}) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w, published := newTestTree(t), new(messages.Published[[]statusrpc.Condition])
				reporting := func(name string) child {
					instances := 0
					return child{name: name, policy: oneForOne, produce: func() actor.Actor {
						instances++
						id := name + strconv.Itoa(instances)
						return actor.ReceiveFunc(func(ctx actor.Context) {
							reporter := condition.Reporter{Supervisor: ask.At[messages.Supervisor](w.sys, ctx.Parent()), Actor: name}
							switch ctx.Message().(type) {
							case *actor.Started:
								reporter.Set(id, statusrpc.Condition{Cause: condition.ServiceFileSkipped, Subject: id})
								ctx.Request(ctx.Parent(), &messages.Ready{})
							case *actor.Restarting:
								reporter.Set("late", statusrpc.Condition{Cause: condition.ServiceFileSkipped, Subject: "late"})
							}
						})
					}}
				}
				a, err := startTree(t.Context(), w.sys, []child{reporting("a"), reporting("b")}, treeOptions{log: zap.NewNop(), conditions: published})
				if err != nil {
					t.Fatal(err)
				}
				defer func() { a.Stop(); <-a.Done() }()
				restart(w, a)
				time.Sleep(2 * crashRemembered)
				var got []string
				for _, c := range *published.Load() {
					got = append(got, c.Subject)
				}
				if slices.Sort(got); !slices.Equal(got, []string{"a1", "b2"}) {
					t.Errorf("the conditions are %v, want a1 and b2", got)
				}
			})
		})
	}
}
