package raft

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/verifier"
)

// verifiedLog is a log in memory that is compared with the leader's.
func verifiedLog(t *testing.T) (*verified, memory, <-chan verifier.VerificationReport) {
	m := memory{raft.NewInmemStore()}
	reports := make(chan verifier.VerificationReport, 8)
	v := newVerified(newJournal(m, func() bool { return false }, func(error) {}), func(r verifier.VerificationReport) { reports <- r })
	t.Cleanup(v.end)
	return v, m, reports
}

func entry(index uint64, data string) *raft.Log {
	return &raft.Log{Index: index, Term: 1, Type: raft.LogCommand, Data: []byte(data)}
}

func TestVerify(t *testing.T) {
	part := entry(3, string(checkpoint[:1])+"part") // of a large entry, as Consul writes it
	part.Extensions = []byte("protobuf")
	for name, test := range map[string]struct{ received, stored, want string }{
		"same":        {"b", "b", "<nil>"},
		"on_the_way":  {"X", "X", "log verification failed for range [1, 4): in-flight corruption"},
		"on_the_disk": {"b", "X", "log verification failed for range [1, 4): storage corruption"},
	} {
		t.Run(name, func(t *testing.T) {
			leader, _, ofLeader := verifiedLog(t)
			follower, disk, ofFollower := verifiedLog(t)
			for _, log := range []*raft.Log{entry(1, "a"), entry(2, "b"), part, entry(4, string(checkpoint))} {
				write(t, leader, log)
				received := *log
				if log.Index == 2 {
					received.Data = []byte(test.received)
				}
				write(t, follower, &received)
				if log.Index == 2 {
					write(t, disk, entry(2, test.stored))
				}
			}
			if r := <-ofLeader; r.Err != nil {
				t.Errorf("the leader reports: %v", r.Err)
			}
			if got := fmt.Sprint((<-ofFollower).Err); !strings.HasPrefix(got, test.want) {
				t.Errorf("the follower reports %q, want %q", got, test.want)
			}
		})
	}
}

// TestVerifyReplaced: the follower gets entries of a leader that loses its leadership, and then others in their place.
func TestVerifyReplaced(t *testing.T) {
	leader, _, _ := verifiedLog(t)
	follower, _, reports := verifiedLog(t)
	write(t, follower, entry(1, "a"))
	write(t, follower, entry(2, "lost"))
	if err := follower.DeleteRange(2, 2); err != nil {
		t.Fatal(err)
	}
	for _, log := range []*raft.Log{entry(1, "a"), entry(2, "b"), entry(3, string(checkpoint))} {
		write(t, leader, log)
		if received := *log; log.Index > 1 {
			write(t, follower, &received)
		}
	}
	if r := <-reports; r.Err != nil {
		t.Errorf("the follower reports: %v", r.Err)
	}
}

func write(t *testing.T, to raft.LogStore, log *raft.Log) {
	t.Helper()
	if err := to.StoreLog(log); err != nil {
		t.Fatal(err)
	}
}

func TestClusterVerifies(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		servers := newCluster(t, func(c *Config) {
			overPipes(c)
			c.Verify, c.VerifyInterval = true, 20*time.Millisecond
		})
		leader, _ := leaderOf(t, servers...)
		leader.leads().mustPut("a", "b")
		for _, s := range servers {
			await(t, s.cfg.NodeID+" has compared its log", func() bool { return s.logs.FilterMessage("the log matches the leader's").Len() > 1 })
			if bad := s.logs.FilterMessageSnippet("differ").All(); len(bad) > 0 {
				t.Errorf("%s: %v", s.cfg.NodeID, bad)
			}
		}
	})
}
