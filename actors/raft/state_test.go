package raft

import (
	"errors"
	"fmt"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/messages"
)

func TestTiming(t *testing.T) {
	for _, tt := range []struct {
		name       string
		multiplier int
		want       timing
	}{
		{"unset_is_the_default", 0, timing{700 * time.Millisecond, 2500 * time.Millisecond}},
		{"one_is_consuls_second", 1, timing{time.Second, 2500 * time.Millisecond}},
		{"five", 5, timing{5 * time.Second, 5 * time.Second}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if got := timingFor(tt.multiplier); got != tt.want {
				t.Errorf("timingFor(%d) = %+v, want %+v", tt.multiplier, got, tt.want)
			}
		})
	}
}

// TestBatch checks that a message to a follower never has more entries than the
// follower keeps after a snapshot.
func TestBatch(t *testing.T) {
	for trailing, want := range map[uint64]int{0: maxBatch, 1: 1, 2: 1, 20: 19, 256: 255, 257: 256, 1 << 40: maxBatch} {
		c := Config{RaftConfig: messages.RaftConfig{TrailingLogs: trailing}}.withDefaults()
		if got := c.raftConfig().MaxAppendEntries; got != want {
			t.Errorf("with TrailingLogs %d, a message has up to %d entries, want %d", trailing, got, want)
		}
	}
}

func TestRoleEvents(t *testing.T) {
	follower := role{state: messages.Follower, term: 4, leaderID: "b", leaderAddr: "b:1"}
	leader := role{state: messages.Leader, term: 5, leaderID: "a", leaderAddr: "a:1"}
	for _, tt := range []struct {
		name       string
		from, to   role
		wantInText []string
	}{
		{"nothing_new", leader, leader, nil},
		{"gained", follower, leader, []string{"NewLeader{ID:a Address:a:1 Term:5}", "LeadershipChanged{Leading:true Term:5}"}},
		{"lost_to_another", leader, role{state: messages.Follower, term: 6, leaderID: "b", leaderAddr: "b:1"},
			[]string{"LeadershipChanged{Leading:false Term:5}", "NewLeader{ID:b Address:b:1 Term:6}"}},
		{"lost_without_a_new_leader", leader, role{state: messages.Candidate, term: 6},
			[]string{"LeadershipChanged{Leading:false Term:5}", "NewLeader{ID: Address: Term:6}"}},
		{"lost_and_regained_unseen", leader, role{state: messages.Leader, term: 7, leaderID: "a", leaderAddr: "a:1"},
			[]string{"LeadershipChanged{Leading:false Term:5}", "LeadershipChanged{Leading:true Term:7}"}},
		{"leader_moved", follower, role{state: messages.Follower, term: 4, leaderID: "b", leaderAddr: "b:2"},
			[]string{"NewLeader{ID:b Address:b:2 Term:4}"}},
		{"only_the_term", follower, role{state: messages.Follower, term: 5, leaderID: "b", leaderAddr: "b:1"}, nil},
	} {
		t.Run(tt.name, func(t *testing.T) {
			got := actortest.Texts(tt.from.events(tt.to))
			if !reflect.DeepEqual(got, tt.wantInText) {
				t.Errorf("events = %q, want %q", got, tt.wantInText)
			}
		})
	}
}

func TestConfirms(t *testing.T) {
	three := []messages.RaftServer{{ID: "a", Voter: true}, {ID: "b", Voter: true}, {ID: "c", Voter: true}, {ID: "d"}}
	var c confirms
	ask := func() <-chan messages.Result[messages.ReadIndex] {
		m := &messages.ConfirmLeader{}
		box := m.Expect()
		if !c.add(m) {
			t.Fatal("too many")
		}
		return box
	}
	begin := func(index uint64) string {
		t.Helper()
		if !c.due() {
			t.Fatal("no round is due")
		}
		return ids(c.begin(messages.ReadIndex{Index: index}, three, "a"))
	}
	has := func(name string, box <-chan messages.Result[messages.ReadIndex], want string) {
		t.Helper()
		got := "nothing"
		select {
		case r := <-box:
			got = fmt.Sprint(r.Value.Index, " ", r.Err)
		default:
		}
		if got != want {
			t.Errorf("%s has %s, want %s", name, got, want)
		}
	}

	if c.due() {
		t.Error("a round is due without a request")
	}
	first, second := ask(), ask()
	if got := begin(7); got != "b c" {
		t.Errorf("the first round asks %q, want the other voters", got)
	}
	late := ask()
	if c.due() {
		t.Error("a second round is due during the first")
	}
	if got := ids(c.heard("d")); got != "" {
		t.Errorf("a server without a vote is asked again: %q", got)
	}
	has("first", first, "nothing")
	c.heard("b")
	has("first", first, "7 <nil>")
	has("second", second, "7 <nil>")
	has("late", late, "nothing")

	// c has not answered the first round. That answer does not count for the second
	// one.
	if got := begin(9); got != "b" {
		t.Errorf("the second round asks %q, want only the voter that is not being asked", got)
	}
	if got := ids(c.heard("c")); got != "c" {
		t.Errorf("after its answer to the first round, %q is asked for the second, want c", got)
	}
	has("late", late, "nothing")
	c.heard("c")
	has("late", late, "9 <nil>")

	waiting := ask()
	begin(10)
	behind := ask()
	c.refuse(messages.ErrNotLeader)
	has("waiting", waiting, "10 "+messages.ErrNotLeader.Error())
	has("behind", behind, "0 "+messages.ErrNotLeader.Error())
	if got := ids(c.heard("b")); got != "" || c.due() {
		t.Errorf("after the refusal %q is asked", got)
	}

	// There are four voters. b answers, c is dead, and d is removed. Then b's answer is
	// enough.
	three = append(three[:3:3], messages.RaftServer{ID: "d", Voter: true})
	early := ask()
	begin(11)
	c.heard("b")
	has("early, of four", early, "nothing")
	three = three[:3]
	if c.gone("d"); !c.due() {
		t.Fatal("a request waits forever for a removed server")
	}
	if got := begin(12); got != "b" {
		t.Errorf("after a removal %q is asked, want the voter that is not being asked", got)
	}
	c.heard("b")
	has("early, of three", early, "12 <nil>")
	if c.gone("c"); c.due() {
		t.Error("a round is due, but all requests are answered")
	}
	c.refuse(messages.ErrNotLeader)

	three = three[:1]
	alone := ask()
	if got := begin(13); got != "" {
		t.Errorf("the only voter asks %q", got)
	}
	has("alone", alone, "13 <nil>")
}

