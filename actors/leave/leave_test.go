package leave

import (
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

// plan returns one step for each name, with a budget of a second. The actor "owner" owns
// them.
func plan(names ...string) []Step {
	var p []Step
	for _, n := range names {
		p = append(p, Step{
			Name: n, Owner: "owner", Budget: time.Second,
		})
	}
	return p
}

// ownedBy makes each step a Drain to the owner.
func ownedBy(owner ask.Address[*messages.Drain], steps []Step) []Step {
	for i := range steps {
		steps[i].Send = To(owner, func(t Turn) *messages.Drain { return &messages.Drain{Step: t.Step, Budget: t.Budget} })
	}
	return steps
}

// TestLeave runs plans with an owner that behaves as the name of each step says.
func TestLeave(t *testing.T) {
	tests := []struct {
		name  string
		steps []string
		want  []string // the lines that a watcher receives when steps end
	}{
		{name: "all_succeed", steps: []string{"fine", "fine"}, want: []string{"fine: done", "fine: done"}},
		{name: "continues_after_a_failure", steps: []string{"fails", "fine"}, want: []string{"fails! broken", "fine: done"}},
		{name: "continues_after_the_budget_of_a_step", steps: []string{"hangs", "fine"}, want: []string{"hangs! timed out after 1s", "fine: done"}},
		{name: "a_late_answer_does_not_end_the_next_step", steps: []string{"late", "hangs", "fine"}, want: []string{"late! timed out after 1s", "hangs! timed out after 1s", "fine: done"}},
		{name: "an_empty_plan_ends", want: nil},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				sys := actortest.System(t)
				steps := plan(tt.steps...)
				owner := actortest.NewProbeFunc(t, sys, "owner", func(ctx actor.Context) bool {
					d, ok := ctx.Message().(*messages.Drain)
					if !ok {
						return false
					}
					done := &messages.StepDone{Step: d.Step, Note: "done"}
					switch steps[d.Step].Name {
					case "fine":
						ctx.Respond(done)
					case "fails":
						ctx.Respond(d.Failed(errors.New("broken")))
					case "late":
						root, sender := ctx.ActorSystem().Root, ctx.Sender()
						time.AfterFunc(1500*time.Millisecond, func() { root.Send(sender, done) })
					}
					return true
				})
				leave, parent := actortest.Parent[messages.Leave](t, sys, New(Config{
					Logger: zap.NewNop(), Plan: ownedBy(owner.Address[*messages.Drain](sys), steps),
				}), Name)

				begun, err := ask.Do(t.Context(), leave, &messages.BeginLeave{Why: "test"})
				if err != nil {
					t.Fatal(err)
				}
				var got []string
				for line := range begun.Progress {
					switch {
					case line.Done && line.Err != "":
						got = append(got, fmt.Sprintf("%s! %s", line.Step, line.Err))
					case line.Done:
						got = append(got, fmt.Sprintf("%s: %s", line.Step, line.Note))
					}
				}
				if !slices.Equal(got, tt.want) {
					t.Errorf("watched %q, want %q", got, tt.want)
				}
				synctest.Wait()
				if received := parent.Got(); slices.ContainsFunc(received, ended) {
					t.Errorf("ended before the watcher confirmed delivery: %v", received)
				}
				begun.Delivered()
				synctest.Wait()
				if received := parent.Got(); !slices.ContainsFunc(received, ended) {
					t.Errorf("the supervisor received %v, want LeaveEnded", received)
				}
			})
		})
	}
}

