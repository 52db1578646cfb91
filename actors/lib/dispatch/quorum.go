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

// LockRemovals waits until no other request is removing a server, so that each quorum check sees the removals before it.
func (inv *Invoker) LockRemovals(ctx context.Context) (unlock func(), err error) {
	select {
	case inv.removing <- struct{}{}:
		return func() { <-inv.removing }, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// CheckQuorum refuses to remove a voter that the others need for a quorum. After an election, a follower is unhealthy until it has the
// new leader's first entry, so CheckQuorum waits for such followers before it refuses.
func (inv *Invoker) CheckQuorum(ctx context.Context, state *wire.AutopilotState, p messages.RaftServer) error {
	ctx, cancel := context.WithTimeout(ctx, catchUpWait)
	defer cancel()
	refusal := checkQuorumIn(state, p)
	for refusal != nil && anyVoterInOtherTerm(state) {
		wallclock.Pause(ctx, pollInterval)
		next, err := inv.CheckServers(ctx, new(wire.DCSpecificRequest))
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
