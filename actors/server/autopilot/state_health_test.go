package autopilot

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

func TestUnhealthyReason(t *testing.T) {
	leader := pollResult{term: 5, index: 1000}
	tests := []struct {
		name   string
		report stats
		want   string
	}{
		{name: "in_step", report: stats{term: 5, index: 1000, contact: 50 * time.Millisecond}},
		{name: "ahead_by_now", report: stats{term: 5, index: 1010}},
		{name: "just_good_enough", report: stats{term: 5, index: 750, contact: 600 * time.Millisecond}},
		{name: "silent", report: stats{err: errors.New("connection refused")}, want: "it does not report its state: connection refused"},
		{name: "full_disk", report: stats{err: fmt.Errorf("%w: no space left on device", messages.ErrLogUnwritable)}, want: "the raft log cannot be written: no space left on device"},
		{name: "never_in_contact", report: stats{term: 5, index: 1000, contact: -1}, want: "it has had no contact with the leader"},
		{name: "out_of_contact", report: stats{term: 5, index: 1000, contact: 601 * time.Millisecond}, want: "its last contact with the leader was 601ms ago (last_contact_threshold is 200ms)"},
		{name: "other_term", report: stats{term: 4, index: 1000}, want: "its log ends in term 4, the leader's in 5"},
		{name: "behind", report: stats{term: 5, index: 749}, want: "its log is 251 entries behind (max_trailing_logs is 250)"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			if got := tt.report.unhealthyReason(leader, defaults); got != tt.want {
				t.Errorf("unhealthyReason = %q, want %q", got, tt.want)
			}
		})
	}
}

// TestAssessHealth follows the health of one server over several polls.
func TestAssessHealth(t *testing.T) {
	set := peers("a b")
	fine := stats{term: 1, index: 10}
	both := func() map[string]stats { return map[string]stats{"aa": fine, "bb": fine} }
	steps := []struct {
		name    string
		members string // "ab" if both are alive
		reports map[string]stats
		healthy bool
		since   int // the step in which its health changed last
	}{
		{name: "not_asked_yet", members: "ab", reports: map[string]stats{"aa": fine}, since: 0},
		{name: "is_fine", members: "ab", reports: both(), healthy: true, since: 1},
		{name: "is_still_fine", members: "ab", reports: both(), healthy: true, since: 1},
		{name: "falls_behind", members: "ab", reports: map[string]stats{"aa": fine, "bb": {}}, since: 3},
		{name: "fails", members: "a", reports: both(), since: 3},
		{name: "what_it_said_before_counts_no_more", members: "ab", reports: nil, since: 3},
		{name: "is_back", members: "ab", reports: both(), healthy: true, since: 6},
	}
	var before map[string]health
	var last pollResult
	for i, step := range steps {
		now := begin.Add(time.Duration(i) * time.Second)
		if step.reports != nil {
			last = pollResult{term: 1, index: 10, stats: step.reports}
		}
		members := live(step.members)
		if step.members == "a" {
			members = with("a", server("b", failed))
		}
		before = assessHealth(before, set, readPool(members, "dc1", set), last, wire.AutopilotConfig{MaxTrailingLogs: 5}, now)
		got, since := before["bb"], begin.Add(time.Duration(step.since)*time.Second)
		if got.healthy != step.healthy || !got.since.Equal(since) || (got.why == "") != step.healthy {
			t.Errorf("%s: healthy %v since %v (%q), want %v since %v", step.name, got.healthy, got.since, got.why, step.healthy, since)
		}
		if !before["aa"].healthy {
			t.Errorf("%s: the leader is not healthy: %s", step.name, before["aa"].why)
		}
	}
}

