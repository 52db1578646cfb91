package serverrpc

import (
	"testing"
	"time"
)

func TestTurns(t *testing.T) {
	turns, now := newTurns(), time.Now()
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
		{"a small datacenter never waits", 0, replicaRate, 0},
		{"a larger one does", 0, replicaRate, time.Second},
		{"the pause has a limit", 0, 100 * replicaRate, maxReplicaPause},
		{"requests beyond the limit have taken no turns", maxReplicaPause + time.Second, replicaRate, 0},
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
