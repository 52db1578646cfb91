package peerset

import (
	"slices"
	"strconv"
	"testing"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
	"github.com/actor-consul/consul/messages"
)

// The bits of a server's state in TestAllows.
const (
	votes = 1 << iota
	responds
	states
)

// TestAllows tries every change in every peer set of up to seven servers, whichever of them vote and respond.
func TestAllows(t *testing.T) {
	for size, combinations := 1, states; size <= tier.Size(5, 7); size, combinations = size+1, combinations*states {
		for combination := range combinations {
			servers := make([]int, size)
			for i := range servers {
				servers[i], combination = combination%states, combination/states
			}
			for target := range servers {
				for _, voter := range []bool{false, true} {
					checkChange(t, servers, target, voter, false)
					checkChange(t, servers, target, voter, true)
				}
			}
		}
	}
}

// checkChange compares Allows with a count of the votes. If the target has no vote, it is also tried as a server outside the peer set.
func checkChange(t *testing.T, servers []int, target int, voter, force bool) {
	var peers []messages.RaftServer
	var up, down int // voters after the change
	for i, state := range servers {
		peers = append(peers, messages.RaftServer{ID: strconv.Itoa(i), Voter: state&votes != 0})
		switch {
		case i == target && !voter, i != target && state&votes == 0:
		case state&responds != 0:
			up++
		default:
			down++
		}
	}
	lowersQuorum := peers[target].Voter && !voter && (up+down)%2 == 1
	want, sets := peers[target].Voter == voter || up > down || force && lowersQuorum, [][]messages.RaftServer{peers}
	if !peers[target].Voter {
		sets = append(sets, slices.Delete(slices.Clone(peers), target, target+1))
	}
	for _, set := range sets {
		before := slices.Clone(set)
		next, ok := Allows(set, messages.RaftServer{ID: strconv.Itoa(target), Voter: voter}, force, func(id string) bool { return servers[id[0]-'0']&responds != 0 })
		if ok != want || len(next.Working) != up || len(next.Down) != down || !slices.Equal(set, before) {
			t.Fatalf("states %v, server %d votes: %t, force: %t: got %+v, %t; want %d up, %d down, %t", servers, target, voter, force, next, ok, up, down, want)
		}
	}
}
