package autopilot

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// truth describes the servers as they really are, whatever gossip says.
type truth struct {
	servers []messages.Member // the running servers; a tag "older" makes one omit its description
	silent  string            // letters of the servers that do not respond to Raft
	silence time.Duration     // default: two seconds
}

func (w truth) stats(_ context.Context, address string) (*wire.RaftStats, error) {
	for _, m := range w.servers {
		if s, _ := m.Server(); s.Addr.String() == address {
			stats := &wire.RaftStats{LastContact: "1ms", Leaving: m.Status == leaving}
			if m.Tags["older"] == "" {
				stats.Self = &wire.ServerSelf{ID: s.ID, Name: s.Name, Address: address, Cluster: s.Cluster, ReadReplica: s.NonVoter}
			}
			return stats, nil
		}
	}
	// A TLS error quotes the names in the certificate, so it can look like a server's response.
	return nil, wire.RemoteError("x509: certificate is valid for " + wire.ErrNoACLsYet.Error())
}

// evaluate polls the servers as the leader a does.
func (w truth) evaluate(ctx context.Context, set string, gossip []messages.Member) *situation {
	cfg := Config{NodeID: "aa", Status: new(messages.Published[messages.RaftStatus]), Stats: w.stats}
	cfg.Status.Publish(&messages.RaftStatus{Cluster: func() string { return "ours" }})
	cfg.PeersOf = func(ctx context.Context, to messages.Server) ([]messages.RaftServer, error) {
		_, err := w.stats(ctx, to.Addr.String())
		return peers(set), err
	}
	s := setup{peers: set, members: gossip, formerVoters: "e", after: time.Hour}.situation()
	s.silence = func(id string) time.Duration {
		if strings.Contains(w.silent, id[:1]) {
			return cmp.Or(w.silence, 2*time.Second)
		}
		return 0
	}
	poll := pollServers(ctx, cfg, serversToPoll(s.pool, s.peers, s.self, s.silence), s.peers)
	s.reports, s.newcomerPeers = poll.stats, poll.newcomerPeers
	s.verify()
	s.health = assessHealth(s.health, s.peers, s.pool, poll, s.conf, s.now)
	return s
}

// TestForgedGossipChangesNothing lets gossip say anything about four healthy voters and a stranger without a server certificate.
func TestForgedGossipChangesNothing(t *testing.T) {
	letters, statuses := []string{"a", "b", "c", "d", "e", "x"}, []messages.MemberStatus{alive, alive, leaving, left, failed}
	for seed := range uint64(2000) {
		r := rand.New(rand.NewPCG(seed, 0))
		pick := func() string { return letters[r.IntN(len(letters))] }
		gossip := live("a") // a member refutes what others say about it
		for _, name := range letters[1:] {
			lies := []func(*messages.Member){
				named(pick()), atAddressOf(pick()), withTag("id", strings.Repeat(pick(), 2)), withTag("read_replica", "1"), withTag("ft_fs", "1"),
			}
			lies = slices.DeleteFunc(lies, func(func(*messages.Member)) bool { return r.IntN(3) > 0 })
			if r.IntN(5) > 0 {
				gossip = append(gossip, server(name, statuses[r.IntN(len(statuses))], lies...))
			}
		}
		s := truth{servers: live("abcd")}.evaluate(t.Context(), "a b c d", gossip)
		if got := formatChanges(s.changes()); got != "" || !s.report().Healthy {
			t.Fatalf("seed %d: changes %q and health %+v for the gossip %+v", seed, got, s.health, gossip)
		}
	}
}

