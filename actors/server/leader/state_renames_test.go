package leader

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// named returns the member with the node ID "id-1" under one of its names.
func named(name string, status messages.MemberStatus) messages.Member {
	m := client(name, status)
	m.Tags["id"] = "id-1"
	return m
}

// rename replaces the catalog's contents with the node "id-1". An agent registers itself without a serfHealth check.
func (c *fakeCatalog) rename(name string, monitored bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := catalogNode{node: &wire.Node{ID: "id-1", Node: name}}
	if monitored {
		e.serf = serfHealth(name, wire.HealthPassing, wire.SerfCheckAliveOutput)
	}
	c.entries = map[string]catalogNode{name: e}
}

func TestRenamedNode(t *testing.T) {
	const alive, failed, left = messages.MemberAlive, messages.MemberFailed, messages.MemberLeft
	type pool = []messages.Member
	tests := []struct {
		name      string
		stored    string
		monitored bool
		members   pool
		want      []string
	}{
		{"both_names_alive", "new", true, pool{named("new", alive), named("old", alive)}, nil},
		{"agent_has_registered", "new", false, pool{named("new", alive), named("old", alive)}, []string{"new passing"}},
		{"agent_is_ahead_of_gossip", "new", false, pool{named("old", alive)}, nil},
		{"agent_returns_to_a_failed_name", "new", false, pool{named("new", failed), named("old", alive)}, nil},
		{"old_name_failed", "old", true, pool{named("new", alive), named("old", failed)}, []string{"new passing"}},
		{"leader_was_renamed", "old", true, pool{named("old", alive), named("s1", alive)}, []string{"s1 passing"}},
		{"both_names_failed", "new", true, pool{named("new", failed), named("old", failed)}, []string{"new critical"}},
		{"old_case_failed", "web", true, pool{named("WEB", alive), named("web", failed)}, nil},
		{"old_case_left", "web", true, pool{named("WEB", alive), named("web", left)}, nil},
		{"old_case_reaped", "web", true, pool{named("WEB", alive)}, nil},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newFixture(t)
				s.catalog.rename(tt.stored, tt.monitored)
				s.members(tt.members...)
				s.lead()
				s.membersChanged(messages.Updated)
				s.want(t, "after two reconciliations", tt.want...)
			})
		})
	}
}

func TestRenameCompletesWithoutAnEvent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFixture(t)
		s.catalog.rename("old", true)
		s.members(named("new", messages.MemberAlive), named("old", messages.MemberAlive))
		s.lead()
		s.want(t, "before the agent has registered")
		s.catalog.rename("new", false)
		time.Sleep(retryInterval)
		synctest.Wait()
		s.want(t, "afterwards", "new passing")
	})
}

func TestMemberReclaimsItsNodeID(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFixture(t)
		s.catalog.rename("external", false)
		s.members(named("n", messages.MemberAlive))
		s.lead()
		time.Sleep(renameGrace)
		synctest.Wait()
		s.want(t, "when gossip never reports the other name", "n passing")
	})
}