func TestReport(t *testing.T) {
	sit := setup{peers: "b c d- a e", members: with("ab", server("c", failed), server("d", alive, withTag("read_replica", "1"))), after: time.Minute}.situation()
	sit.health["bb"] = health{stats: stats{term: 2, index: 9, contact: time.Millisecond}, healthy: true, since: begin}
	sit.meta = func(id string) map[string]string { return map[string]string{"of": id} }
	got := sit.report()

	if got.Healthy || got.Leader != "aa" || got.FailureTolerance != 0 || !slices.Equal(got.Voters, []string{"aa", "bb", "cc", "ee"}) {
		t.Errorf("the state is %+v", got)
	}
	want := map[string]wire.AutopilotServerState{
		"bb": {
			Server: wire.AutopilotServer{ID: "bb", Name: "b", Address: homeAddr("b").String(), NodeStatus: "alive", Version: "1.19.2", RaftVersion: 3, NodeType: "voter", Meta: map[string]string{"of": "bb"}},
			State:  wire.RaftVoter,
			Stats:  wire.AutopilotServerStats{LastContact: time.Millisecond, LastTerm: 2, LastIndex: 9},
			Health: wire.AutopilotServerHealth{Healthy: true, StableSince: begin},
		},
		"cc": {
			Server: wire.AutopilotServer{ID: "cc", Name: "c", Address: homeAddr("c").String(), NodeStatus: "failed", Version: "1.19.2", RaftVersion: 3, NodeType: "voter", Meta: map[string]string{"of": "cc"}},
			State:  wire.RaftVoter,
			Health: wire.AutopilotServerHealth{StableSince: begin},
		},
		"ee": {
			Server: wire.AutopilotServer{ID: "ee", Address: homeAddr("e").String(), NodeStatus: "none", NodeType: "voter", Meta: map[string]string{"of": "ee"}},
			State:  wire.RaftVoter,
			Health: wire.AutopilotServerHealth{StableSince: begin},
		},
	}
	for id, w := range want {
		if g := got.Servers[id]; !reflect.DeepEqual(*g, w) {
			t.Errorf("%s is\n%+v, want\n%+v", id, *g, w)
		}
	}
	if a, d := got.Servers["aa"], got.Servers["dd"]; a.State != wire.RaftLeader || !a.Server.IsLeader || d.State != wire.RaftNonVoter || d.Server.NodeType != "read-replica" {
		t.Errorf("the leader is %+v, the replica %+v", *a, *d)
	}
}

func TestFailureTolerance(t *testing.T) {
	tests := []struct {
		name, peers, sick string
		want              int
	}{
		{name: "one", peers: "a", want: 0},
		{name: "two", peers: "a b", want: 0},
		{name: "three", peers: "a b c", want: 1},
		{name: "three_of_which_one_is_sick", peers: "a b c", sick: "c", want: 0},
		{name: "four", peers: "a b c d", want: 1},
		{name: "five", peers: "a b c d e", want: 2},
		{name: "five_of_which_three_are_sick", peers: "a b c d e", sick: "cde", want: 0},
		{name: "servers_without_a_vote_do_not_count", peers: "a b c d-", sick: "c", want: 0},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			state := setup{peers: tt.peers, members: live("abcde"), unhealthy: tt.sick}.situation().report()
			if state.FailureTolerance != tt.want || state.Healthy != (tt.sick == "") {
				t.Errorf("tolerance = %d, healthy = %v; want %d", state.FailureTolerance, state.Healthy, tt.want)
			}
		})
	}
}

func TestHealthChanges(t *testing.T) {
	sit := setup{peers: "a b c d e", members: live("abcde")}.situation()
	before := map[string]health{"aa": {healthy: true}, "bb": {healthy: false}, "dd": {why: notAsked}, "ee": {why: "of that"}}
	sit.health = map[string]health{"aa": {why: "of this"}, "bb": {healthy: true}, "cc": {healthy: true}, "dd": {why: "of this, too"}, "ee": {why: "of this"}}
	want := []string{
		`server "a" (ID "aa", 10.0.0.97:8300) is not healthy: of this`,
		`server "b" (ID "bb", 10.0.0.98:8300) is healthy`,
		`server "d" (ID "dd", 10.0.0.100:8300) is not healthy: of this, too`,
	}
	if got := sit.healthChanges(before); !slices.EqualFunc(got, want, func(c healthChange, line string) bool { return c.logLine == line }) {
		t.Errorf("healthChanges = %v, want %q", got, want)
	}
}

func TestNewcomerWithoutRaftActorIsStarting(t *testing.T) {
	for text, want := range map[string]bool{"the raft actor is not running; try again in a moment": true, "Permission denied": false} {
		if got := (peerSetAnswer{err: wire.RemoteError(text)}).starting(); got != want {
			t.Errorf("%q: starting = %v", text, got)
		}
	}
}
