package autopilot

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

const (
	alive   = messages.MemberAlive
	leaving = messages.MemberLeaving
	left    = messages.MemberLeft
	failed  = messages.MemberFailed
)

// begin is the time at which the tests of this package begin.
var begin = time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)

// server returns a member of the pool. The letter is its name; its ID is the letter
// twice, and its address follows from the letter (homeAddr), unless a tweak changes it.
func server(letter string, status messages.MemberStatus, tweaks ...func(*messages.Member)) messages.Member {
	m := messages.Member{
		Name: letter, Addr: homeAddr(letter).Addr(), Port: 8301, Status: status,
		Tags: map[string]string{"role": "consul", "dc": "dc1", "id": letter + letter, "port": "8300", "raft_vsn": "3", "build": "1.19.2:abc"},
	}
	for _, tweak := range tweaks {
		tweak(&m)
	}
	return m
}

func homeAddr(letter string) netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, 0, letter[0]}), 8300)
}

func atAddressOf(letter string) func(*messages.Member) {
	return func(m *messages.Member) { m.Addr = homeAddr(letter).Addr() }
}

func named(name string) func(*messages.Member) { return func(m *messages.Member) { m.Name = name } }

func withTag(key, value string) func(*messages.Member) {
	return func(m *messages.Member) { m.Tags[key] = value }
}

// peers parses a peer set. "b" is a voter at its own address, "b-" a server without a
// vote, and "b@c" a voter that the peer set has at the address of c.
func peers(text string) (all []messages.RaftServer) {
	for _, word := range strings.Fields(text) {
		letter, where, elsewhere := strings.Cut(strings.TrimSuffix(word, "-"), "@")
		if !elsewhere {
			where = letter
		}
		all = append(all, messages.RaftServer{ID: letter + letter, Address: homeAddr(where).String(), Voter: !strings.HasSuffix(word, "-")})
	}
	return all
}

// formatChanges writes changes in the format that peers parses, "!b" for a removal, ">b" for
// the leadership, and "@?" for a placeholder address.
func formatChanges(changes []change) string {
	var words []string
	for _, c := range changes {
		word := c.peer.ID[:1]
		switch {
		case c.remove:
			words = append(words, "!"+word)
			continue
		case c.handOver:
			words = append(words, ">"+word)
			continue
		case strings.HasPrefix(c.peer.Address, "unknown:"):
			word += "@?"
		case c.peer.Address != homeAddr(word).String():
			word += "@" + string(rune(netip.MustParseAddrPort(c.peer.Address).Addr().As4()[3]))
		}
		if !c.peer.Voter {
			word += "-"
		}
		words = append(words, word)
	}
	return strings.Join(words, " ")
}

// setup describes a situation in which a leads, and all live servers have been healthy
// since begin.
type setup struct {
	peers        string
	members      []messages.Member
	unhealthy    string        // letters of the servers that are not healthy
	formerVoters string        // letters of the former voters
	removed      string        // letters of the servers that were removed by hand
	missing      time.Duration // for how long the peers that are not alive have been silent
	after        time.Duration // time since begin
	expect       int
	noClusterID  bool
	conf         func(*wire.AutopilotConfig)
	zones        string // letter and zone of each server, such as "a1 b1 c2"; empty: there are no zones
	versions     string // letter and version of each server; empty: there are no upgrades
}

func (s setup) situation() *situation {
	sit := &situation{self: "aa", expect: s.expect, conf: defaults, peers: peers(s.peers), history: newHistory(), health: map[string]health{}, now: begin.Add(s.after)}
	sit.noClusterID = s.noClusterID
	if s.zones != "" {
		sit.conf.RedundancyZoneTag = "zone"
	}
	if s.versions != "" {
		sit.conf.UpgradeVersionTag = "version"
	}
	sit.meta = s.metaOf
	if s.conf != nil {
		s.conf(&sit.conf)
	}
	sit.pool = readPool(s.members, "dc1", sit.peers)
	for _, p := range sit.peers {
		sit.history.names[p.ID] = p.ID[:1]
		healthy := sit.pool.byID[p.ID].alive() && !strings.Contains(s.unhealthy, p.ID[:1])
		sit.health[p.ID] = health{healthy: healthy, since: begin}
	}
	sit.reports = map[string]stats{}
	for id := range sit.pool.byID {
		sit.reports[id] = stats{}
	}
	sit.silence = func(id string) time.Duration {
		if id == sit.self || sit.pool.byID[id].alive() {
			return 0
		}
		return max(s.missing, time.Second)
	}
	for _, l := range s.formerVoters {
		sit.history.voters[string([]rune{l, l})] = begin
	}
	for _, l := range s.removed {
		sit.history.removed[string([]rune{l, l})] = begin
	}
	return sit
}

