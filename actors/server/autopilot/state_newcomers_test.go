package autopilot

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// TestNewcomersWithAPeerSet shows which newcomers are added, depending on the peer set
// that they have.
func TestNewcomersWithAPeerSet(t *testing.T) {
	tests := []struct {
		name    string
		own     map[string]peerSetAnswer
		want    string // in the format of formatChanges
		unasked bool

		formerVoters string
		problem      string // letters of the servers that the problem names
	}{
		{name: "newcomers_are_not_asked", want: "d-"},
		{name: "not_asked_yet", own: map[string]peerSetAnswer{}, unasked: true},
		{name: "gave_no_answer", own: map[string]peerSetAnswer{"dd": {err: errors.New("connection refused")}}, problem: "d"},
		{name: "knows no tokens", own: map[string]peerSetAnswer{"dd": {err: wire.RemoteError("rpc error making call: " + wire.ErrNoACLsYet.Error())}}},
		{name: "came_back_with_its_log", own: map[string]peerSetAnswer{"dd": {err: wire.RemoteError("rpc error making call: " + wire.ErrNoACLsYet.Error())}}, formerVoters: "d", want: "d-"},
		{name: "came_back_with_another_clusters_log", own: map[string]peerSetAnswer{"dd": {err: wire.ErrNoACLsYet, foreign: true}}, formerVoters: "d"},
		{name: "consul_came_back", own: map[string]peerSetAnswer{"dd": {err: context.DeadlineExceeded, needsLeader: true}}, formerVoters: "d", want: "d-"},
		{name: "unknown_consul_has_a_log", own: map[string]peerSetAnswer{"dd": {err: context.DeadlineExceeded, needsLeader: true}}, problem: "d"},
		{name: "starts", own: map[string]peerSetAnswer{"dd": {err: wire.RemoteError("rpc error making call: " + messages.ErrUnavailable.Error())}}},
		{name: "new", own: map[string]peerSetAnswer{"dd": {}}, want: "d-"},
		{name: "was_one_of_ours", own: map[string]peerSetAnswer{"dd": {peers: peers("b d")}}, want: "d-"},
		{name: "was_with_a_former_voter", own: map[string]peerSetAnswer{"dd": {peers: peers("d e")}}, want: "d-"},
		{name: "began_on_its_own", own: map[string]peerSetAnswer{"dd": {peers: peers("d")}}, problem: "ad"},
		{name: "former_voter_began_anew", own: map[string]peerSetAnswer{"dd": {peers: peers("d")}}, formerVoters: "d", problem: "ad"},
		{name: "is_of_another_cluster", own: map[string]peerSetAnswer{"dd": {peers: peers("d f g")}}, problem: "ad"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			s := setup{peers: "a b c", members: live("abcd"), formerVoters: "e " + tt.formerVoters}.situation()
			s.newcomerPeers = tt.own
			if got := formatChanges(s.changes()); got != tt.want {
				t.Errorf("changes = %q, want %q", got, tt.want)
			}
			if got := s.hasUnaskedNewcomer(); got != tt.unasked {
				t.Errorf("hasUnaskedNewcomer = %t, want %t", got, tt.unasked)
			}
			problems := strings.Join(s.newcomerProblems(), "\n")
			if (problems != "") != (tt.problem != "") {
				t.Errorf("problems = %q", problems)
			}
			for _, name := range tt.problem {
				if at := homeAddr(string(name)).String(); !strings.Contains(problems, at) {
					t.Errorf("problems = %q, which do not name %s", problems, at)
				}
			}
		})
	}
}

// TestSideToStop checks that the larger side is never the one to stop.
func TestSideToStop(t *testing.T) {
	tests := []struct {
		name         string
		ours, theirs string
		outnumbered  bool
		want         string
	}{
		{name: "stray_beside_ours", ours: "a b c", theirs: "d", want: `this peer set is larger: stop "d", move its data`},
		{name: "stray_is_this_one", ours: "a", theirs: "d e f", outnumbered: true, want: "the other peer set is larger: stop this server, move its data"},
		{name: "ours_is_smaller", ours: "a b c", theirs: "d e f g h", outnumbered: true, want: "the other peer set is larger: stop the servers in this one, move their data"},
		{name: "both_alone", ours: "a", theirs: "d", want: "both have the same size: decide which data"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			s := setup{peers: tt.ours, members: live("abcd")}.situation()
			s.newcomerPeers = map[string]peerSetAnswer{"bb": {}, "cc": {}, "dd": {peers: peers(tt.theirs)}}
			if got := strings.Join(s.newcomerProblems(), "\n"); !strings.Contains(got, tt.want) {
				t.Errorf("problems = %q, want %q", got, tt.want)
			}
			if got := s.report().Outnumbered; got != tt.outnumbered {
				t.Errorf("outnumbered = %v", got)
			}
		})
	}
}

func TestSmallerClusterGivesUpOnlyIfAgentsCouldConfuseThem(t *testing.T) {
	for _, tt := range []struct {
		foreign       bool
		clientVersion string
		want          bool
	}{{false, "0.9.0", true}, {true, "", true}, {true, "0.9.0-dev", false}, {true, "0.10.1", false}} {
		s := setup{peers: "a", members: live("abc")}.situation()
		s.members = with("abc", server("x", alive, withTag("role", "node"), withTag(messages.VersionTag, tt.clientVersion)))
		s.newcomerPeers = map[string]peerSetAnswer{"bb": {peers: peers("b c"), foreign: tt.foreign}}
		if got := s.outnumbered(); got != tt.want {
			t.Errorf("%+v: outnumbered = %t", tt, got)
		}
	}
}

// Consul's leader puts our servers into its peer set, so an overlap does not show that a newcomer is ours.
func TestNewcomerIsAddedOnItsOwnWord(t *testing.T) {
	for name, tt := range map[string]struct {
		peers, cluster, contact string
		index                   uint64
		waiting, added          bool
	}{
		"lists_us_as_non_voters":   {"a- b- c- d f g", "", "1m", 50, false, false},
		"follows_another_leader":   {"a b c d f g", "", "20ms", 50, false, false},
		"returns_without_an_id":    {"a b c d", "", "1m", 50, false, true},
		"has_data_while_we_wait":   {"a b c d", "", "1m", 50, true, false},
		"is_empty_while_we_wait":   {"", "", "never", 0, true, true},
		"has_our_id_while_we_wait": {"a- d", "A", "20ms", 50, true, true},
	} {
		s := setup{peers: "a b c", members: live("abcd")}.situation()
		cfg := Config{
			Status:        new(messages.Published[messages.RaftStatus]),
			AwaitsRestore: func() bool { return tt.waiting },
			PeersOf:       func(context.Context, messages.Server) ([]messages.RaftServer, error) { return peers(tt.peers), nil },
			Stats: func(_ context.Context, address string) (*wire.RaftStats, error) {
				self := &wire.ServerSelf{ID: "dd", Address: address, Cluster: tt.cluster}
				return &wire.RaftStats{LastContact: tt.contact, LastIndex: tt.index, Self: self}, nil
			},
		}
		cfg.Status.Publish(&messages.RaftStatus{Cluster: func() string { return "A" }})
		s.newcomerPeers = pollServers(t.Context(), cfg, []messages.Server{s.pool.byID["dd"].Server}, s.peers).newcomerPeers
		if got := formatChanges(s.changes()); (got == "d-") != tt.added {
			t.Errorf("%s: changes = %q", name, got)
		}
	}
}
