package router

import (
	"slices"
	"strconv"
	"testing"

	"github.com/actor-consul/consul/messages"
)

func TestForeignServersAreNotUsed(t *testing.T) {
	lan := &messages.PoolView{Cluster: "A"}
	for i, cluster := range []string{"A", "", "B", "B"} {
		m := pool("s.dc1").Members[0]
		m.Name, m.Tags["dc"], m.Tags["wan_join_port"], m.Tags[messages.ClusterTag] = "s"+strconv.Itoa(i), "dc1", "8302", cluster
		lan.Members = append(lan.Members, m)
	}
	lan.Members[3].Status = messages.MemberFailed
	s := newState("dc1")
	s.update(lan, nil, first)
	if got := slices.Sorted(slices.Values(names(s.order["dc1"]))); !slices.Equal(got, []string{"s0", "s1"}) || len(s.failed) > 0 {
		t.Errorf("the routes are %v, and the failed servers %v", got, s.failed)
	}
	if got := missingFromWAN(lan, &messages.PoolView{}); len(got) != 2 {
		t.Errorf("the WAN pool would join %v", got)
	}
}