func TestEvidenceDecides(t *testing.T) {
	older, consul, replica := withTag("older", "1"), withTag("ft_fs", "1"), withTag("read_replica", "1")
	moved, successor := server("c", alive, atAddressOf("x")), server("d", alive, atAddressOf("c"))
	for _, tt := range []struct {
		name, peers string
		gossip      []messages.Member
		truth
		want, unhealthy string
	}{
		{"old_leave", "a b c", with("ab", server("c", left)), truth{servers: live("abc")}, "", ""},
		{"old_leave_of_an_earlier_release", "a b c", with("ab", server("c", left)), truth{servers: with("ab", server("c", alive, older))}, "", ""},
		{"force_leave", "a b c", with("ab", server("c", left)), truth{servers: live("ab"), silent: "c"}, "!c", "c"},
		{"consul_leaves", "a b c", with("ab", server("c", left, consul)), truth{servers: with("ab", server("c", alive, older))}, "!c", "c"},
		{"consul_is_needed", "a b c", with("ab", server("c", left, consul)), truth{servers: with("a", server("c", alive, older)), silent: "b"}, "", "b"},
		{"gossip_is_blocked", "a b c d-", with("abc", server("d", failed, replica)), truth{servers: with("abc", server("d", alive, replica))}, "", ""},
		{"failed", "a b c d-", with("abc", server("d", failed)), truth{servers: live("abc"), silent: "d"}, "!d", "d"},
		{"restarting", "a b c d", live("abcd"), truth{servers: live("abc"), silent: "d"}, "", "d"},
		{"port_8300_is_blocked", "a b c d", live("abcd"), truth{servers: live("abc"), silent: "d", silence: silenceGrace}, "!d", "d"},
		{"disk_hangs", "a b c d", live("abcd"), truth{servers: live("abcd"), silent: "d", silence: time.Hour}, "", "d"},
		{"moved", "a b c", with("ab", moved), truth{servers: with("ab", moved)}, "c@x", ""},
		{"copy_of_a_running_server", "a b c", with("ab", moved), truth{servers: with("abc", moved)}, "", ""},
		{"became_a_replica", "a b c", live("abc"), truth{servers: with("ab", server("c", alive, replica))}, "c-", ""},
		{"lost_its_disk", "a b c", with("ab", successor), truth{servers: with("ab", successor), silent: "c"}, "!c", "c"},
		{"name_of_a_running_server", "a b c", with("ab", server("d", alive, named("c"))), truth{servers: with("abc", server("d", alive, named("c")))}, "d-", ""},
		{"impostor_of_a_silent_server", "a b c", with("ab", moved), truth{servers: live("ab"), silent: "c"}, "", "c"},
		{"impostor_of_a_former_voter", "a b", live("abe"), truth{servers: live("ab")}, "", ""},
		{"same_cluster", "a b", live("abd"), truth{servers: with("ab", server("d", alive, withTag("cluster", "ours")))}, "d-", ""},
		{"other_cluster", "a b", live("abd"), truth{servers: with("ab", server("d", alive, withTag("cluster", "theirs")))}, "", ""},
		{"still_leaving", "a b", live("abd"), truth{servers: with("ab", server("d", leaving))}, "", ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s, unhealthy := tt.evaluate(t.Context(), tt.peers, tt.gossip), ""
			for _, p := range s.peers {
				if !s.health[p.ID].healthy {
					unhealthy += p.ID[:1]
				}
			}
			if got := formatChanges(s.changes()); got != tt.want || unhealthy != tt.unhealthy {
				t.Errorf("changes %q with %q unhealthy, want %q with %q", got, unhealthy, tt.want, tt.unhealthy)
			}
		})
	}
}

func TestResponseFromOldAddressDoesNotConfirmNewOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newHarness(t, "a b", live("ab"))
		s.lead()
		s.set(func() { s.reports["x"] = stats{err: errors.New("tls: bad certificate")} })
		moved := server("x", alive, withTag("id", "bb"))
		s.members(with("a", moved)...)
		s.membersChanged(messages.Joined, moved)
		advance(time.Minute)
		s.wantChanges("without a certificate", "")
		if n := s.logged("does not respond at its new address"); n != 1 {
			t.Errorf("the problem was logged %d times, want once", n)
		}
		s.set(func() { delete(s.reports, "x") })
		advance(checkInterval)
		s.wantChanges("with a certificate", "b@x")
	})
}

// TestUnknownNamesDoNotMatch has a new leader that knows neither d nor e by name, and has only noticed e's silence.
func TestUnknownNamesDoNotMatch(t *testing.T) {
	s := setup{peers: "a b c d e", members: live("abc")}.situation()
	clear(s.history.names)
	s.silence = func(id string) time.Duration { return map[string]time.Duration{"ee": time.Second}[id] }
	s.verify()
	if due := s.removalsOfReplaced(); len(due) > 0 {
		t.Error(due[0].logLine)
	}
}
