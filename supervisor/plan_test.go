package supervisor

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/actors/leave"
	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/messages"
)

// TestLeaveWaitsLongerOnASlowDisk runs the plan without its owners, so that every step times out.
func TestLeaveWaitsLongerOnASlowDisk(t *testing.T) {
	for latency, factor := range map[time.Duration]int{time.Millisecond: 1, 450 * time.Millisecond: 4, 3 * time.Second: 8, time.Minute: 1} {
		synctest.Test(t, func(t *testing.T) {
			b := newTestBuilder(t)
			b.tree()
			b.raft.Publish(&messages.RaftStatus{Progress: func() messages.RaftProgress { return messages.RaftProgress{DiskLatency: latency} }})
			address, _ := actortest.Parent[messages.Leave](t, actortest.System(t), b.leave(), leave.Name)
			begun, err := ask.Do(t.Context(), address, &messages.BeginLeave{Force: true})
			if err != nil {
				t.Fatal(err)
			}
			took := map[string]time.Duration{}
			for line := range begun.Progress {
				took[line.Step] = line.Took
			}
			for _, step := range leavePlan {
				want := step.Budget
				if step.Owner == "raft" || step.Owner == "local" {
					want *= time.Duration(factor)
				}
				if took[step.Name] != want {
					t.Errorf("with a disk latency of %v, the step to %s timed out after %v, want %v", latency, step.Name, took[step.Name], want)
				}
			}
		})
	}
}
