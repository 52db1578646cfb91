package raft

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
	"github.com/actor-consul/consul/messages"
)

func TestEarlySender(t *testing.T) {
	ofType := func(logType raft.LogType, index uint64) []*raft.Log {
		return []*raft.Log{{Index: index, Term: 1, Type: logType}}
	}
	large := []*raft.Log{{Index: 2, Term: 1, Data: make([]byte, maxAppendBytes+1)}}
	nextTerm := []*raft.Log{{Index: 2, Term: 2}}
	errDown := errors.New("down")
	for _, tt := range []struct {
		name               string
		stored             []*raft.Log // by the follower, in the first request
		offered, requested []*raft.Log
		rejects            bool  // the follower, after the first request
		err                error // of the follower, after the first request
		want               string
		wantLeft           int // entries of the library's request that the response stands for
	}{
		{name: "sent once", offered: entries(2, 3), requested: entries(2, 3), want: "early 2-3", wantLeft: 2},
		{name: "the library has more", offered: entries(2, 3), requested: entries(2, 5), want: "early 2-3", wantLeft: 2},
		{name: "the library has fewer", offered: entries(2, 5), requested: entries(2, 3), want: "early 2-5", wantLeft: 2},
		{name: "the library goes back", offered: entries(2, 3), requested: entries(1, 3), want: "early 2-3, 1-3", wantLeft: 3},
		{name: "rejected", offered: entries(2, 2), requested: entries(2, 2), rejects: true, want: "early 2-2", wantLeft: 1},
		{name: "failed", offered: entries(2, 2), requested: entries(2, 2), err: errDown, want: "early 2-2", wantLeft: 1},
		{name: "the follower is behind", offered: entries(3, 3), requested: entries(2, 3), want: "2-3", wantLeft: 2},
		{name: "offered in a new term", offered: nextTerm, requested: nextTerm, want: "2-2", wantLeft: 1},
		{name: "replaced in a new term", offered: entries(2, 2), requested: nextTerm, want: "early 2-2, 2-2", wantLeft: 1},
		{name: "too large", offered: large, requested: large, want: "2-2", wantLeft: 1},
		{name: "a new peer set", offered: ofType(raft.LogConfiguration, 2), requested: ofType(raft.LogConfiguration, 2), want: "2-2", wantLeft: 1},
		{name: "after a new peer set", stored: ofType(raft.LogConfiguration, 1), offered: entries(2, 2), requested: entries(2, 2), want: "2-2", wantLeft: 1},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var sent []string
			var prefix string
			sender := newEarlySender(func(_ raft.ServerID, _ raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
				sent = append(sent, fmt.Sprintf("%s%d-%d", prefix, args.PrevLogEntry+1, args.Entries[len(args.Entries)-1].Index))
				if resp.Success = len(sent) == 1; resp.Success {
					return nil
				}
				resp.Success = !tt.rejects && tt.err == nil
				return tt.err
			}, func(send func()) { send() })
			request := func(logs []*raft.Log) (left int, success bool, err error) {
				args, resp := &raft.AppendEntriesRequest{Term: logs[0].Term, PrevLogEntry: logs[0].Index - 1, Entries: logs}, &raft.AppendEntriesResponse{}
				err = sender.appendEntries("b", "b:8300", args, resp)
				return len(args.Entries), resp.Success, err
			}
			if tt.stored == nil {
				tt.stored = entries(1, 1)
			}
			if _, _, err := request(tt.stored); err != nil {
				t.Fatal(err)
			}
			prefix = "early "
			sender.offer(tt.offered, 1)
			prefix = ""
			left, success, err := request(tt.requested)
			if got := strings.Join(sent[1:], ", "); got != tt.want {
				t.Errorf("the follower received %q, want %q", got, tt.want)
			}
			if left != tt.wantLeft || success != (!tt.rejects && tt.err == nil) || !errors.Is(err, tt.err) {
				t.Errorf("the library gets success %t for %d entries (want %d), and error %v (want %v)", success, left, tt.wantLeft, err, tt.err)
			}
		})
	}
}

// TestReplicatesDuringSync holds the leader's sync. A follower must store the entry meanwhile, and no server may apply it.
func TestReplicatesDuringSync(t *testing.T) {
	tier.Long(t)
	disks := map[string]*faultyFS{"a": newFaulty(), "b": newFaulty(), "c": newFaulty()}
	all := newCluster(t, func(c *Config) { c.DataDir = t.TempDir(); c.files = disks[c.NodeID]; c.RaftMultiplier = 2 })
	leader, followers := leaderOf(t, all...)
	leader.leads()
	leader.mustPut("a")
	before := lastIndexOf(t, leader)

	write := &messages.ApplyEntry{Entry: []byte("b")}
	result := write.Expect()
	func() {
		hold := &disks[leader.cfg.NodeID].holdSync
		hold.Lock()
		defer hold.Unlock()
		leader.addr.Tell(write)
		await(t, "a follower stores the entry", func() bool {
			return slices.ContainsFunc(followers, func(f *testServer) bool { return lastIndexOf(t, f) > before })
		})
		for _, s := range all {
			if slices.Contains(s.words.get(), "b") || len(result) > 0 {
				t.Errorf("server %s has applied the entry, or the leader has responded, before the leader's sync", s.cfg.NodeID)
			}
		}
	}()
	if r := <-result; r.Err != nil {
		t.Fatal(r.Err)
	}
	for _, s := range all {
		await(t, "all servers apply the entry", func() bool { return slices.Equal(s.words.get(), []string{"a", "b"}) })
	}
}

func lastIndexOf(t *testing.T, s *testServer) uint64 {
	t.Helper()
	index, err := strconv.ParseUint(s.status.Load().Stats()["last_log_index"], 10, 64)
	if err != nil {
		t.Fatal(err)
	}
	return index
}
