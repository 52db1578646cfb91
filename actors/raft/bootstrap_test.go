package raft

import (
	"context"
	"maps"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// Gossip still lists a dead server as alive, and its successor responds in its place.
func TestExpectOutlastsAReplacedServer(t *testing.T) {
	for same, change := range map[string]func(*messages.Member){
		"address": func(m *messages.Member) { m.Tags["id"] = "old" },
		"node ID": func(m *messages.Member) { m.Tags["port"] = "1" },
	} {
		inVirtualTime(t, func(t *testing.T) {
			pool := &messages.Published[messages.PoolView]{}
			s := newServer(t, "a", func(c *Config) {
				overPipes(c)
				c.BootstrapExpect, c.Pool = 2, pool
				c.AskPeers = func(context.Context, string) ([]string, error) { return nil, nil }
			}).start()
			self, successor := poolOf(s).Members[0], server("b", "expect=2")
			self.Tags["expect"] = "2"
			old := successor
			old.Name, old.Tags = "old", maps.Clone(old.Tags)
			change(&old)
			peersWith := func(members ...messages.Member) int {
				pool.Publish(&messages.PoolView{Members: members})
				s.addr.Tell(&messages.MembersChanged{})
				time.Sleep(time.Minute)
				synctest.Wait()
				conf, _ := do(s, &messages.GetRaftConfiguration{})
				return len(conf.Servers)
			}

			if n := peersWith(self, successor, old); n != 0 || s.logs.FilterMessageSnippet("two servers have the "+same).Len() == 0 {
				t.Errorf("with the same %s: %d peers, or the log does not give the reason", same, n)
			}
			old.Status = messages.MemberFailed
			if n := peersWith(self, successor, old); n != 2 {
				t.Errorf("after the failure of the server with the same %s: %d peers, want 2", same, n)
			}
		})
	}
}

// The successor has not joined the pool yet, so only its response shows that the listed server is dead.
func TestExpectChecksWhoResponds(t *testing.T) {
	for name, tt := range map[string]struct {
		stats *wire.RaftStats
		err   error
		peers int
	}{
		"the listed server":     {stats: &wire.RaftStats{Self: &wire.ServerSelf{ID: server("b").Tags["id"]}}, peers: 2},
		"Consul":                {stats: &wire.RaftStats{}, peers: 2},
		"a path with a low MTU": {err: errSilent, peers: 2},
		"a successor":           {stats: &wire.RaftStats{Self: &wire.ServerSelf{ID: "successor"}}},
	} {
		inVirtualTime(t, func(t *testing.T) {
			pool := &messages.Published[messages.PoolView]{}
			s := newServer(t, "a", func(c *Config) {
				overPipes(c)
				c.BootstrapExpect, c.Pool = 2, pool
				c.AskPeers = func(context.Context, string) ([]string, error) { return nil, nil }
				c.Probe = func(context.Context, string) (*wire.RaftStats, error) { return tt.stats, tt.err }
			}).start()
			self := poolOf(s).Members[0]
			self.Tags["expect"] = "2"
			pool.Publish(&messages.PoolView{Members: []messages.Member{self, server("b", "expect=2")}})
			s.addr.Tell(&messages.MembersChanged{})
			time.Sleep(time.Minute)
			synctest.Wait()

			conf, _ := do(s, &messages.GetRaftConfiguration{})
			if len(conf.Servers) != tt.peers {
				t.Errorf("with a response from %s: %d peers, want %d", name, len(conf.Servers), tt.peers)
			}
		})
	}
}