// metaOf returns the metadata of a server, with its zone and its version.
func (s setup) metaOf(id string) map[string]string {
	meta := map[string]string{"consul-version": "1.19.2"}
	for tag, words := range map[string]string{"zone": s.zones, "version": s.versions} {
		for _, word := range strings.Fields(words) {
			if word[:1] == id[:1] {
				meta[tag] = word[1:]
			}
		}
	}
	return meta
}

func live(letters string) (all []messages.Member) {
	for _, l := range letters {
		all = append(all, server(string(l), alive))
	}
	return all
}

func with(letters string, others ...messages.Member) []messages.Member {
	return append(live(letters), others...)
}

func TestChanges(t *testing.T) {
	quickly := func(c *wire.AutopilotConfig) { c.ServerStabilizationTime = time.Millisecond }
	noCleanup := func(c *wire.AutopilotConfig) { c.CleanupDeadServers = false }
	atLeast := func(n uint) func(*wire.AutopilotConfig) {
		return func(c *wire.AutopilotConfig) { c.MinQuorum = n }
	}
	oneOfFiveFailed := with("abcd", server("e", failed))
	tests := []struct {
		name string
		setup
		want string
	}{
		{name: "all_is_well", setup: setup{peers: "a b c", members: live("abc"), after: time.Hour}},

		// Servers that join.
		{name: "newcomer_has_no_vote_yet", setup: setup{peers: "a b c", members: live("abcd")}, want: "d-"},
		{name: "newcomer_of_another_datacenter", setup: setup{peers: "a", members: with("a", server("d", alive, withTag("dc", "dc2")))}},
		{name: "newcomer_is_a_client", setup: setup{peers: "a", members: with("a", server("d", alive, withTag("role", "node")))}},
		{name: "newcomer_without_an_id", setup: setup{peers: "a", members: with("a", server("d", alive, withTag("id", "")))}},
		{name: "newcomer_of_an_old_protocol", setup: setup{peers: "a", members: with("a", server("d", alive, withTag("raft_vsn", "2")))}},
		{name: "failed_server_is_no_newcomer", setup: setup{peers: "a", members: with("a", server("d", failed))}},
		{name: "removed_server_stays_out", setup: setup{peers: "a b c", members: live("abcd"), removed: "d"}},
		{name: "unstable", setup: setup{peers: "a b c d-", members: live("abcd"), after: 9 * time.Second}},
		{name: "stable", setup: setup{peers: "a b c d-", members: live("abcd"), after: 10 * time.Second}, want: "d"},
		{name: "stable_by_another_setting", setup: setup{peers: "a b c d-", members: live("abcd"), after: time.Millisecond, conf: quickly}, want: "d"},
		{name: "not_healthy", setup: setup{peers: "a b c d-", members: live("abcd"), after: time.Hour, unhealthy: "d"}},
		{name: "not_healthy_while_forming", setup: setup{peers: "a b-", members: live("ab"), unhealthy: "b"}},
		{name: "read_replica", setup: setup{peers: "a b c d-", members: with("abc", server("d", alive, withTag("read_replica", "1"))), after: time.Hour}},
		{name: "forming_two", setup: setup{peers: "a b-", members: live("ab")}, want: "b"},
		{name: "forming_three", setup: setup{peers: "a b c-", members: live("abc")}, want: "c"},
		{name: "formed", setup: setup{peers: "a b c d-", members: live("abcd")}},
		{name: "forming_by_bootstrap_expect", setup: setup{peers: "a b c d-", members: live("abcd"), expect: 5}, want: "d"},
		{name: "was_a_voter_before", setup: setup{peers: "a b c d-", members: live("abcd"), formerVoters: "d"}, want: "d"},
		{name: "was_a_voter_and_is_behind", setup: setup{peers: "a b c d-", members: live("abcd"), formerVoters: "d", unhealthy: "d"}},

		// Servers that leave or fail.
		{name: "left", setup: setup{peers: "a b c", members: with("ab", server("c", left))}, want: "!c"},
		{name: "left_beside_a_dead_server", setup: setup{peers: "a b c", members: with("a", server("b", failed), server("c", left))}},
		{name: "left_without_a_vote", setup: setup{peers: "a b-", members: with("a", server("b", left))}, want: "!b"},
		{name: "left_of_two", setup: setup{peers: "a b", members: with("a", server("b", left))}, want: "!b"},
		{name: "left_below_min_quorum", setup: setup{peers: "a b c", members: with("ab", server("c", left)), conf: atLeast(3)}, want: "!c"},
		{name: "left_without_cleanup", setup: setup{peers: "a b c", members: with("ab", server("c", left)), conf: noCleanup}, want: "!c"},
		{name: "leaving", setup: setup{peers: "a b c", members: with("ab", server("c", leaving))}},
		{name: "failed_of_three", setup: setup{peers: "a b c", members: with("ab", server("c", failed)), missing: time.Hour}},
		{name: "just_failed_of_five", setup: setup{peers: "a b c d e", members: oneOfFiveFailed, missing: silenceGrace - 1}},
		{name: "failed_of_five", setup: setup{peers: "a b c d e", members: oneOfFiveFailed, missing: silenceGrace, expect: 3}, want: "!e"},
		{name: "failed_of_five_expected", setup: setup{peers: "a b c d e", members: oneOfFiveFailed, missing: time.Hour, expect: 5}},
		{name: "failed_of_five_with_four_expected", setup: setup{peers: "a b c d e", members: oneOfFiveFailed, missing: time.Hour, expect: 4}},
		{name: "failed_of_five_runs_consul", setup: setup{peers: "a b c d e", members: with("abcd", server("e", failed, withTag("ft_fs", "1"))), missing: time.Hour}},
		{name: "forgotten_of_five_may_run_consul", setup: setup{peers: "a b c d e", members: live("abcd"), missing: time.Hour, noClusterID: true}},
		{name: "failed_of_five_at_min_quorum", setup: setup{peers: "a b c d e", members: oneOfFiveFailed, missing: time.Hour, conf: atLeast(5)}},
		{name: "failed_of_five_without_cleanup", setup: setup{peers: "a b c d e", members: oneOfFiveFailed, missing: time.Hour, conf: noCleanup}},
		{name: "failed_of_two", setup: setup{peers: "a b", members: with("a", server("b", failed)), missing: time.Hour}},
		{name: "failed_and_replaced_below_bootstrap_expect", setup: setup{peers: "a b c d", members: with("abd", server("c", failed)), expect: 5}, want: "!c"},
		{name: "failed_and_replaced", setup: setup{peers: "a b c d", members: with("abd", server("c", failed))}, want: "!c"},
		{name: "failed_and_replaced_without_cleanup", setup: setup{peers: "a b c d", members: with("abd", server("c", failed)), conf: noCleanup}},
		{name: "failed_while_the_others_lag", setup: setup{peers: "a b c d", members: with("abd", server("c", failed)), unhealthy: "bd"}, want: "!c"},
		{name: "failed_and_replaced_below_min_quorum", setup: setup{peers: "a b c d", members: with("abd", server("c", failed)), conf: atLeast(4)}},
		{name: "replaced_by_one_without_a_vote_yet", setup: setup{peers: "a b c d-", members: with("abd", server("c", failed))}},
		{name: "two_failed_one_replaced", setup: setup{peers: "a b c d e f", members: with("abcf", server("d", failed), server("e", failed))}, want: "!d"},
		{name: "two_failed_of_four", setup: setup{peers: "a b c d", members: with("ab", server("c", failed), server("d", failed))}, want: "!c"},
		{name: "failed_without_a_vote", setup: setup{peers: "a b c d-", members: with("abc", server("d", failed))}, want: "!d"},
		{name: "failed_without_a_vote_nor_cleanup", setup: setup{peers: "a b c d-", members: with("abc", server("d", failed)), conf: noCleanup}},
		{name: "just_missing", setup: setup{peers: "a b c d", members: live("abd"), missing: silenceGrace - 1}},
		{name: "missing_for_long", setup: setup{peers: "a b c d", members: live("abd"), missing: silenceGrace}, want: "!c"},
		{name: "missing_delays_no_promotion", setup: setup{peers: "a b c d e-", members: live("abde"), after: time.Minute}, want: "e"},
		{name: "restarting_delays_no_promotion", setup: setup{peers: "a b c d e-", members: with("abde", server("c", leaving)), formerVoters: "e"}, want: "e"},
		{name: "the_leader_is_never_removed", setup: setup{peers: "a b c d", members: with("bcd", server("a", left))}},

		// Servers that move.
		{name: "moved", setup: setup{peers: "a b@x c", members: live("abc")}, want: "b"},
		{name: "moved_without_a_vote", setup: setup{peers: "a b@x- c", members: live("abc")}, want: "b-"},
		{name: "the_leader_has_moved", setup: setup{peers: "a@x b c", members: live("abc")}, want: "a"},
		{name: "all_have_moved", setup: setup{peers: "a@x b@y c@z", members: live("abc")}, want: "a b c"},
		{name: "moved_and_failed", setup: setup{peers: "a b c", members: with("ac", server("b", failed, atAddressOf("x")))}},
		{name: "one_moved_to_where_another_was", setup: setup{peers: "a b@x c@b", members: live("abc")}, want: "c"},
		{name: "two_have_changed_places", setup: setup{peers: "a b@c c@b", members: live("abc")}, want: "c@? b@?"},
		{name: "the_leader_has_changed_places", setup: setup{peers: "a@b b@a c", members: live("abc")}, want: "b@?"},
		{name: "moved_to_where_a_dead_one_was", setup: setup{peers: "a b@x c@b", members: with("ab", server("c", failed, atAddressOf("b")))}, want: "c@?"},
		{name: "new_id_at_an_old_address", setup: setup{peers: "a b c", members: with("ab", server("d", alive, atAddressOf("c"))), missing: time.Second}, want: "!c"},
		{name: "new_id_at_the_address_of_one_that_failed", setup: setup{peers: "a b c", members: with("ab", server("d", alive, atAddressOf("c")), server("c", failed))}, want: "!c"},
		{name: "new_id_at_an_old_address_without_cleanup", setup: setup{peers: "a b c", members: with("ab", server("d", alive, atAddressOf("c"))), conf: noCleanup}, want: "!c"},
		{name: "new_id_at_an_old_address_without_a_vote", setup: setup{peers: "a b c d-", members: with("abc", server("e", alive, atAddressOf("d"))), unhealthy: "bc"}, want: "!d"},
		{name: "new_id_at_an_old_address_while_one_lags", setup: setup{peers: "a b c", members: with("ab", server("d", alive, atAddressOf("c"))), unhealthy: "b"}, want: "!c"},
		{name: "new_id_at_an_old_address_without_a_quorum", setup: setup{peers: "a b c", members: with("a", server("b", failed), server("d", alive, atAddressOf("c")))}},
		{name: "new_id_at_an_old_address_of_two", setup: setup{peers: "a b", members: with("a", server("d", alive, atAddressOf("b")))}, want: "!b"},
		{name: "new_id_under_an_old_name", setup: setup{peers: "a b c", members: with("ab", server("d", alive, named("c")))}, want: "!c d-"},
		{name: "new_id_under_another_name", setup: setup{peers: "a b c", members: live("abd")}, want: "d-"},
		{name: "the_new_id_has_joined_under_the_old_name", setup: setup{peers: "a b c d-", members: with("ab", server("d", alive, named("c")))}, want: "!c"},
		{name: "new_id_at_the_address_of_one_that_left", setup: setup{peers: "a b c", members: with("ab", server("d", alive, atAddressOf("c")), server("c", left))}, want: "!c"},

		// Servers with a conflict.
		{name: "same_id_twice_the_known_one_stays", setup: setup{peers: "a b c", members: with("abc", server("x", alive, withTag("id", "cc")))}},
		{name: "same_id_twice_unknown", setup: setup{peers: "a b c", members: with("ab", server("x", alive, withTag("id", "cc")), server("y", alive, withTag("id", "cc")))}},
		{name: "same_id_twice_new", setup: setup{peers: "a", members: with("a", server("x", alive, withTag("id", "cc")), server("y", alive, withTag("id", "cc")))}},
		{name: "same_id_under_a_new_name", setup: setup{peers: "a b c", members: with("ab", server("c", failed), server("x", alive, withTag("id", "cc"), atAddressOf("x")))}, want: "c@x"},
		{name: "same_id_under_a_new_name_after_a_leave", setup: setup{peers: "a b c", members: with("ab", server("c", left), server("x", failed, withTag("id", "cc"), atAddressOf("x")))}},
		{name: "same_address_twice_the_known_one_stays", setup: setup{peers: "a b c", members: with("abc", server("d", alive, atAddressOf("c")))}},
		{name: "same_address_twice_as_the_leader", setup: setup{peers: "a b c", members: with("abc", server("d", alive, atAddressOf("a")))}},
		{name: "same_address_twice_new", setup: setup{peers: "a", members: with("a", server("c", alive, atAddressOf("x")), server("d", alive, atAddressOf("x")))}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			got := formatChanges(tt.situation().changes())
			if got != tt.want {
				t.Errorf("changes = %q, want %q", got, tt.want)
			}
		})
	}
}

