package raft

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// replayCounter counts the entries that it applies instead of restoring them from a snapshot.
type replayCounter struct {
	words
	applied atomic.Int32
}

func (c *replayCounter) Apply(log *raft.Log) any {
	c.applied.Add(1)
	return c.words.Apply(log)
}

// TestEmptyConsulServerDoesNotReplayTheLog adds a server, and then replaces it without a change of the peer set.
func TestEmptyConsulServerDoesNotReplayTheLog(t *testing.T) {
	for consul, replayed := range map[bool]int32{true: 0, false: 2} {
		inVirtualTime(t, func(t *testing.T) {
			leader := newServer(t, "a", overPipes)
			leader.cfg.Bootstrap, leader.cfg.DataDir = true, t.TempDir()
			leader.cfg.Probe = func(ctx context.Context, address string) (*wire.RaftStats, error) {
				stats, err := probeServer(ctx, address)
				if consul && err == nil {
					stats.Self = nil
				}
				return stats, err
			}
			leader.start().leads()
			added := newServer(t, "b", overPipes)
			for round := range int32(2) {
				leader.mustPut("x", "y")
				fsm := new(replayCounter)
				added.cfg.FSM = fsm
				added.start()
				if round == 0 {
					_, err := do(leader, &messages.PutPeer{Server: messages.RaftServer{ID: "b", Address: added.cfg.Advertise}})
					noError(t, err)
				}
				await(t, "the new server has the state", func() bool { return slices.Equal(fsm.get(), leader.words.get()) })
				if got, want := fsm.applied.Load(), replayed*(round+1); got != want {
					t.Errorf("Consul: %t, round %d: it has replayed %d entries, want %d", consul, round, got, want)
				}
				added.stop()
			}
		})
	}
}
