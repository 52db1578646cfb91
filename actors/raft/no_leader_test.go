package raft

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

func TestNoLeaderReason(t *testing.T) {
	as := func(m messages.Member, status messages.MemberStatus) messages.Member {
		m.Status = status
		return m
	}
	voters := func(ids ...string) (peers []messages.RaftServer) {
		for _, id := range ids {
			peers = append(peers, messages.RaftServer{ID: id, Address: id + ":8300", Voter: true})
		}
		return peers
	}
	reader := messages.RaftServer{ID: "r", Address: "r:8300"}
	const advice = "; restart them, or if they are permanently lost see `consul operator raft recover -h`"
	for _, tt := range []struct {
		name    string
		expect  int
		peers   []messages.RaftServer
		members []messages.Member
		want    string
	}{
		{name: "an_election_takes_a_moment", peers: voters("a", "b", "c"), members: []messages.Member{server("a"), as(server("b"), messages.MemberFailed), server("c")}},
		{name: "leaving_server_is_alive", peers: voters("a", "b"), members: []messages.Member{server("a"), as(server("b"), messages.MemberLeaving)}},
		{name: "quorum_lost", peers: voters("a", "b", "c"), members: []messages.Member{server("a"), as(server("b"), messages.MemberFailed), as(server("c"), messages.MemberLeft)},
			want: "1 of 3 voting servers is up and 2 are needed: node-b (b:8300) has failed, node-c (c:8300) has left" + advice},
		{name: "not_in_the_pool", peers: voters("a", "b"), members: []messages.Member{server("a")},
			want: "1 of 2 voting servers is up and 2 are needed: b (b:8300) is not in the pool" + advice},
		{name: "servers_without_a_vote_do_not_count", peers: append(voters("a", "b"), reader), members: []messages.Member{server("a"), server("r")},
			want: "1 of 2 voting servers is up and 2 are needed: b (b:8300) is not in the pool" + advice},
		{name: "new_node_id", peers: voters("b"), members: []messages.Member{server("a")},
			want: "0 of 1 voting server are up and 1 are needed: b (b:8300) is not in the pool" + advice},
		{name: "too_few_servers", expect: 3, members: []messages.Member{server("a"), server("b"), server("c", "nonvoter=1"), as(server("d"), messages.MemberFailed)},
			want: "bootstrap_expect is waiting: 2 of 3 servers are here (node-a, node-b); start the others and join them"},
		{name: "different_bootstrap_expect", expect: 3, members: []messages.Member{server("a"), server("b", "expect=5")},
			want: "bootstrap_expect is waiting: member node-b expects 5 servers and this one 3; give bootstrap_expect the same value on all of them"},
		{name: "about_to_bootstrap", expect: 3, members: []messages.Member{server("a"), server("b", "port=8310"), server("c", "port=8320")}},
		{name: "waits_to_be_added", members: []messages.Member{server("a")},
			want: "this server has no peer set and is waiting to be added to one; join it to the servers of its datacenter, or start the first of them with -bootstrap-expect"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			e := bootstrapConfig{servers: tt.expect, self: "a", datacenter: "dc1"}
			if got := e.noLeaderReason(tt.peers, &messages.PoolView{Members: tt.members}, nil, func(string) error { return nil }); got != tt.want {
				t.Errorf("noLeaderReason = %q\nwant             %q", got, tt.want)
			}
		})
	}
	pool := &messages.PoolView{Members: []messages.Member{server("a"), server("b")}}
	rejected := func(string) error { return errors.New("bad certificate") }
	if got := (bootstrapConfig{self: "a"}).noLeaderReason(voters("b"), pool, nil, rejected); !strings.Contains(got, "; this server is not in the peer set") {
		t.Errorf("on a removed server that the voters reject: %q", got)
	}
	if got := (bootstrapConfig{}).noLeaderReason(nil, nil, nil, nil); got != "" {
		t.Errorf("without a pool: %q", got)
	}
}

