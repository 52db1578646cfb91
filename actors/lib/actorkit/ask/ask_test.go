package ask_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/messages"
)

// double asks for twice n.
type double struct {
	messages.ToSelf
	messages.Asked[int]
	n int
}

// doubler answers, answers twice, refuses or does not answer, depending on n.
func doubler() actor.Actor {
	return actor.ReceiveFunc(func(ctx actor.Context) {
		d, ok := ctx.Message().(*double)
		if !ok {
			return
		}
		switch d.n {
		case 1:
			d.Answer(2)
		case 2:
			d.Answer(4)
			d.Answer(5)
		case 3:
			d.Refuse(messages.ErrOverloaded)
		}
	})
}

func TestDo(t *testing.T) {
	tests := []struct {
		name string
		n    int
		want int
		err  error
	}{
		{name: "answered", n: 1, want: 2},
		{name: "second_answer_is_dropped", n: 2, want: 4},
		{name: "refused", n: 3, err: messages.ErrOverloaded},
		{name: "never_answered", n: 4, err: context.DeadlineExceeded},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				sys := actortest.System(t)
				to := actortest.Spawn[any](t, sys, doubler, "doubler")
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				defer cancel()
				got, err := ask.Do(ctx, to, &double{n: tt.n})
				if got != tt.want || !errors.Is(err, tt.err) {
					t.Errorf("Do = %d, %v; want %d, %v", got, err, tt.want, tt.err)
				}
			})
		})
	}
}

func TestActorNotRunning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sys := actortest.System(t)
		for name, tt := range map[string]struct {
			to   ask.Own
			text string
		}{
			"no_address":    {ask.Own{}, "an actor of this agent is not running; try again in a moment"},
			"never_spawned": {ask.At[any](sys, sys.NewLocalPID("agent/ghost")), "the ghost actor is not running; try again in a moment"},
		} {
			if _, err := ask.Do(t.Context(), tt.to, &double{n: 1}); !errors.Is(err, messages.ErrUnavailable) || err.Error() != tt.text {
				t.Errorf("%s: err = %v, want %s", name, err, tt.text)
			}
		}
	})
}

func TestSubscribersGetOnlyTheirEvents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sys := actortest.System(t)
		local, session := actortest.NewProbe(t, sys, "local"), actortest.NewProbe(t, sys, "session")
		all := ask.Subscribers[messages.RaftEvent]{
			ask.Address[messages.LeaderActor]{}, local.Address[messages.Local](sys), session.Address[messages.Session](sys),
		}
		all.Tell(&messages.StateRestored{})
		all.Tell(&messages.LeadershipChanged{Term: 2})
		synctest.Wait()
		if got := local.Got(); !slices.Equal(got, []string{"StateRestored{}"}) {
			t.Errorf("local got %q", got)
		}
		if got := session.Got(); !slices.Equal(got, []string{"LeadershipChanged{Leading:false Term:2}"}) {
			t.Errorf("session got %q", got)
		}
	})
}
