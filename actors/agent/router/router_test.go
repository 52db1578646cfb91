package router

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/messages"
)

// pool returns a view with alive servers, whose names are written NAME.DC.
func pool(names ...string) *messages.PoolView {
	v := &messages.PoolView{}
	for i, n := range names {
		dc := n[len(n)-3:]
		v.Members = append(v.Members, messages.Member{
			Name: n, Status: messages.MemberAlive, Addr: netip.AddrFrom4([4]byte{127, 0, 0, byte(i + 1)}),
			Tags: map[string]string{"role": "consul", "dc": dc, "port": "8300"},
		})
	}
	return v
}

func first(int) int { return 0 }

func names(servers []messages.Server) (all []string) {
	for _, s := range servers {
		all = append(all, s.Name)
	}
	return all
}

func TestUpdate(t *testing.T) {
	failed := pool("a.dc1", "b.dc1")
	failed.Members[0].Status = messages.MemberFailed
	moved := pool("b.dc1", "a.dc1") // reversed: each has the address of the other
	steps := []struct {
		name     string
		lan, wan *messages.PoolView
		dc1, dc2 []string
		changed  bool
	}{
		{name: "no_pools"},
		{name: "new_servers_go_to_random_positions", lan: pool("a.dc1", "b.dc1"), dc1: []string{"b", "a"}, changed: true},
		{name: "no_change", lan: pool("a.dc1", "b.dc1"), dc1: []string{"b", "a"}},
		{name: "other_datacenters_come_from_the_wan_pool", lan: pool("a.dc1", "b.dc1"), wan: pool("a.dc1", "x.dc2"), dc1: []string{"b", "a"}, dc2: []string{"x"}, changed: true},
		{name: "failed_servers_are_removed", lan: failed, dc1: []string{"b"}, changed: true},
		{name: "a_server_with_a_new_address_is_new", lan: moved, dc1: []string{"b", "a"}, changed: true},
		{name: "all_gone", changed: true},
	}
	s := newState("dc1")
	for _, tt := range steps {
		changed := s.update(tt.lan, tt.wan, first)
		r := s.routes().Servers
		if !slices.Equal(names(r["dc1"]), tt.dc1) || !slices.Equal(names(r["dc2"]), tt.dc2) || changed != tt.changed {
			t.Errorf("%s: dc1 %v, dc2 %v, changed %v; want %v, %v, %v", tt.name, names(r["dc1"]), names(r["dc2"]), changed, tt.dc1, tt.dc2, tt.changed)
		}
	}
}

// TestNewServerIsNotFirst: a server that has just started may know no leader yet. It can take any other position.
func TestNewServerIsNotFirst(t *testing.T) {
	for want, random := range map[string]func(int) int{"b c a": first, "b a c": func(n int) int { return n - 1 }} {
		s := newState("dc1")
		s.update(pool("a.dc1", "b.dc1"), nil, first)
		s.update(pool("a.dc1", "b.dc1", "c.dc1"), nil, random)
		if got := strings.Join(names(s.routes().Servers["dc1"]), " "); got != want {
			t.Errorf("the order is %s, want %s", got, want)
		}
	}
}

// TestFailedDatacenter: if all servers of a datacenter have failed, they are still
// published as failed.
func TestFailedDatacenter(t *testing.T) {
	s := newState("dc1")
	wan := pool("a.dc1", "x.dc2", "y.dc2")
	s.update(nil, wan, first)
	lost := pool("a.dc1", "x.dc2", "y.dc2")
	for i := range lost.Members {
		lost.Members[i].Status = messages.MemberFailed
	}
	if !s.update(nil, lost, first) || s.update(nil, lost, first) {
		t.Error("the failure must be reported as a change exactly once")
	}
	r := s.routes()
	if got := names(r.Failed["dc2"]); len(r.Servers["dc2"]) != 0 || !slices.Equal(got, []string{"x", "y"}) || r.Failed["dc1"] != nil {
		t.Errorf("alive: %v, failed: %v", r.Servers, r.Failed)
	}
	if !s.update(nil, wan, first) || len(s.routes().Failed) != 0 || len(s.routes().Servers["dc2"]) != 2 {
		t.Errorf("after they recovered: %+v", s.routes())
	}
}

