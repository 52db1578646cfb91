package raft

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// scenario changes the sample of a healthy, idle follower at a time, and returns the result of its probe.
type scenario func(at time.Duration, s *sample) *wire.RaftStats

// play returns the monitor at its first complaint, or after the duration.
func (sc scenario) play(duration time.Duration) *monitor {
	m := newMonitor(timingFor(0))
	for m.now < duration && m.complaint() == "" {
		s := sample{elapsed: suspectInterval, role: role{messages.Follower, 2, "leader", "addr"}, stored: 10, applied: 10, diskLatency: time.Millisecond}
		stats := sc(m.now, &s)
		m.observe(s)
		m.probed(stats)
	}
	return &m
}

func TestMonitor(t *testing.T) {
	const long = 20 * time.Second
	for _, tc := range []struct {
		name               string
		within             time.Duration
		complaint, problem string
		scenario           scenario
	}{
		{"idle", long, "", "", func(time.Duration, *sample) *wire.RaftStats { return &wire.RaftStats{LastIndex: 10} }},
		{"busy", long, "", "", func(at time.Duration, s *sample) *wire.RaftStats {
			s.stored, s.applied = uint64(at), uint64(at)
			return &wire.RaftStats{LastIndex: uint64(at + time.Second/2)}
		}},
		{"leader_disk_hangs", 2 * time.Second, "disk hangs", "", func(at time.Duration, _ *sample) *wire.RaftStats { return &wire.RaftStats{DiskLatency: at} }},
		{"leader_disk_is_slow", 2 * time.Second, "slower", "", func(time.Duration, *sample) *wire.RaftStats { return &wire.RaftStats{DiskLatency: time.Second / 2} }},
		{"leader_disk_stutters", long, "", "", func(at time.Duration, _ *sample) *wire.RaftStats {
			return &wire.RaftStats{DiskLatency: at % time.Second}
		}},
		{"all_disks_hang", long, "", "disk hangs", func(at time.Duration, s *sample) *wire.RaftStats {
			s.diskLatency = max(0, at-time.Second)
			return &wire.RaftStats{DiskLatency: at}
		}},
		{"all_disks_are_very_slow", long, "", "", func(_ time.Duration, s *sample) *wire.RaftStats {
			s.diskLatency, s.diskPeak = 2*time.Second, 2*time.Second
			return &wire.RaftStats{DiskLatency: 2 * time.Second}
		}},
		{"one_slow_write_behind", 3 * time.Second, "", "", func(_ time.Duration, s *sample) *wire.RaftStats {
			s.diskLatency, s.diskPeak = 2*time.Second, 2*time.Second
			return &wire.RaftStats{LastIndex: 11}
		}},
		{"leader_stalls", long, "", "", func(_ time.Duration, s *sample) *wire.RaftStats {
			s.leaderOverdue = true
			return nil
		}},
		{"own_disk_hung_earlier", 9 * time.Second, "disk hangs", "", func(at time.Duration, s *sample) *wire.RaftStats {
			if at == 0 {
				s.diskPeak = time.Hour
			}
			return &wire.RaftStats{DiskLatency: at}
		}},
		{"own_disk_is_full", long, "", "", func(at time.Duration, s *sample) *wire.RaftStats {
			s.diskFails = true
			return &wire.RaftStats{DiskLatency: at}
		}},
		{"restore", long, "", "keeping up", func(at time.Duration, _ *sample) *wire.RaftStats {
			return &wire.RaftStats{Restoring: true, DiskLatency: at, LastIndex: 11}
		}},
		{"leader_is_unreachable", 2 * time.Second, "does not respond", "do not reach", func(time.Duration, *sample) *wire.RaftStats { return nil }},
		{"entries_do_not_arrive", 2 * time.Second, "entries do not", "", func(time.Duration, *sample) *wire.RaftStats { return &wire.RaftStats{LastIndex: 11} }},
		{"slow_link", long, "", "keeping up", func(_ time.Duration, s *sample) *wire.RaftStats {
			s.receiving = true
			return &wire.RaftStats{LastIndex: 11}
		}},
		{"leader_without_gossip", 4 * time.Second, "gossip", "", func(_ time.Duration, s *sample) *wire.RaftStats {
			s.leaderFailed = true
			return &wire.RaftStats{}
		}},
		{"each_term_starts_afresh", long, "", "", func(at time.Duration, s *sample) *wire.RaftStats {
			s.role.term = uint64(at / time.Second)
			return nil
		}},
		{"no_leader", long, "", "no leader", func(at time.Duration, s *sample) *wire.RaftStats {
			s.role = role{state: messages.Candidate, term: uint64(at)}
			return &wire.RaftStats{}
		}},
	} {
		m := tc.scenario.play(tc.within)
		matches := func(got, want string) bool { return (got == "") == (want == "") && strings.Contains(got, want) }
		if complaint, problem := m.complaint(), m.assess().Problem; !matches(complaint, tc.complaint) || !matches(problem, tc.problem) {
			t.Errorf("%s: after %v, complaint %q and problem %q; want %q and %q", tc.name, m.now, complaint, problem, tc.complaint, tc.problem)
		}
	}
}

// TestEquallySlowDisks draws the leader's and the follower's sync times from the same range, for ten minutes.
func TestEquallySlowDisks(t *testing.T) {
	for seed := range uint64(30) {
		random := rand.New(rand.NewPCG(seed, 0))
		longest := slowDisk + time.Duration(random.Int64N(int64(7*time.Second)))
		disk := func() func(time.Duration) time.Duration {
			var began, takes, last time.Duration
			return func(at time.Duration) time.Duration {
				if at >= began+takes {
					began, last, takes = at, takes, longest/20+time.Duration(random.Int64N(int64(longest)))
				}
				return max(last, at-began)
			}
		}
		own, leaders := disk(), disk()
		m := scenario(func(at time.Duration, s *sample) *wire.RaftStats {
			s.diskLatency = own(at)
			return &wire.RaftStats{DiskLatency: leaders(at)}
		}).play(10 * time.Minute)
		if complaint := m.complaint(); complaint != "" {
			t.Errorf("seed %d, syncs of up to %v: after %v, %s", seed, longest, m.now, complaint)
		}
	}
}

func TestUnstableLeaderAbstains(t *testing.T) {
	m := newMonitor(timingFor(0))
	for i, step := range []struct {
		after       time.Duration
		loses, want bool
	}{{0, true, false}, {10 * time.Second, true, true}, {2 * time.Second, false, true}, {time.Second, false, false}, {unstableTime, true, false}} {
		if m.observe(sample{elapsed: step.after}); step.loses {
			m.lostQuorum()
		}
		if got := m.assess().abstains; got != step.want {
			t.Errorf("step %d: abstains is %v", i, got)
		}
	}
}
