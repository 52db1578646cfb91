package serverrpc

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

func TestTurns(t *testing.T) {
	turns, now := newTurns(1), time.Now()
	last := func(requests int) (pause time.Duration) {
		for range requests {
			pause = turns.pause(now, 15*time.Second)
		}
		return pause.Round(time.Millisecond)
	}
	for _, step := range []struct {
		why      string
		later    time.Duration
		requests int
		want     time.Duration
	}{
		{"a small datacenter never waits", 0, minReplicaRate, 0},
		{"a larger one does", 0, minReplicaRate, time.Second},
		{"the pause has a limit", 0, 100 * minReplicaRate, maxReplicaPause},
		{"requests beyond the limit have taken no turns", maxReplicaPause + time.Second, minReplicaRate, 0},
	} {
		now = now.Add(step.later)
		if got := last(step.requests); got != step.want {
			t.Errorf("%s: the pause is %s, want %s", step.why, got, step.want)
		}
	}
	if got := turns.pause(now, 1); got != 1 {
		t.Errorf("a replica that catches up waits for %s", got)
	}
}

// TestTurnsGrowWithCPUs counts the seconds until each of 10,000 replicas has had a turn, on a server that is already at its limit.
func TestTurnsGrowWithCPUs(t *testing.T) {
	for cpus, want := range map[int]time.Duration{2: 5 * time.Second, 4: 2500 * time.Millisecond, 10: time.Second} {
		turns, now := newTurns(cpus), time.Now()
		var pause time.Duration
		for range turns.Burst() + 10_000 {
			pause = turns.pause(now, 0)
		}
		if pause.Round(time.Millisecond) != want {
			t.Errorf("with %d CPUs, the last replica waits for %s, want %s", cpus, pause, want)
		}
	}
}

func TestReconnectedReplicaDoesNotQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		await := paceReplicas(Config{Invoker: dispatch.New(dispatch.Config{View: state.NewStore().View})}, newTurns(1))
		waited := func(client *clientInfo) time.Duration {
			began := time.Now()
			await(t.Context(), client, &wire.ReplicaChangesRequest{QueryOptions: wire.QueryOptions{MinQueryIndex: 1}})
			return time.Since(began).Round(10 * time.Millisecond)
		}
		var client *clientInfo
		for i := range 2 * minReplicaRate {
			if client = new(clientInfo); waited(client) > 0 {
				t.Fatalf("the first request on connection %d was delayed", i)
			}
		}
		if got := waited(client); got != time.Second {
			t.Errorf("a second request waits for %s, want the 1s of turns that the first requests have used up", got)
		}
	})
}