func TestNoRecoveryAdviceWhileAQuorumResponds(t *testing.T) {
	peers := []messages.RaftServer{{ID: "a", Voter: true}, {ID: "b", Voter: true}}
	pool := &messages.PoolView{Members: []messages.Member{server("a")}}
	for _, err := range []error{nil, errSilent, messages.ErrLogUnwritable} {
		whyNoVote := func(id string) error { return map[string]error{"b": err}[id] }
		for _, responding := range [][]string{nil, {"b"}} {
			got := bootstrapConfig{self: "a"}.noLeaderReason(peers, pool, responding, whyNoVote)
			if strings.Contains(got, "recover") != (responding == nil) {
				t.Errorf("with the error %v and responses from %v: %q", err, responding, got)
			}
		}
	}
}

func TestLaterPeerSet(t *testing.T) {
	reports := func(index uint64, voters string) *wire.RaftStats {
		stats := &wire.RaftStats{LastTerm: 2, LastIndex: index, Peers: new(wire.RaftConfigurationResponse)}
		for _, id := range strings.Fields(voters) {
			stats.Peers.Servers = append(stats.Peers.Servers, &wire.RaftServer{ID: id, Address: id + ":8300", Voter: true})
		}
		return stats
	}
	own := report{stats: reports(9, "a b c")}.logEnd()
	pool := &messages.PoolView{Members: []messages.Member{server("a"), server("b"), server("d")}}
	for name, tt := range map[string]struct {
		b    *wire.RaftStats
		want string
	}{
		"removed this server": {reports(10, "b c"), "node-b has a later peer set, in which 1 of 2 voting servers is up and 2 are needed: " +
			"c (c:8300) is not in the pool; restart them, or if they are permanently lost run `consul operator raft recover` on node-b"},
		"has a quorum without it": {reports(12, "b c d"), ""},
		"has only later writes":   {reports(10, "a b c"), ""},
		"is the outdated one":     {reports(8, "b c"), ""},
		"runs Consul":             {&wire.RaftStats{LastTerm: 2, LastIndex: 10}, ""},
	} {
		if got := laterPeerSet(own, map[string]*wire.RaftStats{"b": tt.b}, pool); got != tt.want {
			t.Errorf("b %s: got %q, want %q", name, got, tt.want)
		}
	}
}

// TestNoLeader checks that a server logs once what it waits for, and reports it in the
// status all the time.
func TestNoLeader(t *testing.T) {
	pool := &messages.Published[messages.PoolView]{}
	pool.Publish(&messages.PoolView{Members: []messages.Member{server("a")}})
	s := newServer(t, "a", func(c *Config) { c.Pool = pool }).start()
	logged := func() (lines []string) {
		for _, e := range s.logs.FilterLevelExact(zap.WarnLevel).All() {
			if text, ok := strings.CutPrefix(e.Message, "no leader: "); ok {
				lines = append(lines, text)
			}
		}
		return lines
	}
	check := func() {
		s.address().Unchecked[any]().Tell(&noLeaderCheck{})
		if _, err := do(s, &messages.GetRaftConfiguration{}); err != nil { // it is handled after the check
			t.Fatal(err)
		}
	}
	check()
	check()
	why := s.status.Load().WhyNoLeader()
	if got := logged(); !strings.Contains(why, "has no peer set") || !slices.Equal(got, []string{why}) {
		t.Errorf("the status has %q, the log %q; want the same text once", why, got)
	}
}

func TestNoReasonWithALeader(t *testing.T) {
	pool := &messages.Published[messages.PoolView]{}
	pool.Publish(&messages.PoolView{})
	s := newServer(t, "a", func(c *Config) { c.Pool, c.Bootstrap = pool, true }).start().leads()
	if why := s.status.Load().WhyNoLeader(); why != "" {
		t.Errorf("the leader has a reason for no leader: %q", why)
	}
}
