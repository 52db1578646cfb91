package raft

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/actors/lib/util/platform"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

func (s *testServer) peersPath() string { return filepath.Join(s.cfg.DataDir, Name, peersFile) }

func (s *testServer) startWithPeers(listed ...*testServer) {
	var entries []string
	for _, p := range listed {
		entries = append(entries, fmt.Sprintf(`{"id": %q, "address": %q}`, p.cfg.NodeID, p.cfg.Advertise))
	}
	if err := os.WriteFile(s.peersPath(), []byte("["+strings.Join(entries, ",")+"]"), 0o600); err != nil {
		s.t.Fatal(err)
	}
	s.start()
}

// seesOldRelease makes a server respond to s as Consul does when it has only a snapshot.
func (s *testServer) seesOldRelease(old *testServer, itsPeers ...*testServer) {
	s.cfg.Probe = func(ctx context.Context, address string) (*wire.RaftStats, error) {
		if address == old.cfg.Advertise {
			return &wire.RaftStats{LastContact: "never"}, nil
		}
		return probeServer(ctx, address)
	}
	s.cfg.AskPeers = func(context.Context, string) (addresses []string, err error) {
		for _, p := range itsPeers {
			addresses = append(addresses, p.cfg.Advertise)
		}
		return addresses, nil
	}
}

// newOutage returns seven stopped servers, which gossip has forgotten. The first two lack the write "late".
func newOutage(t *testing.T) []*testServer {
	leader, followers := leaderOf(t, newClusterOf(t, strings.Split("abcdefg", ""), func(c *Config) {
		overPipes(c)
		c.DataDir = t.TempDir()
	})...)
	leader.leads().mustPut("early")
	time.Sleep(2 * time.Second)
	followers[0].stop()
	followers[1].stop()
	leader.mustPut("late")
	time.Sleep(time.Second)
	all := slices.Concat(followers, []*testServer{leader})
	for _, s := range all {
		s.stop()
		s.cfg.Pool.Publish(&messages.PoolView{})
	}
	return all
}

func wantRecovered(t *testing.T, listed int, running ...*testServer) {
	t.Helper()
	time.Sleep(listedGrace + 10*time.Second)
	synctest.Wait()
	for _, s := range running {
		_, err := os.Stat(s.peersPath())
		status := s.status.Load()
		if status.LeaderID == "" || len(status.Peers()) != listed || !slices.Equal(s.words.get(), []string{"early", "late"}) || err == nil {
			t.Errorf("%s has %q, the leader %q and %d peers; peers.json: %v; %s",
				s.cfg.NodeID, s.words.get(), status.LeaderID, len(status.Peers()), err, status.WhyNoLeader())
		}
	}
}

func wantObjection(t *testing.T, s *testServer, text string) {
	t.Helper()
	time.Sleep(2 * listedGrace)
	if why := s.status.Load().WhyNoLeader(); !strings.Contains(why, text) {
		t.Errorf("%s reports %q, want %q", s.cfg.NodeID, why, text)
	}
}

func TestPeersFileRecovers(t *testing.T) {
	for name, test := range map[string]func(*testing.T, []*testServer){
		"outdated_servers_start_first": func(t *testing.T, all []*testServer) {
			for _, s := range all[:3] {
				s.startWithPeers(all[:3]...)
				time.Sleep(listedGrace * 3 / 4)
			}
			wantRecovered(t, 3, all[:3]...)
		},
		"file_on_one_server": func(t *testing.T, all []*testServer) {
			all[2].start()
			all[3].start()
			all[4].startWithPeers(all[2:5]...)
			wantRecovered(t, 3, all[2:5]...)
		},
		"unlisted_survivors_have_no_newer_log": func(t *testing.T, all []*testServer) {
			all[1].start()
			all[2].start()
			all[3].startWithPeers(all[3])
			wantRecovered(t, 1, all[3])
		},
		"closed_ports_need_no_wait": func(t *testing.T, all []*testServer) {
			all[2].cfg.Probe = func(context.Context, string) (*wire.RaftStats, error) { return nil, platform.ErrConnRefused }
			all[2].startWithPeers(all[2])
			time.Sleep(listedGrace / 2)
			if status := all[2].status.Load(); !status.Leads() {
				t.Error(status.WhyNoLeader())
			}
		},
		"majority_has_the_file": func(t *testing.T, all []*testServer) {
			for _, s := range all[2:] {
				s.startWithPeers(all[2:]...)
			}
			wantRecovered(t, 5, all[2:]...)
		},
		"listed_leader_has_just_lost_its_quorum": func(t *testing.T, all []*testServer) {
			for _, s := range all[3:] {
				s.start()
			}
			leader, followers := leaderOf(t, all[3:]...)
			leader.leads()
			for _, s := range followers {
				s.stop()
			}
			followers[0].startWithPeers(leader, followers[0])
			wantRecovered(t, 2, leader, followers[0])
		},
		"old_release_has_applied_the_file": func(t *testing.T, all []*testServer) {
			all[2].seesOldRelease(all[1], all[1:3]...)
			all[2].startWithPeers(all[1:3]...)
			wantRecovered(t, 2, all[2])
		},
		"empty_replacements": func(t *testing.T, all []*testServer) {
			for _, s := range all[:2] {
				s.cfg.DataDir, s.cfg.BootstrapExpect = t.TempDir(), 0
				s.start()
			}
			all[2].startWithPeers(all[:3]...)
			wantRecovered(t, 3, all[:3]...)
		},
		"one_server_starts_much_later": func(t *testing.T, all []*testServer) {
			all[2].startWithPeers(all[2:5]...)
			all[3].startWithPeers(all[2:5]...)
			wantRecovered(t, 3, all[2:4]...)
			all[4].startWithPeers(all[2:5]...)
			wantRecovered(t, 3, all[2:5]...)
		},
		"lost_majority_returns": func(t *testing.T, all []*testServer) {
			all[2].startWithPeers(all[2])
			all[2].awaitLeader()
			for _, s := range all[3:] {
				s.start()
			}
			wantRecovered(t, 1, all[2])
			for _, s := range all[3:] {
				wantObjection(t, s, "was recovered without this one")
				if s.logs.FilterMessageSnippet("no leader: the server at").Len() != 1 {
					t.Errorf("%s has not logged the reason once", s.cfg.NodeID)
				}
			}
			all[2].stop() // an operator's way back
			lost, _ := leaderOf(t, all[3:]...)
			lost.leads().mustPut("theirs")
			all[2].start()
			wantRecovered(t, 1, all[2])
		},
	} {
		t.Run(name, func(t *testing.T) { inVirtualTime(t, func(t *testing.T) { test(t, newOutage(t)) }) })
	}
}

