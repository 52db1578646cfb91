package supervisor

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest/sequence"
	"github.com/actor-consul/consul/messages/wire"
)

// TestZoneVoterDies simulates four servers in three redundancy zones, in virtual time. When the voter of the zone with two
// servers is killed, the other one takes over. The killed server then stands by for it.
func TestZoneVoterDies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sim := newSimulation(t, 4, &wire.AutopilotConfig{
			CleanupDeadServers: true, MaxTrailingLogs: 250, ServerStabilizationTime: 10 * time.Second, RedundancyZoneTag: "zone",
		})
		time.Sleep(20 * time.Second) // the fourth server would have a vote by now
		sim.awaitVoters(sequence.Of(0, 1, 2))

		sim.hosts[0].kill()
		began := time.Now()
		sim.awaitVoters(sequence.Of(1, 2, 3))
		t.Logf("the other server of the zone votes after %v", time.Since(began))

		sim.hosts[0].start()
		time.Sleep(20 * time.Second)
		sim.awaitVoters(sequence.Of(1, 2, 3))
		sim.mu.Lock()
		acked := slices.Clone(sim.acked)
		sim.mu.Unlock()
		for _, inst := range sim.running() {
			if !sim.within(leaderBudget, func() bool { return len(inst.entries.lost(acked)) == 0 }) {
				sim.fatalf("%s has lost %d of %d acknowledged entries", inst.id, len(inst.entries.lost(acked)), len(acked))
			}
		}
	})
}
