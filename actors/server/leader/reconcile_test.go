package leader

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/actors/lib/rules/healthtag"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// TestOnlyRelevantUpdatesAreReconciled removes another member's node, which any reconciliation registers again.
func TestOnlyRelevantUpdatesAreReconciled(t *testing.T) {
	tagged := func(m messages.Member, tag string) messages.Member { m.Tags[tag] = "changed"; return m }
	alive := func() messages.Member { return client("n", messages.MemberAlive) }
	moved := alive()
	moved.Addr = moved.Addr.Next()
	for name, tt := range map[string]struct {
		was, is    messages.Member
		reconciles bool
	}{
		"a view that was compared": {alive(), alive(), false},
		"an unrelated tag":         {alive(), tagged(alive(), "other"), false},
		"the health tag":           {alive(), tagged(alive(), healthtag.Name), true},
		"the node ID":              {alive(), tagged(alive(), "id"), true},
		"the datacenter":           {tagged(alive(), "dc"), alive(), true},
		"the role":                 {server("n", messages.MemberAlive), alive(), true},
		"a return":                 {tagged(alive(), messages.ReturnsTag), alive(), true},
		"the address":              {alive(), moved, true},
		"a refuted leave":          {client("n", messages.MemberLeaving), alive(), true},
		"a server's tag":           {server("n", messages.MemberAlive), tagged(server("n", messages.MemberAlive), "other"), true},
	} {
		synctest.Test(t, func(t *testing.T) {
			s, witness := newFixture(t), client("a", messages.MemberAlive)
			s.members(witness, tt.was)
			s.lead()
			if err := s.catalog.deregister(t.Context(), &wire.DeregisterRequest{Node: "a"}); err != nil {
				t.Fatal(err)
			}
			s.catalog.takeWrites()
			s.members(witness, tt.is)
			s.membersChanged(messages.Updated, tt.is)
			if got := s.catalog.takeWrites(); slices.Contains(got, "a passing") != tt.reconciles {
				t.Errorf("%s: written %v", name, got)
			}
		})
	}
}

// namesOnly is a catalog in which each node's ID is its name. Reading a whole entry panics.
type namesOnly struct{ Catalog }

func (namesOnly) NodeName(id string) (string, bool) { return id, true }

func TestRegisteredMemberCostsLittle(t *testing.T) {
	m := client("n", messages.MemberAlive)
	m.Tags["id"] = m.Name
	if got := new(renames).current([]messages.Member{m}, "s1", namesOnly{}, time.Now()); len(got) != 1 {
		t.Errorf("selected %v, want the member", got)
	}
	stored := catalogNode{node: &wire.Node{Node: "n"}, serf: serfHealth("n", wire.HealthPassing, wire.SerfCheckAliveOutput)}
	if n := testing.AllocsPerRun(10, func() { reconciler{}.reconcileMember(m, stored) }); n > 0 {
		t.Errorf("comparing the member allocates %.0f times", n)
	}
}