// TestReplaced: a server that has a new ID, because it lost its data directory, keeps its
// position and is published with the new ID.
func TestReplaced(t *testing.T) {
	s := newState("dc1")
	s.update(pool("a.dc1", "b.dc1"), nil, first)
	anew := pool("a.dc1", "b.dc1")
	anew.Members[0].Tags["id"] = "another"
	if !s.update(anew, nil, first) || s.update(anew, nil, first) {
		t.Error("the new ID must be reported as a change exactly once")
	}
	if got := s.routes().Servers["dc1"]; len(got) != 2 || got[1].Name != "a" || got[1].ID != "another" {
		t.Errorf("servers: %+v, want a at the second position with its new ID", got)
	}
}

// TestFailedServers: the failed servers of this datacenter are taken from the LAN pool.
func TestFailedServers(t *testing.T) {
	s := newState("dc1")
	lan := pool("a.dc1", "b.dc1")
	lan.Members[0].Status = messages.MemberFailed
	s.update(lan, pool("a.dc1"), first)
	if r := s.routes(); !slices.Equal(names(r.Failed["dc1"]), []string{"a"}) || !slices.Equal(names(r.Servers["dc1"]), []string{"b"}) {
		t.Errorf("alive: %v, failed: %v", r.Servers, r.Failed)
	}
}

func TestDemoteAndRotate(t *testing.T) {
	s := newState("dc1")
	s.update(pool("a.dc1", "b.dc1", "c.dc1"), nil, func(n int) int { return n - 1 })
	held := s.routes().Servers["dc1"]
	if !s.demote("dc1", "127.0.0.1:8300") || s.demote("dc1", "127.0.0.1:8300") || s.demote("dc1", "127.0.0.9:8300") || s.demote("dc9", "x") {
		t.Error("only the first demotion changes anything")
	}
	if got, want := names(s.routes().Servers["dc1"]), []string{"b", "c", "a"}; !slices.Equal(got, want) {
		t.Errorf("after a demotion: %v, want %v", got, want)
	}
	s.rotate()
	if got, want := names(s.routes().Servers["dc1"]), []string{"c", "a", "b"}; !slices.Equal(got, want) {
		t.Errorf("after a rotation: %v, want %v", got, want)
	}
	if got, want := names(held), []string{"a", "b", "c"}; !slices.Equal(got, want) {
		t.Errorf("a published order has changed: %v, want %v", got, want)
	}
}

func TestMissingFromWAN(t *testing.T) {
	lan, wan := pool("a.dc1", "b.dc1", "c.dc1"), pool("a.dc1", "b.dc1", "x.dc2")
	for i := range lan.Members {
		lan.Members[i].Name = lan.Members[i].Name[:1]
		lan.Members[i].Tags["wan_join_port"] = "8302"
	}
	wan.Members[1].Status = messages.MemberFailed
	tests := []struct {
		name     string
		lan, wan *messages.PoolView
		want     []string
	}{
		{name: "missing_and_failed_servers", lan: lan, wan: wan, want: []string{"b.dc1/127.0.0.2:8302", "c.dc1/127.0.0.3:8302"}},
		{name: "none_missing", lan: lan, wan: pool("a.dc1", "b.dc1", "c.dc1")},
		{name: "no_wan", lan: lan},
		{name: "no_wan_port", lan: pool("a.dc1"), wan: pool("x.dc2")},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			if got := missingFromWAN(tt.lan, tt.wan); !slices.Equal(got, tt.want) {
				t.Errorf("absent = %v, want %v", got, tt.want)
			}
		})
	}
}