// TestChangesOneByOne makes one change at a time until no more is due.
func TestChangesOneByOne(t *testing.T) {
	tests := []struct {
		name string
		setup
		steps string // the changes, in the order in which they are made
		want  string // the peer set after the last change
	}{
		{name: "three_form", setup: setup{peers: "a", members: live("abc")}, steps: "b- c- b c", want: "a b c"},
		{name: "five_form", setup: setup{peers: "a", members: live("abcde"), expect: 5}, steps: "b- c- d- e- b c d e", want: "a b c d e"},
		{name: "two_replace_two", setup: setup{peers: "a b c d e f- g-", members: with("abcfg", server("d", failed), server("e", failed)), after: time.Minute},
			steps: "f !d g !e", want: "a b c f g"},
		{name: "five_shrink_to_three", setup: setup{peers: "a b c d e", members: live("abc"), missing: silenceGrace, expect: 3}, steps: "!d !e", want: "a b c"},
		{name: "seven_shrink_to_five", setup: setup{peers: "a b c d e f g", members: live("abcd"), missing: silenceGrace, expect: 5}, steps: "!e !f", want: "a b c d g"},
		{name: "all_change_places", setup: setup{peers: "a@b b@c c@a", members: live("abc")}, steps: "c@? a b c", want: "a b c"},
		{name: "new_id_at_an_old_address", setup: setup{peers: "a b c", members: with("ab", server("d", alive, atAddressOf("c"))), missing: time.Minute, after: time.Minute},
			steps: "!c d@c- d@c", want: "a b d@c"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			sit, made := tt.situation(), []string{}
			for due := sit.changes(); len(due) > 0; due = sit.changes() {
				made = append(made, formatChanges(due[:1]))
				if len(made) > 20 {
					t.Fatalf("too many changes: %q", made)
				}
				sit.play(due[0])
				for _, p := range sit.peers {
					if _, ok := sit.health[p.ID]; !ok {
						sit.health[p.ID] = health{healthy: true, since: begin}
					}
				}
			}
			if got := strings.Join(made, " "); got != tt.steps {
				t.Errorf("steps = %q, want %q", got, tt.steps)
			}
			if !slices.Equal(sit.peers, peers(tt.want)) {
				t.Errorf("the peer set is %v, want %q", sit.peers, tt.want)
			}
		})
	}
}

