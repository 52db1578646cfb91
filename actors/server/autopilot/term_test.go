package autopilot

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/messages"
)

// TestPollEndsWithItsTerm checks that a former leader stops waiting for a slow server.
func TestPollEndsWithItsTerm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newHarness(t, "a b", live("ab"))
		s.set(func() { s.reports["b"] = stats{err: context.DeadlineExceeded} })
		s.lead()
		if n := s.waiting.Load(); n != 1 {
			t.Fatalf("the leader waits for %d servers, want 1", n)
		}
		s.follow()
		if n := s.waiting.Load(); n != 0 {
			t.Errorf("a former leader waits for %d servers", n)
		}
	})
}

func TestChangeEndsWithItsTerm(t *testing.T) {
	for name, c := range map[string]struct {
		change      change
		endedBefore bool // otherwise the term ends while raft has the request
		want        error
	}{
		"removal after the term":   {change{remove: true}, true, messages.ErrNotLeader},
		"transfer after the term":  {change{handOver: true}, true, messages.ErrNotLeader},
		"removal in flight":        {change{remove: true}, false, messages.ErrNotLeader},
		"transfer still completes": {change{handOver: true}, false, nil},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				sys, requests := actortest.System(t), make(chan any, 1)
				raft := actortest.NewProbeFunc(t, sys, "raft", func(ctx actor.Context) bool {
					switch msg := ctx.Message().(type) {
					case *messages.RemovePeer, *messages.TransferLeadership:
						requests <- msg
					}
					return true
				})
				term, end := context.WithCancel(t.Context())
				if c.endedBefore {
					end()
				}
				result := make(chan error, 1)
				go func() { result <- applyChange(t.Context(), term, raft.Address[messages.Raft](sys), c.change) }()
				synctest.Wait()
				end()
				synctest.Wait()
				if sent := len(requests) > 0; sent == c.endedBefore {
					t.Errorf("request sent: %t, want %t", sent, !sent)
				} else if sent && c.change.handOver {
					(<-requests).(*messages.TransferLeadership).Answer(messages.Unit{})
				}
				if err := <-result; !errors.Is(err, c.want) {
					t.Errorf("error %v, want %v", err, c.want)
				}
			})
		})
	}
}
