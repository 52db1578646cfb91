package raft

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/actor-consul/consul/actors/lib/rules/peerset"
	"github.com/actor-consul/consul/messages"
)

// sendRemoval requests a removal without waiting for the result.
func (s *testServer) sendRemoval(other *testServer) <-chan messages.Result[messages.Unit] {
	msg := &messages.RemovePeer{ID: other.cfg.NodeID}
	result := msg.Expect()
	s.addr.Tell(msg)
	return result
}

// TestChangesKeepTheirOrder also shows that a change is made if its requester does not wait.
func TestChangesKeepTheirOrder(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		leader, _ := leaderOf(t, newMachines(t, 3, 0).servers...)
		want := leader.leads().status.Load().Peers()
		for i := range 10 {
			added := messages.RaftServer{ID: fmt.Sprint("new", i), Address: fmt.Sprint("new:", i)}
			want = append(want, added)
			leader.addr.Tell(&messages.PutPeer{Server: added})
		}
		_, err := do(leader, &messages.RemovePeer{ID: "new9"})
		noError(t, err)
		if got, want := leader.status.Load().Peers(), want[:len(want)-1]; !slices.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	})
}

// TestEachChangeSeesTheOneBefore requests two removals, of which the peer set can bear only one.
func TestEachChangeSeesTheOneBefore(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		leader, followers := leaderOf(t, newMachines(t, 4, 0).servers...)
		leader.leads()
		followers[0].stop()
		first, second := leader.sendRemoval(followers[1]), leader.sendRemoval(followers[2])
		x, y := (<-first).Err, (<-second).Err
		if (x == nil) == (y == nil) || !errors.Is(errors.Join(x, y), peerset.ErrNoQuorum) {
			t.Errorf("got %v and %v", x, y)
		}
		leader.mustPut("x")
	})
}

func TestWaitingChangeDelaysNoOther(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		leader, followers := leaderOf(t, newMachines(t, 3, 0).servers...)
		leader.leads()
		followers[0].stop()
		waiting := leader.sendRemoval(followers[1])
		noError(t, leader.remove(followers[0]))
		noError(t, (<-waiting).Err) // it no longer needs the stopped voter
	})
}

func TestWaitingChangeEndsWithLeadership(t *testing.T) {
	for name, end := range map[string]func(leader, follower *testServer){
		"stop":        func(leader, _ *testServer) { leader.stop() },
		"lost quorum": func(_, follower *testServer) { follower.stop() },
		"transfer": func(leader, follower *testServer) {
			leader.addr.Tell(&messages.TransferLeadership{ID: follower.cfg.NodeID, Address: follower.cfg.Advertise})
		},
	} {
		inVirtualTime(t, func(t *testing.T) {
			leader, followers := leaderOf(t, newMachines(t, 3, 0).servers...)
			leader.leads()
			followers[0].stop()
			waiting := leader.sendRemoval(followers[1])
			synctest.Wait()
			end(leader, followers[1])
			if err := (<-waiting).Err; !errors.Is(err, messages.ErrNotLeader) {
				t.Errorf("%s: %v", name, err)
			}
		})
	}
}
