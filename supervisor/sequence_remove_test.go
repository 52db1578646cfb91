package supervisor

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest/sequence"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// withFourVoters runs a test in which one of four voters is down, so the quorum can spare one of the two followers that are left.
func withFourVoters(t *testing.T, test func(sim *simulation, remove func(*machine) error, down *machine, followers []*machine)) {
	synctest.Test(t, func(t *testing.T) {
		sim := newSimulation(t, 4, &wire.AutopilotConfig{MaxTrailingLogs: 250, ServerStabilizationTime: 10 * time.Second})
		sim.awaitVoters(sequence.Of(0, 1, 2, 3))
		leader := sim.leader()
		others := slices.DeleteFunc(slices.Clone(sim.hosts), func(h *machine) bool { return h == leader.machine })
		others[0].stop(messages.MemberFailed)
		time.Sleep(5 * time.Second)
		operator := dispatch.New(dispatch.Config{
			Datacenter: "dc1", View: state.NewStore().View, Status: leader.raft, Raft: leader.node,
			Autopilot: &leader.health, AutopilotActor: leader.autopilot,
		}).As(acl.Token(""))
		remove := func(h *machine) error {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			return dispatch.Do(ctx, operator, dispatch.RaftRemovePeerByID, &wire.RaftRemovePeerRequest{ID: h.id}, new(struct{}))
		}
		test(sim, remove, others[0], others[1:])
		sim.requireWrites(leader)
	})
}

func refusedForQuorum(err error) bool {
	return strings.Contains(fmt.Sprint(err), "too few to elect a leader")
}

func TestConsecutiveRemovalsKeepTheQuorum(t *testing.T) {
	withFourVoters(t, func(sim *simulation, remove func(*machine) error, _ *machine, followers []*machine) {
		first, second := remove(followers[0]), remove(followers[1])
		if first != nil || !refusedForQuorum(second) {
			sim.fatalf("got %v and %v, want a removal and a refusal", first, second)
		}
	})
}

func TestConcurrentRemovalsKeepTheQuorum(t *testing.T) {
	withFourVoters(t, func(sim *simulation, remove func(*machine) error, _ *machine, followers []*machine) {
		errs := make([]error, len(followers))
		var removing sync.WaitGroup
		for i, h := range followers {
			removing.Go(func() { errs[i] = remove(h) })
		}
		removing.Wait()
		if !slices.Contains(errs, nil) || !slices.ContainsFunc(errs, refusedForQuorum) {
			sim.fatalf("got %v, want a removal and a refusal", errs)
		}
	})
}

func TestRemovalsSucceedOnceTheFailedServerIsRemoved(t *testing.T) {
	withFourVoters(t, func(sim *simulation, remove func(*machine) error, down *machine, followers []*machine) {
		for _, h := range []*machine{followers[0], down, followers[1]} {
			if err := remove(h); err != nil {
				sim.fatalf("remove %s: %v", h.id, err)
			}
		}
	})
}
