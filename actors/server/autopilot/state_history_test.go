package autopilot

import (
	"slices"
	"testing"
	"time"

	"github.com/actor-consul/consul/messages"
)

// observation is what the server sees at one check.
type observation struct {
	after   time.Duration // since begin
	peers   string
	members []messages.Member
}

func TestHistory(t *testing.T) {
	const s = time.Second
	tests := []struct {
		name         string
		observations []observation
		voters       string // servers that are known as former voters in the end
		removed      string // servers that were removed by hand
	}{
		{name: "voters", observations: []observation{{0, "a b c-", live("abc")}, {s, "a c-", live("ac")}}, voters: "ab"},
		{name: "voters_are_forgotten", observations: []observation{{0, "a b", live("ab")}, {formerVoterTTL, "a", live("a")}}, voters: "a"},
		{name: "leaves_the_peers_first", observations: []observation{{0, "a b", live("ab")}, {s, "a", live("ab")}}, voters: "ab", removed: "b"},
		{name: "has_left_then", observations: []observation{{0, "a b", live("ab")}, {s, "a", live("ab")}, {2 * s, "a", with("a", server("b", left))}}, voters: "ab"},
		{name: "and_is_back", observations: []observation{{0, "a b", live("ab")}, {s, "a", live("ab")}, {2 * s, "a", with("a", server("b", left))}, {3 * s, "a", live("ab")}}, voters: "ab"},
		{name: "removed_and_added_again", observations: []observation{{0, "a b", live("ab")}, {s, "a", live("ab")}, {2 * s, "a b-", live("ab")}}, voters: "ab"},
		{name: "removed_long_ago", observations: []observation{{0, "a b", live("ab")}, {s, "a", live("ab")}, {s + readdDelay, "a", live("ab")}}, voters: "ab"},
		{name: "removed_since_it_failed", observations: []observation{{0, "a b", live("ab")}, {s, "a b", with("a", server("b", failed))}, {2 * s, "a", with("a", server("b", failed))}, {3 * s, "a", live("ab")}}, voters: "ab"},
		{name: "never_was_inside", observations: []observation{{0, "a", live("a")}, {s, "a", live("ab")}}, voters: "a"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			h := newHistory()
			for _, o := range tt.observations {
				set := peers(o.peers)
				h.observe(set, readPool(o.members, "dc1", set), begin.Add(o.after))
			}
			for _, l := range "abc" {
				id := string([]rune{l, l})
				for what, got := range map[string]struct {
					is   bool
					want string
				}{
					"a voter before": {h.wasVoter(id), tt.voters},
					"removed":        {h.recentlyRemoved(id), tt.removed},
				} {
					if want := slices.Contains([]rune(got.want), l); got.is != want {
						t.Errorf("%c is %s: %v, want %v", l, what, got.is, want)
					}
				}
			}
		})
	}
}

// TestHistoryOfOwnChanges checks changes that autopilot makes between two checks.
func TestHistoryOfOwnChanges(t *testing.T) {
	b := peers("b")[0]
	tests := []struct {
		name    string
		before  string
		change  change
		removed bool
	}{
		{name: "failed_and_removed_and_back", before: "a b", change: change{peer: b, remove: true}},
		{name: "added_and_removed_by_hand", before: "a", change: change{peer: b}, removed: true},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			h := newHistory()
			set := peers(tt.before)
			h.observe(set, readPool(live("ab"), "dc1", set), begin)
			h.recordChange(tt.change)
			set = peers("a")
			removed := h.observe(set, readPool(live("ab"), "dc1", set), begin.Add(time.Second))
			if got := h.recentlyRemoved("bb"); got != tt.removed || (len(removed) == 1) != tt.removed {
				t.Errorf("it counts as removed by hand: %v (%q), want %v", got, removed, tt.removed)
			}
		})
	}
}