func TestPeersFileWaits(t *testing.T) {
	for name, test := range map[string]func(*testing.T, []*testServer){
		"file_on_the_outdated_server": func(t *testing.T, all []*testServer) {
			all[2].start()
			all[1].startWithPeers(all[1:3]...)
			wantObjection(t, all[1], "); copy the file")
		},
		"old_release_hides_its_snapshot": func(t *testing.T, all []*testServer) {
			all[1].seesOldRelease(all[2], all...)
			all[1].startWithPeers(all[1:3]...)
			wantObjection(t, all[1], "its release does not report it")
			plan, err := do(all[1], &messages.RecoverPeers{})
			if err != nil || !strings.Contains(plan.Objection, "its release does not report it") {
				t.Errorf("the command's objection is %q: %v", plan.Objection, err)
			}
		},
		"file_lists_lost_servers": func(t *testing.T, all []*testServer) {
			all[1].start()
			all[2].startWithPeers(all...)
			wantObjection(t, all[2], "does not respond")
			_, err := do(all[2], &messages.RecoverPeers{Confirm: true})
			noError(t, err)
			wantRecovered(t, 2, all[1:3]...)
		},
		"listed_leader_has_a_quorum": func(t *testing.T, all []*testServer) {
			for _, s := range all[3:] {
				s.start()
			}
			leader, _ := leaderOf(t, all[3:]...)
			all[2].startWithPeers(all[2], leader)
			wantRecovered(t, len(all), all[2:]...)
		},
		"quorum_exists": func(t *testing.T, all []*testServer) {
			for _, s := range all[3:] {
				s.start()
			}
			_, followers := leaderOf(t, all[3:]...)
			all[2].startWithPeers(all[2], followers[0])
			wantObjection(t, all[2], "To recover a copy of a disk")
			all[2].cfg.Pool.Publish(poolOf(all[2:]...))
			wantRecovered(t, len(all), all[2:]...)
		},
		"single_entry_beside_a_quorum": func(t *testing.T, all []*testServer) {
			for _, s := range all[3:] {
				s.start()
			}
			began := time.Now()
			all[0].cfg.Probe = func(ctx context.Context, address string) (*wire.RaftStats, error) {
				if time.Since(began) < listedGrace/2 {
					return nil, errors.New("network is unreachable")
				}
				return probeServer(ctx, address)
			}
			all[0].startWithPeers(all[0])
			time.Sleep(listedGrace / 2)
			all[0].cfg.Pool.Publish(poolOf(all[3:]...))
			wantRecovered(t, len(all), append(all[3:], all[0])...)
			if ignored, _ := filepath.Glob(all[0].peersPath() + ".ignored-*"); len(ignored) != 1 {
				t.Errorf("the file is kept as %q", ignored)
			}
		},
		"minority_beside_a_quorum": func(t *testing.T, all []*testServer) {
			for _, s := range all[2:] {
				s.start()
			}
			all[0].startWithPeers(all[:2]...)
			all[1].startWithPeers(all[:2]...)
			all[0].cfg.Pool.Publish(poolOf(all...))
			wantRecovered(t, len(all), all...)
		},
		"unlisted_survivor_has_a_newer_log": func(t *testing.T, all []*testServer) {
			all[2].start()
			all[1].startWithPeers(all[1])
			wantObjection(t, all[1], "add it to the file")
			all[2].stop()
			all[1].awaitLeader()
		},
		"each_server_lists_only_itself": func(t *testing.T, all []*testServer) {
			all[2].startWithPeers(all[2])
			all[3].startWithPeers(all[3])
			wantRecovered(t, 1, all[2])
			if all[3].status.Load().Leads() {
				t.Error("both servers lead")
			}
		},
	} {
		t.Run(name, func(t *testing.T) { inVirtualTime(t, func(t *testing.T) { test(t, newOutage(t)) }) })
	}
}

// TestLastEntryCountsTheSnapshot gives a server the latest writes in a snapshot, after which its log is empty.
func TestLastEntryCountsTheSnapshot(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		leader, followers := leaderOf(t, newMachines(t, 3, 0).servers...)
		leader.leads()
		latest := followers[0]
		latest.stop()
		leader.mustPut("x", "y", "z")
		_, err := do(leader, &messages.TakeSnapshot{})
		noError(t, err)
		latest.start()
		time.Sleep(5 * time.Second)
		want, err := probeServer(t.Context(), leader.cfg.Advertise)
		noError(t, err)
		got, err := probeServer(t.Context(), latest.cfg.Advertise)
		noError(t, err)
		if got.LastIndex != want.LastIndex {
			t.Errorf("the server reports index %d, want %d", got.LastIndex, want.LastIndex)
		}
	})
}