// play applies a change.
func (s *situation) play(c change) {
	if c.handOver {
		s.self = c.peer.ID
		return
	}
	s.peers = withChange(s.peers, c)
}

// withChange returns the peer set that raft has after a change.
func withChange(set []messages.RaftServer, c change) []messages.RaftServer {
	set = slices.Clone(set)
	i := slices.IndexFunc(set, func(p messages.RaftServer) bool { return p.ID == c.peer.ID })
	switch {
	case c.remove:
		return slices.Delete(set, i, i+1)
	case i >= 0:
		set[i] = c.peer
		return set
	default:
		return append(set, c.peer)
	}
}

// TestProblems checks the problems that are logged about conflicts. Each text names
// both servers.
func TestProblems(t *testing.T) {
	tests := []struct {
		name string
		setup
		want []string
	}{
		{name: "none", setup: setup{peers: "a b", members: with("ab", server("c", failed, withTag("id", "bb")))}},
		{name: "same_id", setup: setup{peers: "a b", members: with("ab", server("c", alive, withTag("id", "bb")))}, want: []string{
			`node ID "bb" is claimed by the servers "b" (10.0.0.98:8300) and "c" (10.0.0.99:8300); the peer set keeps "b"; ` +
				`on all but one of them, unset node_id, remove the file node-id from the data directory and start them again`,
		}},
		{name: "another_name_since_the_last_start", setup: setup{peers: "a b", members: with("ab", server("c", alive, withTag("id", "bb"), atAddressOf("b")))}},
		{name: "same_id_unknown", setup: setup{peers: "a", members: with("ab", server("c", alive, withTag("id", "bb")))}, want: []string{
			`node ID "bb" is claimed by the servers "b" (10.0.0.98:8300) and "c" (10.0.0.99:8300); the peer set is unchanged; ` +
				`on all but one of them, unset node_id, remove the file node-id from the data directory and start them again`,
		}},
		{name: "same_address", setup: setup{peers: "a b", members: with("ab", server("c", alive, atAddressOf("b")))}, want: []string{
			`address 10.0.0.98:8300 is claimed by the servers "b" (ID "bb") and "c" (ID "cc"); the peer set keeps "b" there; ` +
				`give each its own address or server port`,
		}},
		{name: "same_address_unknown", setup: setup{peers: "a", members: with("ab", server("c", alive, atAddressOf("b")))}, want: []string{
			`address 10.0.0.98:8300 is claimed by the servers "b" (ID "bb") and "c" (ID "cc"); the peer set is unchanged; ` +
				`give each its own address or server port`,
		}},
		{name: "old_protocol", setup: setup{peers: "a", members: with("a", server("b", alive, withTag("raft_vsn", "2")))}, want: []string{
			`server "b" (10.0.0.98:8300) speaks raft protocol 2 and cannot be in the peer set, which needs 3; upgrade it, or set its raft_protocol to 3`,
		}},
		{name: "a_name_that_steers_terminals", setup: setup{peers: "a", members: with("a", server("b", alive, withTag("raft_vsn", "2"), func(m *messages.Member) { m.Name = "\x1b[2J" }))}, want: []string{
			`server "\x1b[2J" (10.0.0.98:8300) speaks raft protocol 2 and cannot be in the peer set, which needs 3; upgrade it, or set its raft_protocol to 3`,
		}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			if got := tt.situation().pool.problems; !slices.Equal(got, tt.want) {
				t.Errorf("problems =\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(tt.want, "\n"))
			}
		})
	}
}

