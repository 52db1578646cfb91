package raft

import (
	"fmt"
	"net/netip"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/actor-consul/consul/messages"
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

func TestNewConsulServerDoesNotReplayTheLog(t *testing.T) {
	for tag, replayed := range map[string]int32{"other": 0, messages.OwnTag: 2} {
		pool, fsm := new(messages.Published[messages.PoolView]), new(replayCounter)
		leader := newServer(t, "a", func(c *Config) { c.Bootstrap, c.DataDir, c.Pool = true, t.TempDir(), pool }).start().leads()
		leader.mustPut("x", "y")
		added := newServer(t, "b", func(c *Config) { c.FSM = fsm }).start()
		addr := netip.MustParseAddrPort(added.cfg.Advertise)
		tags := map[string]string{"role": "consul", "id": "b", "port": fmt.Sprint(addr.Port()), "ft_fs": "1", tag: "1"}
		pool.Publish(&messages.PoolView{Members: []messages.Member{{Name: "b", Addr: addr.Addr(), Status: messages.MemberAlive, Tags: tags}}})
		if _, err := do(leader, &messages.PutPeer{Server: messages.RaftServer{ID: "b", Address: added.cfg.Advertise}}); err != nil {
			t.Fatal(err)
		}
		await(t, "the new server has the state", func() bool { return slices.Equal(fsm.get(), []string{"x", "y"}) })
		if got := fsm.applied.Load(); got != replayed {
			t.Errorf("a server with the tag %q has replayed %d entries, want %d", tag, got, replayed)
		}
	}
}