// TestStay: an agent that stops without leaving executes only the steps of a stop, and a leave that is
// requested meanwhile does not change that.
func TestStay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sys := actortest.System(t)
		steps := plan("say goodbye", "drain")
		steps[1].Stops = true
		owner := actortest.NewProbeFunc(t, sys, "owner", func(ctx actor.Context) bool {
			d, ok := ctx.Message().(*messages.Drain)
			if ok {
				ctx.Respond(&messages.StepDone{Step: d.Step, Note: "done"})
			}
			return ok
		})
		leave, parent := actortest.Parent[messages.Leave](t, sys, New(Config{
			Logger: zap.NewNop(), Plan: ownedBy(owner.Address[*messages.Drain](sys), steps),
		}), Name)
		for _, msg := range []*messages.BeginLeave{{Why: "terminated", Signal: true, Stay: true}, {Why: "consul leave", Force: true}} {
			begun, err := ask.Do(t.Context(), leave, msg)
			if err != nil {
				t.Fatal(err)
			}
			for line := range begun.Progress {
				if line.Step != "drain" {
					t.Errorf("%s: executes %q", msg.Why, line.Step)
				}
			}
			begun.Delivered()
		}
		synctest.Wait()
		if received := parent.Got(); !slices.ContainsFunc(received, ended) {
			t.Errorf("the supervisor received %v, want LeaveEnded", received)
		}
	})
}

// TestAhead: the owner of an Ahead step receives its request while the previous step is
// running, so both together take only as long as the longer one.
func TestAhead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sys := actortest.System(t)
		steps := plan("short", "long")
		steps[1].Ahead = true
		steps[1].Budget = 5 * time.Second
		var ended time.Time // when the long step ends
		owner := actortest.NewProbeFunc(t, sys, "owner", func(ctx actor.Context) bool {
			d, ok := ctx.Message().(*messages.Drain)
			if !ok {
				return false
			}
			until := time.Now().Add(500 * time.Millisecond)
			if steps[d.Step].Name == "long" {
				if ended.IsZero() {
					ended = time.Now().Add(4 * time.Second)
				}
				until = ended
			}
			root, sender := ctx.ActorSystem().Root, ctx.Sender()
			time.AfterFunc(time.Until(until), func() { root.Send(sender, &messages.StepDone{Step: d.Step, Note: "done"}) })
			return true
		})
		leave, parent := actortest.Parent[messages.Leave](t, sys, New(Config{
			Logger: zap.NewNop(), Plan: ownedBy(owner.Address[*messages.Drain](sys), steps),
		}), Name)
		began := time.Now()
		leave.Tell(&messages.BeginLeave{Why: "test"})
		report := actortest.Next[*messages.LeaveEnded](t, parent).Report
		if took := time.Since(began); took != 4*time.Second || len(report) != 2 {
			t.Errorf("the leave took %v with %d steps, want 4s and 2", took, len(report))
		}
		for _, line := range report {
			if line.Err != "" || line.Note != "done" {
				t.Errorf("%+v", line)
			}
		}
	})
}

// TestUnconfirmedDelivery: a watcher that never confirms delivery delays the end by
// deliveryTimeout only.
func TestUnconfirmedDelivery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sys := actortest.System(t)
		leave, parent := actortest.Parent[messages.Leave](t, sys, New(Config{Logger: zap.NewNop()}), Name)
		if _, err := ask.Do(t.Context(), leave, &messages.BeginLeave{}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(deliveryTimeout)
		synctest.Wait()
		if received := parent.Got(); !slices.ContainsFunc(received, ended) {
			t.Errorf("the supervisor received %v, want LeaveEnded", received)
		}
	})
}

// TestSecondRequestWatchesTheSameLeave: a second request joins the running leave, and
// receives the progress so far.
func TestSecondRequestWatchesTheSameLeave(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sys := actortest.System(t)
		var steps []messages.StepID
		owner := actortest.NewProbeFunc(t, sys, "owner", func(ctx actor.Context) bool {
			d := ctx.Message().(*messages.Drain)
			steps = append(steps, d.Step)
			if d.Step == 0 {
				ctx.Respond(&messages.StepDone{Step: d.Step, Note: "done"})
			}
			return true
		})
		leave := actortest.Spawn[messages.Leave](t, sys, New(Config{
			Logger: zap.NewNop(), Plan: ownedBy(owner.Address[*messages.Drain](sys), plan("first", "second")),
		}), Name)
		for range 2 {
			begun, err := ask.Do(t.Context(), leave, &messages.BeginLeave{})
			if err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
			var done []string
			for len(begun.Progress) > 0 {
				if line := <-begun.Progress; line.Done {
					done = append(done, line.Step)
				}
			}
			if want := []string{"first"}; !slices.Equal(done, want) {
				t.Errorf("watched %v end, want %v", done, want)
			}
		}
		if want := []messages.StepID{0, 1}; !slices.Equal(steps, want) {
			t.Errorf("steps taken: %v, want %v", steps, want)
		}
	})
}

