package raft

import (
	"context"
	"maps"
	"testing"
	"time"

	"github.com/actor-consul/consul/messages"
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