func TestSameAddress(t *testing.T) {
	tests := []struct {
		name, known, addr string
		want              bool
	}{
		{name: "same", known: "10.0.0.1:8300", addr: "10.0.0.1:8300", want: true},
		{name: "other_port", known: "10.0.0.1:8301", addr: "10.0.0.1:8300"},
		{name: "other_host", known: "10.0.0.2:8300", addr: "10.0.0.1:8300"},
		{name: "mapped", known: "10.0.0.1:8300", addr: "[::ffff:10.0.0.1]:8300", want: true},
		{name: "long_form", known: "[2001:db8:0:0::1]:8300", addr: "[2001:db8::1]:8300", want: true},
		{name: "host_name", known: "s1.example:8300", addr: "10.0.0.1:8300"},
		{name: "placeholder", known: placeholderAddress("aa"), addr: "10.0.0.1:8300"},
		{name: "nowhere", known: "", addr: "10.0.0.1:8300"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			if got := sameAddress(tt.known, netip.MustParseAddrPort(tt.addr)); got != tt.want {
				t.Errorf("sameAddress(%q, %s) = %v, want %v", tt.known, tt.addr, got, tt.want)
			}
		})
	}
}

func TestNextCheck(t *testing.T) {
	tests := []struct {
		name string
		setup
		want time.Duration
	}{
		{name: "nothing_to_wait_for", setup: setup{peers: "a b c", members: live("abc")}, want: checkInterval},
		{name: "stable_in_a_while", setup: setup{peers: "a b c d-", members: live("abcd")}, want: checkInterval},
		{name: "stable_soon", setup: setup{peers: "a b c d-", members: live("abcd"), after: 9500 * time.Millisecond}, want: 500 * time.Millisecond},
		{name: "stable_any_moment", setup: setup{peers: "a b c d-", members: live("abcd"), after: 9999 * time.Millisecond}, want: fastCheckInterval},
		{name: "healthy_would_do", setup: setup{peers: "a b-", members: live("ab"), unhealthy: "b"}, want: fastCheckInterval},
		{name: "healthy_would_not_do", setup: setup{peers: "a b c d-", members: live("abcd"), unhealthy: "d"}, want: checkInterval},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			if got := tt.situation().nextCheck(); got != tt.want {
				t.Errorf("nextCheck = %v, want %v", got, tt.want)
			}
		})
	}
}