// TestDatacenterConflicts: a server of another datacenter with the same name is reported
// once, after conflictThreshold calls.
func TestDatacenterConflicts(t *testing.T) {
	lan, wan := pool("a.dc1", "b.dc1"), pool("a.dc1", "b.dc1", "z.dc1", "x.dc2")
	for i := range lan.Members {
		lan.Members[i].Name = lan.Members[i].Name[:1]
	}
	lan.Members[1].Status = messages.MemberFailed // a failed member still belongs to this datacenter
	s := newState("dc1")
	reported := func(calls int, wan *messages.PoolView) (at []int) {
		for i := range calls {
			if conflicting := names(s.datacenterConflicts(lan, wan)); len(conflicting) > 0 {
				if !slices.Equal(conflicting, []string{"z"}) {
					t.Errorf("call %d: %v", i+1, conflicting)
				}
				at = append(at, i+1)
			}
		}
		return at
	}
	if at := reported(2*conflictThreshold, wan); !slices.Equal(at, []int{conflictThreshold}) {
		t.Errorf("reported at calls %v", at)
	}
	if at := reported(1, pool("a.dc1")); at != nil {
		t.Errorf("reported at calls %v while it is gone", at)
	}
	if at := reported(conflictThreshold-1, wan); at != nil { // too few calls, as for a server that has just started
		t.Errorf("reported at calls %v after it returned", at)
	}
}

func TestLastKnownServers(t *testing.T) {
	with := func(statuses ...messages.MemberStatus) *messages.PoolView {
		v := pool("a.dc1", "b.dc1", "c.dc1")
		for i, status := range statuses {
			v.Members[i].Status, v.Members[i].Port = status, 8301
		}
		delete(v.Members[2].Tags, "role") // a client
		return v
	}
	tests := []struct {
		name string
		lan  *messages.PoolView
		want []string
	}{
		{name: "no_pools"},
		{name: "one_alive", lan: with(messages.MemberLeft, messages.MemberAlive, messages.MemberAlive)},
		{name: "none_alive", lan: with(messages.MemberLeft, messages.MemberFailed, messages.MemberAlive),
			want: []string{"a.dc1/127.0.0.1:8301", "b.dc1/127.0.0.2:8301"}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			if got := lastKnownServers(tt.lan); !slices.Equal(got, tt.want) {
				t.Errorf("lost = %v, want %v", got, tt.want)
			}
		})
	}
}

func TestLastKnownServersInAMergedPool(t *testing.T) {
	lan := pool("a.dc1", "b.dc1")
	lan.Cluster, lan.Members[0].Status, lan.Members[1].Tags[messages.ClusterTag] = "ours", messages.MemberLeft, "theirs"
	if got := lastKnownServers(lan); len(got) != 1 || !strings.HasPrefix(got[0], "a.dc1/") {
		t.Errorf("got %v, want only the server that has left", got)
	}
}

func TestRouter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var lan messages.Published[messages.PoolView]
		var routes messages.Published[messages.Routes]
		lan.Publish(pool("a.dc1", "b.dc1"))
		r := actortest.Spawn[messages.Router](t, actortest.System(t), New(healthy(Config{LAN: &lan, Routes: &routes})), Name)
		synctest.Wait()
		before := names(routes.Load().Servers["dc1"])
		if len(before) != 2 {
			t.Fatalf("at the start: %v", before)
		}
		failed := routes.Load().Servers["dc1"][0]
		r.Tell(&messages.ServerFailed{Datacenter: "dc1", Address: failed.Addr.String()})
		synctest.Wait()
		if got := names(routes.Load().Servers["dc1"]); got[1] != failed.Name {
			t.Errorf("after a failure of %s: %v", failed.Name, got)
		}
		time.Sleep(rebalanceInterval * 5 / 4)
		synctest.Wait()
		if got := names(routes.Load().Servers["dc1"]); got[0] != failed.Name {
			t.Errorf("after a while: %v, want %s first again", got, failed.Name)
		}
		lan.Publish(pool("a.dc1"))
		r.Tell(&messages.MembersChanged{Pool: messages.LAN})
		synctest.Wait()
		if got := names(routes.Load().Servers["dc1"]); !slices.Equal(got, []string{"a"}) {
			t.Errorf("after one left: %v", got)
		}
	})
}
