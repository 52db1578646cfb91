package leading_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/actorkit/leading"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

func leader(term uint64) *messages.RaftStatus {
	return &messages.RaftStatus{State: messages.Leader, Term: term, Replaced: make(chan struct{})}
}

func TestSync(t *testing.T) {
	var status messages.Published[messages.RaftStatus]
	var events []string
	var terms []*leading.Term
	tracker := leading.Tracker{
		Status: &status,
		Begin: func(term *leading.Term) {
			events, terms = append(events, fmt.Sprint("begin ", term.Number())), append(terms, term)
		},
		End: func() { events = append(events, "end") },
	}
	for _, s := range []*messages.RaftStatus{nil, leader(1), leader(1), leader(3), {State: messages.Follower, Term: 4}, nil, leader(5)} {
		status.Publish(s)
		tracker.Sync()
	}
	for _, term := range terms {
		if ended := term.Context().Err() != nil; ended != (term.Number() != 5) {
			t.Errorf("term %d ended: %t", term.Number(), ended)
		}
	}
	tracker.Stop()
	tracker.Stop()
	if want := []string{"begin 1", "end", "begin 3", "end", "begin 5", "end"}; !slices.Equal(events, want) {
		t.Errorf("got %q, want %q", events, want)
	}
}

func TestGoWaitsUntilReady(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var status messages.Published[messages.RaftStatus]
		ran := make(chan uint64, 2)
		tracker := leading.Tracker{Status: &status, Begin: func(term *leading.Term) {
			term.Go(func(context.Context) { ran <- term.Number() })
		}}
		defer tracker.Stop()
		for _, s := range []*messages.RaftStatus{leader(1), leader(2)} {
			status.Publish(s)
			tracker.Sync()
			synctest.Wait()
		}
		if len(ran) != 0 {
			t.Fatal("work ran before the leader was ready")
		}
		before, ready := status.Load(), leader(2)
		ready.Ready = true
		status.Publish(ready)
		close(before.Replaced)
		synctest.Wait()
		if len(ran) != 1 || <-ran != 2 {
			t.Error("want the work of term 2 only")
		}
	})
}

func TestPropose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sys, results := actortest.System(t), make(chan any, 1)
		raft := actortest.NewProbeFunc(t, sys, "raft", func(ctx actor.Context) bool {
			msg, ok := ctx.Message().(*messages.ApplyEntry)
			if ok && msg.Term == 1 && len(results) > 0 {
				msg.Answer(messages.Applied{Result: <-results})
			}
			return ok
		})
		var status messages.Published[messages.RaftStatus]
		var term *leading.Term
		tracker := leading.Tracker{Raft: raft.Address[messages.Raft](sys), Status: &status, WriteTimeout: time.Second, Begin: func(begun *leading.Term) { term = begun }}
		status.Publish(leader(1))
		tracker.Sync()
		propose := func(ctx context.Context) (any, error) {
			return term.Propose(ctx, wire.TombstoneRequestType, &wire.TombstoneRequest{})
		}

		results <- false
		if result, err := propose(t.Context()); result != false || err != nil {
			t.Errorf("applied entry: %v, %v", result, err)
		}
		invalid := errors.New("invalid")
		results <- invalid
		if _, err := propose(t.Context()); !errors.Is(err, invalid) || !leading.IsRejected(err) {
			t.Errorf("rejected entry: %v", err)
		}
		if _, err := propose(t.Context()); !errors.Is(err, context.DeadlineExceeded) || leading.IsRejected(err) {
			t.Errorf("no reply: %v", err)
		}

		results <- true
		status.Publish(leader(2))
		if _, err := propose(t.Context()); !errors.Is(err, messages.ErrNotLeader) {
			t.Errorf("in a later term: %v", err)
		}
		status.Publish(leader(1))
		tracker.Stop()
		if _, err := propose(term.Context()); !errors.Is(err, context.Canceled) {
			t.Errorf("after Stop: %v", err)
		}
		if synctest.Wait(); len(results) == 0 {
			t.Error("an entry of an ended term reached Raft")
		}
	})
}
