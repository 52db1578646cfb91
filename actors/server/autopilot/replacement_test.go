package autopilot

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/messages"
)

// poolStep is a state of the LAN pool, and the changes that it must cause.
type poolStep struct {
	members []messages.Member
	want    string
}

// playSteps starts a leader whose peers are all alive.
func playSteps(t *testing.T, set string, minQuorum uint, steps []poolStep) {
	synctest.Test(t, func(t *testing.T) {
		var members []messages.Member
		for _, p := range peers(set) {
			members = append(members, server(p.ID[:1], alive))
		}
		s, conf := newHarness(t, set, members), defaults
		conf.MinQuorum = minQuorum
		s.configure(conf)
		s.lead()
		for i, step := range steps {
			s.members(step.members...)
			advance(time.Minute)
			s.wantChanges(fmt.Sprintf("step %d", i+1), step.want)
		}
	})
}

func TestReplacementAtMinQuorum(t *testing.T) {
	b, d := server("b", failed), server("d", failed)
	for name, tt := range map[string]struct {
		peers     string
		minQuorum uint
		steps     []poolStep
	}{
		"replaced":                 {"a b c d", 4, []poolStep{{with("abc", d), ""}, {with("abce", d), "e- e !d"}}},
		"two_replaced":             {"a b c d e f", 6, []poolStep{{with("acefg", b, d), "g- g !b"}, {with("acefgh", b, d), "h- h !d"}}},
		"odd_min_quorum":           {"a b c d e", 5, []poolStep{{with("abcef", d), "f- f !d"}}},
		"below_min_quorum":         {"a b d", 4, []poolStep{{with("abc", d), "c- c"}, {with("abce", d), "e- e !d"}}},
		"one_of_five_restarts":     {"a b c d e", 4, []poolStep{{with("abce", d), "!d"}, {live("abcde"), "d- d"}}},
		"two_of_five_one_replaced": {"a b c d e", 4, []poolStep{{with("acef", b, d), "f- f !b !d"}}},
		"fails_again_after_growth": {"a b c d", 4, []poolStep{{with("abc", d), ""}, {live("abcde"), "e- e"}, {with("abce", d), "!d"}}},
	} {
		t.Run(name, func(t *testing.T) { playSteps(t, tt.peers, tt.minQuorum, tt.steps) })
	}
}

func TestFormerVoterAtAnotherAddress(t *testing.T) {
	d, e := server("d", failed), server("e", alive, atAddressOf("d"))
	playSteps(t, "a b c d e", 5, []poolStep{
		{with("abcd", server("e", left)), "!e"},
		{with("abc", e, d), "d@? e@d- e@d"},
		{with("abc", e, server("d", alive, atAddressOf("x"))), "d@x"},
	})
}

func TestNewcomerAtAFailedServersAddress(t *testing.T) {
	e := server("e", alive, atAddressOf("d"))
	ourLog := peerSetAnswer{ours: true, peers: peers("a b d")}
	for name, tt := range map[string]struct {
		setup
		answer peerSetAnswer
		want   string
	}{
		"with_our_log":                {setup{peers: "a b d", members: with("ab", e)}, ourLog, "d@?"},
		"empty":                       {setup{peers: "a b d", members: with("ab", e)}, peerSetAnswer{ours: true}, "!d"},
		"consul_with_the_old_ids_log": {setup{peers: "a b d", members: with("ab", e)}, peerSetAnswer{peers: ourLog.peers}, "!d"},
		"restored_under_the_old_name": {setup{peers: "a b d", members: with("ab", server("e", alive, atAddressOf("d"), named("d")))}, ourLog, "!d"},
		"non_voter":                   {setup{peers: "a b c d-", members: with("abc", e)}, ourLog, "!d"},
		"quorum_needs_the_removal":    {setup{peers: "a d", members: with("a", e)}, ourLog, "!d"},
	} {
		t.Run(name, func(t *testing.T) {
			s := tt.situation()
			s.newcomerPeers = map[string]peerSetAnswer{"ee": tt.answer}
			if got := formatChanges(s.changes()); got != tt.want {
				t.Errorf("changes = %q, want %q", got, tt.want)
			}
		})
	}
}
