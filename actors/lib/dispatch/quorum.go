package dispatch

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/lib/wallclock"
	"github.com/actor-consul/consul/messages/wire"
)

const (
	// catchUpWait is how long CheckQuorum keeps polling. It allows for a slow disk, which syncs several times in an election.
	catchUpWait  = 4 * time.Second
	pollInterval = 200 * time.Millisecond
)

// Removal is one request's turn to remove a server. Requests take turns, so that each quorum check sees the removals before it.
type Removal struct {
	inv     *Invoker
	arrived time.Time // catchUpWait counts from here, so the waits of queued requests do not add up
}

// BeginRemoval waits for the request's turn. Unless it fails, the caller must call End.
func (inv *Invoker) BeginRemoval(ctx context.Context) (Removal, error) {
	r := Removal{inv: inv, arrived: time.Now()}
	select {
	case inv.removing <- struct{}{}:
		return r, nil
	case <-ctx.Done():
		return Removal{}, ctx.Err()
	}
}

// End lets the next request begin.
func (r Removal) End() { <-r.inv.removing }

// CheckQuorum refuses to remove a voter that the others need for a quorum. After an election, a follower is unhealthy until it has the
// new leader's first entry, so CheckQuorum waits for such followers before it refuses.
func (r Removal) CheckQuorum(ctx context.Context, state *wire.AutopilotState, p messages.RaftServer) error {
	ctx, cancel := context.WithDeadline(ctx, r.arrived.Add(catchUpWait))
	defer cancel()
	refusal := checkQuorumIn(state, p)
	for refusal != nil && anyVoterInOtherTerm(state) {
		wallclock.Pause(ctx, pollInterval)
		next, err := r.inv.CheckServers(ctx, new(wire.DCSpecificRequest))
		if err != nil || ctx.Err() != nil || !isHealthy(next, p) { // if p fails meanwhile, the others still need it
			break
		}
		state, refusal = next, checkQuorumIn(next, p)
	}
	return refusal
}

// anyVoterInOtherTerm reports whether a voter's log ends in another term than the leader's. Term 0 means that it has not responded.
func anyVoterInOtherTerm(state *wire.AutopilotState) bool {
	leader := state.Servers[state.Leader]
	for _, s := range state.Servers {
		if leader != nil && s.State != wire.RaftNonVoter && s.Stats.LastTerm != 0 && s.Stats.LastTerm != leader.Stats.LastTerm {
			return true
		}
	}
	return false
}

func isHealthy(state *wire.AutopilotState, p messages.RaftServer) bool {
	s := state.Servers[p.ID]
	return s != nil && s.Health.Healthy
}

// checkQuorumIn is CheckQuorum for one poll. The failed voters can always be removed first.
func checkQuorumIn(state *wire.AutopilotState, p messages.RaftServer) error {
	if !p.Voter || !isHealthy(state, p) {
		return nil
	}
	var peers []messages.RaftServer
	for _, id := range slices.Sorted(maps.Keys(state.Servers)) {
		peers = append(peers, messages.RaftServer{ID: id, Address: state.Servers[id].Server.Address, Voter: state.Servers[id].State != wire.RaftNonVoter})
	}
	rest := messages.QuorumOf(peers, func(p messages.RaftServer) bool { return state.Servers[p.ID].Health.Healthy }).Without(p.ID)
	if rest.Voters() == 0 || rest.Holds() {
		return nil
	}
	var failed []string
	for _, down := range rest.Down {
		failed = append(failed, fmt.Sprintf("%q (%s)", cmp.Or(state.Servers[down.ID].Server.Name, down.ID), down.Address))
	}
	return fmt.Errorf("without server %q (%s) only %d of %d voters would be healthy, too few to elect a leader; first restart or remove the failed ones: %s",
		state.Servers[p.ID].Server.Name, p.Address, len(rest.Working), rest.Voters(), strings.Join(failed, ", "))
}
