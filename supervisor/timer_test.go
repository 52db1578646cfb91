package supervisor

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/actorkit/mailbox"
	"github.com/actor-consul/consul/actors/lib/actorkit/msgtrace"
)

// TestTimerMessagesKeepTheirType checks that a trace and a hang report name the scheduled message, and omit a canceled one.
func TestTimerMessagesKeepTheirType(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var canceled mailbox.Timer
		timed := actor.ReceiveFunc(func(ctx actor.Context) {
			testActor{}.produce().Receive(ctx)
			switch ctx.Message().(type) {
			case *actor.Started:
				mailbox.After(ctx, time.Second, &hang{2 * time.Second})
				canceled.Set(ctx, 2*time.Second, &advanceDue{})
				mailbox.After(ctx, time.Minute, &hang{10 * time.Minute})
			case *hang:
				canceled.Stop()
			}
		})
		tracer, children := msgtrace.New(Name), []child{{name: "a", produce: func() actor.Actor { return timed }}}
		agent, err := startTree(t.Context(), actortest.System(t), children, treeOptions{log: zap.NewNop(), tracer: tracer})
		if err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		sub, err := tracer.Subscribe(t.Context(), msgtrace.Filter{Actors: []string{"a"}, All: true})
		if err != nil {
			t.Fatal(err)
		}
		time.AfterFunc(30*time.Second, func() { tracer.Unsubscribe(sub.ID) })
		var got []string
		for u := range sub.Entries {
			got = append(got, strings.Join(strings.Fields(string(msgtrace.Text(nil, u.Entry)))[1:], " "))
		}
		if want := []string{"- -> a supervisor.hang 2s"}; !slices.Equal(got, want) {
			t.Errorf("the trace is %q, want %q", got, want)
		}
		<-agent.Done()
		if err := fmt.Sprint(agent.Err()); !strings.Contains(err, "stuck in *supervisor.hang since") {
			t.Errorf("the agent ended with %q", err)
		}
		time.Sleep(time.Hour) // the hang ends
	})
}
