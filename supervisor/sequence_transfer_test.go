package supervisor

import (
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest/sequence"
	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
	"github.com/actor-consul/consul/messages"
)

// withFollowerDown runs a test for each follower, after it has been down for so long that the library would pause replication for ten seconds.
func withFollowerDown(t *testing.T, test func(sim *simulation, leader *instance, down, other *machine)) {
	tier.Long(t)
	for offset := 1; offset < sequenceServers; offset++ {
		synctest.Test(t, func(t *testing.T) {
			sim := newSimulation(t, sequenceServers, nil)
			leader := sim.leader()
			down, other := sim.hosts[(leader.n+offset)%sequenceServers], sim.hosts[(leader.n+2*offset)%sequenceServers]
			down.stop(messages.MemberFailed)
			time.Sleep(11 * time.Second)
			test(sim, leader, down, other)
		})
	}
}

func (sim *simulation) requireWrites(leader *instance) {
	sim.t.Helper()
	before := leader.raft.Load().AppliedIndex()
	time.Sleep(time.Second)
	if sim.leader() != leader || leader.raft.Load().AppliedIndex() == before {
		sim.fatalf("%s commits no writes", leader.id)
	}
}

func TestReturnedFollowerCountsTowardsQuorum(t *testing.T) {
	withFollowerDown(t, func(sim *simulation, leader *instance, down, other *machine) {
		down.start()
		time.Sleep(time.Second)
		other.stop(messages.MemberFailed)
		sim.requireWrites(leader)
	})
}

func TestLeaderLeavesAfterFollowerReturns(t *testing.T) {
	withFollowerDown(t, func(sim *simulation, leader *instance, down, _ *machine) {
		down.start()
		began := time.Now()
		leader.leave()
		if sim.leader() == nil || time.Since(began) > time.Second {
			sim.fatalf("no other server leads within a second")
		}
	})
}

func TestTwoServersLeaveAfterThirdReturns(t *testing.T) {
	withFollowerDown(t, func(sim *simulation, leader *instance, down, other *machine) {
		down.start()
		var leaving sync.WaitGroup
		leaving.Go(leader.leave)
		leaving.Go(other.leave)
		leaving.Wait()
		sim.awaitLeader()
		sim.awaitVoters(sequence.Of(down.n))
	})
}

func TestTransferToDownFollowerKeepsWrites(t *testing.T) {
	withFollowerDown(t, func(sim *simulation, leader *instance, down, _ *machine) {
		transfer := func() error {
			_, err := ask.Do(sim.t.Context(), leader.node, &messages.TransferLeadership{ID: down.id, Address: down.addr})
			return err
		}
		for range 3 {
			if err := transfer(); err == nil || !strings.Contains(err.Error(), "cannot become leader: the server does not respond") {
				sim.fatalf("a transfer to %s: %v", down.id, err)
			}
		}
		sim.requireWrites(leader)

		down.start()
		err := transfer()
		sim.awaitLeader()
		if err != nil || sim.leader().machine != down {
			sim.fatalf("%s does not lead after its return: %v", down.id, err)
		}
	})
}