var errQuorum = errors.New("the quorum")

func TestObjection(t *testing.T) {
	tests := []struct {
		name  string
		begin messages.BeginLeave
		hung  bool
		err   error
	}{
		{name: "refused", err: errQuorum},
		{name: "raft_does_not_respond", hung: true, err: errNoResponse},
		{name: "forced", begin: messages.BeginLeave{Force: true}},
		{name: "a_signal_cannot_be_refused", begin: messages.BeginLeave{Signal: true}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				sys := actortest.System(t)
				raft := actortest.NewProbeFunc(t, sys, "raft", func(ctx actor.Context) bool {
					if msg, ok := ctx.Message().(*messages.PrepareLeave); ok && !tt.hung {
						msg.Refuse(errQuorum)
					}
					return true
				})
				leave, parent := actortest.Parent[messages.Leave](t, sys, New(Config{Logger: zap.NewNop(), Raft: raft.Address[messages.Raft](sys)}), Name)
				_, err := ask.Do(t.Context(), leave, &tt.begin)
				if !errors.Is(err, tt.err) {
					t.Errorf("err = %v, want %v", err, tt.err)
				}
				time.Sleep(deliveryTimeout)
				synctest.Wait()
				if left := slices.ContainsFunc(parent.Got(), ended); left != (tt.err == nil) {
					t.Errorf("left: %v", left)
				}
			})
		})
	}
}

// TestLeaveDuringObjectionCheck: a signal starts the leave while two requests wait for
// the objection. Both are then accepted.
func TestLeaveDuringObjectionCheck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sys := actortest.System(t)
		raft := actortest.NewProbe(t, sys, "raft")
		leave, parent := actortest.Parent[messages.Leave](t, sys, New(Config{Logger: zap.NewNop(), Raft: raft.Address[messages.Raft](sys)}), Name)
		answers := make(chan error, 2)
		for range cap(answers) {
			go func() {
				_, err := ask.Do(t.Context(), leave, &messages.BeginLeave{})
				answers <- err
			}()
		}
		synctest.Wait()
		if _, err := ask.Do(t.Context(), leave, &messages.BeginLeave{Signal: true}); err != nil {
			t.Fatal(err)
		}
		actortest.Next[*messages.PrepareLeave](t, raft).Refuse(errQuorum)
		for range cap(answers) {
			if err := <-answers; err != nil {
				t.Errorf("refused with %v, although the agent leaves", err)
			}
		}
		time.Sleep(deliveryTimeout)
		synctest.Wait()
		if !slices.ContainsFunc(parent.Got(), ended) {
			t.Error("the agent has not left")
		}
	})
}

// TestStopWhileWaiting: a request that waits for the objection is answered when the actor
// stops.
func TestStopWhileWaiting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sys := actortest.System(t)
		leave, _ := actortest.Parent[messages.Leave](t, sys, New(Config{
			Logger: zap.NewNop(),
			Raft:   actortest.NewProbe(t, sys, "raft").Address[messages.Raft](sys),
		}), Name)
		answer := make(chan error, 1)
		go func() {
			_, err := ask.Do(t.Context(), leave, &messages.BeginLeave{})
			answer <- err
		}()
		synctest.Wait()
		if err := sys.Root.StopFuture(leave.PID()).Wait(); err != nil {
			t.Fatal(err)
		}
		if err := <-answer; !errors.Is(err, messages.ErrUnavailable) {
			t.Errorf("err = %v, want %v", err, messages.ErrUnavailable)
		}
	})
}

func ended(received string) bool { return strings.HasPrefix(received, "LeaveEnded") }
