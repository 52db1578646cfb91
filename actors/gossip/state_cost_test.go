package gossip

import (
	"strconv"
	"testing"

	"github.com/actor-consul/consul/messages"
)

// TestRefreshAllocatesItsTablesOnce covers the steps that each batch of events repeats for all members.
func TestRefreshAllocatesItsTablesOnce(t *testing.T) {
	var members []messages.Member
	for i := range 800 {
		m := member("n"+strconv.Itoa(i), strconv.Itoa(i), "10.0.0.1:8301", messages.MemberAlive)
		m.Tags["role"] = "node"
		members = append(members, m)
	}
	announced := announcedMembers{}
	announced.diff(members)
	if n := testing.AllocsPerRun(3, func() { newHolders(members[0], members) }); n > 12 {
		t.Errorf("the holders allocate %.0f times", n)
	}
	if n := testing.AllocsPerRun(3, func() { announced.diff(members) }); n > 8 {
		t.Errorf("comparing unchanged members allocates %.0f times", n)
	}
}