func ids(servers []messages.RaftServer) string {
	var all []string
	for _, s := range servers {
		all = append(all, s.ID)
	}
	slices.Sort(all)
	return strings.Join(all, " ")
}

// server returns a member with Consul's tags, changed by tags of the form "key=value".
func server(id string, tags ...string) messages.Member {
	m := messages.Member{
		Name:   "node-" + id,
		Addr:   netip.MustParseAddr("10.0.0.1"),
		Status: messages.MemberAlive,
		Tags:   map[string]string{"role": "consul", "dc": "dc1", "id": id, "port": "8300", "expect": "3"},
	}
	for _, tag := range tags {
		key, value, _ := strings.Cut(tag, "=")
		m.Tags[key] = value
	}
	return m
}

func TestBootstrapPlan(t *testing.T) {
	gone := server("c")
	gone.Status = messages.MemberFailed
	client := messages.Member{Name: "client", Status: messages.MemberAlive, Tags: map[string]string{"role": "node"}}
	for _, tt := range []struct {
		name    string
		members []messages.Member
		peers   string
		problem string
	}{
		{name: "no_members"},
		{name: "too_few", members: []messages.Member{server("a"), server("b"), client}},
		{name: "one_is_dead", members: []messages.Member{server("a"), server("b"), gone}},
		{name: "all_alive_in_any_order", members: []messages.Member{server("c"), client, server("a"), server("b")}, peers: "a b c"},
		{name: "other_datacenter_does_not_count", members: []messages.Member{server("a"), server("b"), server("c", "dc=dc2")}},
		{name: "nonvoters_come_along", members: []messages.Member{server("a"), server("b"), server("c"), server("d", "read_replica=1")}, peers: "a b c d(nonvoter)"},
		{name: "nonvoters_do_not_count", members: []messages.Member{server("a"), server("b"), server("c", "nonvoter=1")}},
		{name: "without_us", members: []messages.Member{server("b"), server("c"), server("d")}},
		{name: "conflicting_expect", members: []messages.Member{server("a"), server("b", "expect=5")}, problem: "node-b expects 5 servers and this one 3"},
		{name: "bootstrap_elsewhere", members: []messages.Member{server("a"), server("b", "bootstrap=1")}, problem: "node-b has bootstrap set"},
		{name: "no_expect_elsewhere", members: []messages.Member{server("a"), server("b"), server("c", "expect=")}, peers: "a b c"},
		{name: "no_port", members: []messages.Member{server("a"), server("b", "port=0")}, problem: "tags lack a valid node ID and server port"},
		{name: "port_out_of_range", members: []messages.Member{server("a"), server("b", "port=83000")}, problem: "tags lack a valid node ID and server port"},
		{name: "no_id", members: []messages.Member{server("a"), server("")}, problem: "tags lack a valid node ID and server port"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			e := bootstrapConfig{servers: 3, self: "a", datacenter: "dc1"}
			got := e.plan(&messages.PoolView{Members: tt.members})
			var peers []string
			for _, p := range got.peers {
				if p.Address != "10.0.0.1:8300" {
					t.Errorf("address of %s = %q", p.ID, p.Address)
				}
				if !p.Voter {
					p.ID += "(nonvoter)"
				}
				peers = append(peers, p.ID)
			}
			if strings.Join(peers, " ") != tt.peers {
				t.Errorf("peers = %v, want %q", peers, tt.peers)
			}
			if (tt.problem == "") != (got.problem == "") || !strings.Contains(got.problem, tt.problem) {
				t.Errorf("problem = %q, want %q", got.problem, tt.problem)
			}
		})
	}
	if v := (bootstrapConfig{servers: 1}).plan(nil); v.peers != nil || v.problem != "" {
		t.Errorf("without a pool: %+v", v)
	}
}

