package supervisor

import (
	"cmp"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/actor-consul/consul/actors/lib/actorkit/work"
)

// writer returns an actor whose instances each start one write, with these durations. A write's end is recorded among the events.
func (w *testTree) writer(takes ...time.Duration) actor.Producer {
	instances := 0
	return func() actor.Actor {
		instances++
		n, inner := instances, testActor{}.produce()
		return actor.ReceiveFunc(func(ctx actor.Context) {
			if receives[*actor.Started](ctx) {
				work.Of(ctx).Queue("saving a file", func() {
					time.Sleep(takes[n-1])
					w.trace <- fmt.Sprint("write ", n)
				})
			}
			inner.Receive(ctx)
		})
	}
}

func TestStopAwaitsWork(t *testing.T) {
	tests := map[string]struct {
		policy restartPolicy
		writes []time.Duration
		crash  bool
		want   []string // the events before the first actor stops
		err    string
	}{
		"slow": {
			writes: []time.Duration{slowStopBudget - time.Second},
			want:   []string{"stopping b", "write 1", "stopped b"},
		},
		"hung": {
			writes: []time.Duration{time.Hour},
			want:   []string{"stopping b", "overdue b"},
			err:    "did not stop in time: b (still saving a file)",
		},
		"restarted": {
			policy: oneForOne, writes: []time.Duration{2 * time.Second, time.Second}, crash: true,
			want: []string{"restarting b", "started b", "stopping b", "write 1", "write 2", "stopped b"},
		},
		"lost": {
			policy: noRestart, writes: []time.Duration{time.Second}, crash: true,
			want: []string{"lost b", "write 1"},
			err:  "b cannot continue: chaos",
		},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newTestTree(t)
				a, err := w.start(child{name: "a", produce: testActor{}.produce}, child{name: "b", policy: tt.policy, produce: w.writer(tt.writes...)})
				if err != nil {
					t.Fatal(err)
				}
				w.events()
				if tt.crash {
					w.at("b").Tell(&crash{"chaos"})
					synctest.Wait()
				}
				a.Stop()
				<-a.Done()
				if got, want := w.events(), append(tt.want, "stopping a", "stopped a", "ended"); !slices.Equal(got, want) {
					t.Errorf("events %q\n  want %q", got, want)
				}
				if got := fmt.Sprint(a.Err()); got != cmp.Or(tt.err, "<nil>") {
					t.Errorf("Err = %s, want %q", got, tt.err)
				}
				time.Sleep(time.Hour)
			})
		})
	}
}

func TestOnlyTheFirstHungWriteProlongsTheStop(t *testing.T) {
	const slow = slowStopBudget - time.Second
	for write, want := range map[time.Duration]time.Duration{slow: 2 * slow, time.Hour: slowStopBudget + stopBudget} {
		synctest.Test(t, func(t *testing.T) {
			w := newTestTree(t)
			a, err := w.start(child{name: "a", produce: testActor{}.produce}, child{name: "b", produce: testActor{}.produce})
			if err != nil {
				t.Fatal(err)
			}
			work.At(w.sys, w.at("b").PID()).Go("saving a file", func() { time.Sleep(write) })
			work.At(w.sys, w.at("a").PID()).Go("saving two files", func() { time.Sleep(2 * write) })
			began := time.Now()
			a.Stop()
			<-a.Done()
			if took := time.Since(began); took != want || (a.Err() == nil) != (write == slow) {
				t.Errorf("with writes of %v, the stop took %v, want %v; Err = %v", write, took, want, a.Err())
			}
			time.Sleep(2 * write)
		})
	}
}