func TestSoleVoter(t *testing.T) {
	voters := func(ids ...string) (peers []messages.RaftServer) {
		for _, id := range ids {
			peers = append(peers, messages.RaftServer{ID: id, Voter: id[0] != '-'})
		}
		return peers
	}
	for _, tt := range []struct {
		name  string
		peers []messages.RaftServer
		sole  bool
	}{
		{"one_of_two", voters("a", "b"), false},
		{"nonvoters_do_not_count", voters("a", "-b"), true},
		{"alone", voters("a"), true},
		{"not_a_peer", voters("b"), false},
		{"only_a_nonvoter", voters("-a"), false},
		{"empty", nil, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var servers []raft.Server
			for _, p := range tt.peers {
				s := raft.Server{ID: raft.ServerID(p.ID)}
				if !p.Voter {
					s.Suffrage = raft.Nonvoter
				}
				servers = append(servers, s)
			}
			if got := soleVoter(servers, "a"); got != tt.sole {
				t.Errorf("soleVoter = %v, want %v", got, tt.sole)
			}
		})
	}
}

func TestErrors(t *testing.T) {
	full := fmt.Errorf("%w: no space", messages.ErrLogUnwritable)
	for _, tt := range []struct {
		name        string
		err         error
		write, read error
	}{
		{"none", nil, nil, nil},
		{"not_leader", raft.ErrNotLeader, messages.ErrNotLeader, messages.ErrNotLeader},
		{"handing_over", raft.ErrLeadershipTransferInProgress, messages.ErrNotLeader, messages.ErrNotLeader},
		{"lost", raft.ErrLeadershipLost, messages.ErrLeadershipLost, messages.ErrNotLeader},
		{"shutdown", raft.ErrRaftShutdown, messages.ErrLeadershipLost, messages.ErrLeaving},
		{"queue_full", raft.ErrEnqueueTimeout, messages.ErrOverloaded, messages.ErrOverloaded},
		{"disk_full", full, messages.ErrLogUnwritable, messages.ErrLogUnwritable},
		{"other", raft.ErrAbortedByRestore, raft.ErrAbortedByRestore, raft.ErrAbortedByRestore},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if got := writeError(tt.err); !errors.Is(got, tt.write) {
				t.Errorf("writeError = %v, want %v", got, tt.write)
			}
			if got := readError(tt.err); !errors.Is(got, tt.read) {
				t.Errorf("readError = %v, want %v", got, tt.read)
			}
		})
	}
}

func TestSilentEntries(t *testing.T) {
	var s silent
	for _, i := range []uint64{5, 1, 2, 6, 6, 9} {
		s.add(i)
	}
	for _, tt := range []struct{ index, below uint64 }{{0, 0}, {2, 0}, {3, 3}, {6, 4}, {7, 7}, {9, 8}, {100, 100}} {
		if got := s.below(tt.index); got != tt.below {
			t.Errorf("below(%d) = %d, want %d", tt.index, got, tt.below)
		}
	}
	for _, tt := range []struct{ index, limit, above uint64 }{{0, 9, 2}, {4, 9, 6}, {4, 5, 5}, {4, 4, 4}, {7, 9, 7}, {8, 9, 9}, {3, 9, 3}} {
		if got := s.above(tt.index, tt.limit); got != tt.above {
			t.Errorf("above(%d, %d) = %d, want %d", tt.index, tt.limit, got, tt.above)
		}
	}
	s.remove(1, 5)
	if got := s.above(5, 9); got != 6 {
		t.Errorf("above(5, 9) = %d after 1 to 5 are gone, want 6", got)
	}
}

func TestReplayRules(t *testing.T) {
	began := time.Now()
	r := replay{start: began, lastIndex: 10}
	for name, c := range map[string]struct {
		applied, end uint64
		done         bool
	}{
		"nothing_yet":          {0, 10, false},
		"not_all":              {9, 12, false},
		"all":                  {10, 12, true},
		"all_that_is_left":     {7, 7, true}, // the leader has removed the other entries
		"not_all_that_is_left": {6, 7, false},
	} {
		if got := r.done(c.applied, c.end); got != c.done {
			t.Errorf("%s: done = %v, want %v", name, got, c.done)
		}
	}
	for name, c := range map[string]struct {
		leader   bool
		after    time.Duration
		timedOut bool
	}{
		"waits_for_a_leader": {false, replayTimeout - 1, false},
		"no_leader":          {false, replayTimeout, true},
		"long_log":           {true, time.Hour, false},
	} {
		if got := r.timedOut(c.leader, began.Add(c.after)); got != c.timedOut {
			t.Errorf("%s: timedOut = %v, want %v", name, got, c.timedOut)
		}
	}
}
