package raft

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/actors/lib/rules/serverid"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

func TestPlanRecovery(t *testing.T) {
	peers := []messages.RaftServer{{ID: "a", Address: "a:1", Voter: true}, {ID: "b", Address: "b:1", Voter: true}, {ID: "c", Address: "c:1", Voter: true}, {ID: "d", Address: "d:1"}}
	pool := func(alive string) *messages.PoolView {
		v := &messages.PoolView{}
		for _, id := range []string{"a", "b", "c", "d", "e", "f"} {
			m := server(id)
			if m.Status = messages.MemberFailed; strings.Contains(alive, id) {
				m.Status = messages.MemberAlive
			}
			v.Members = append(v.Members, m)
		}
		return v
	}
	gone := logEnd{err: errors.New("connection refused")}
	tests := []struct {
		name   string
		self   string
		peers  []messages.RaftServer
		leader string
		pool   *messages.PoolView
		tails  map[string]logEnd
		want   string // the remaining servers, or a part of the objection
	}{
		{"alone", "a", peers, "", pool("a"), map[string]logEnd{"a": {term: 2, index: 9}, "b": gone, "c": gone, "d": gone}, "a"},
		{"with_a_server_without_a_vote", "a", peers, "", pool("ad"), map[string]logEnd{"a": {term: 2, index: 9}, "b": gone, "c": gone, "d": {term: 2, index: 9}}, "a d-"},
		{"the_only_one_has_no_vote", "d", peers, "", pool("d"), map[string]logEnd{"a": gone, "b": gone, "c": gone, "d": {term: 2, index: 9}}, "d"},
		{"without_a_pool", "a", peers, "", nil, map[string]logEnd{"a": {term: 2, index: 9}, "b": gone, "c": gone}, "a"},
		{"there_is_a_leader", "a", peers, "b", pool("ab"), map[string]logEnd{"a": {}, "b": {}}, `server "node-b" (ID b, b:1) is the leader, so no recovery is needed`},
		{"a_quorum_answers", "a", peers, "", pool("a"), map[string]logEnd{"a": {index: 1}, "b": {index: 1}, "c": gone}, "2 of 3 voters are alive (node-a, node-b), which is a quorum"},
		{"a_quorum_is_alive", "a", peers, "", pool("ab"), map[string]logEnd{"a": {index: 1}, "b": gone, "c": gone}, "check that they can reach each other on port 8300"},
		{"another_has_lost_its_log", "a", peers, "", pool("ab"), map[string]logEnd{"a": {index: 1}, "b": {}, "c": gone}, "a b-"},
		{"another_omits_its_snapshot", "a", peers, "", pool("ad"), map[string]logEnd{"a": {index: 1}, "d": {unreportedPeers: []string{"a"}}}, "may have a newer log"},
		{"gossip_lags", "a", peers, "", pool("abc"), map[string]logEnd{"a": {}, "b": gone, "c": gone}, "No response from node-b, node-c: gossip may not have detected"},
		{"another_has_more", "a", peers, "", pool("ad"), map[string]logEnd{"a": {term: 2, index: 9}, "b": gone, "c": gone, "d": {term: 2, index: 10}},
			`server "node-d" (ID d, d:1) has a newer log (term 2, index 10) than this server (term 2, index 9); run it there`},
		{"another_has_a_newer_term", "a", peers, "", pool("ad"), map[string]logEnd{"a": {term: 2, index: 9}, "b": gone, "c": gone, "d": {term: 3, index: 3}}, "run it there"},
		{"not_in_the_peer_set", "e", peers, "", pool(""), map[string]logEnd{"e": {}, "a": gone}, "this server is not in its own peer set"},
		{"has_left_and_the_others_are_lost", "e", peers[:1], "", pool("e"), map[string]logEnd{"e": {term: 2, index: 9}, "a": gone}, "e"},
		{"has_left_and_another_after_it", "e", peers[:1], "", pool("ef"), map[string]logEnd{"e": {term: 2, index: 9}, "f": {term: 2, index: 11}, "a": gone},
			`server "node-f" (ID f, 10.0.0.1:8300) has a newer log`},
		{"has_left_after_another", "f", peers[:1], "", pool("ef"), map[string]logEnd{"e": {term: 2, index: 9}, "f": {term: 2, index: 11}, "a": gone}, "f"},
		{"has_left_and_the_others_are_alive", "e", peers, "", pool("abe"), map[string]logEnd{"e": {}, "a": gone, "b": gone}, "2 of 3 voters are alive"},
		{"no_peer_set", "a", nil, "", pool("a"), map[string]logEnd{"a": {}}, "this server has no peer set yet"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			plan := survey{self: tt.self, peers: tt.peers, leader: tt.leader, pool: tt.pool, logEnds: tt.tails}.commandPlan()
			var remain []string
			for _, p := range newPeers(plan) {
				if !p.Voter {
					p.ID += "-"
				}
				remain = append(remain, p.ID)
			}
			if plan.Objection == "" && strings.Join(remain, " ") != tt.want || plan.Objection != "" && !strings.Contains(plan.Objection, tt.want) {
				t.Errorf("remaining servers %q, objection %q; want %s", remain, plan.Objection, tt.want)
			}
		})
	}
}

// TestRecoveryCutShort checks that a request for a plan is answered even if the server
// stops while it asks the other servers.
func TestRecoveryCutShort(t *testing.T) {
	asked := make(chan struct{}, 3)
	var leads atomic.Pointer[testServer]
	all := newCluster(t, func(c *Config) {
		c.DataDir = t.TempDir()
		c.Probe = func(ctx context.Context, address string) (*wire.RaftStats, error) {
			if s := leads.Load(); s == nil || s.cfg.NodeID != c.NodeID {
				return probeServer(ctx, address)
			}
			asked <- struct{}{}
			<-ctx.Done()
			return nil, ctx.Err()
		}
	})
	leader, _ := leaderOf(t, all...)
	await(t, "the leader no longer polls for a cluster ID", func() bool { return leader.status.Load().ClusterID() != "" })
	leads.Store(leader)
	answer := make(chan error, 1)
	go func() {
		_, err := do(leader, &messages.RecoverPeers{})
		answer <- err
	}()
	<-asked
	leader.stop()
	if err := <-answer; !errors.Is(err, messages.ErrLeaving) {
		t.Errorf("the plan was answered with %v", err)
	}
}

// TestRecovery makes one of three servers continue alone, without a restart. Later it
// adds another of them again.
func TestRecovery(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		all := newCluster(t, func(c *Config) {
			overPipes(c)
			c.DataDir = t.TempDir()
		})
		pool := all[0].cfg.Pool
		leader, followers := leaderOf(t, all...)
		leader.leads()
		leader.mustPut("x", "y")
		last, lost := followers[0], followers[1]
		await(t, "the follower has the words", func() bool { return slices.Equal(last.words.get(), []string{"x", "y"}) })
		if plan, err := do(last, &messages.RecoverPeers{}); err != nil || !strings.Contains(plan.Objection, "is the leader, so no recovery is needed") {
			t.Errorf("plan while there is a leader: %+v, %v", plan, err)
		}
		if _, err := do(last, &messages.RecoverPeers{Confirm: true}); err == nil || !strings.Contains(err.Error(), "is the leader, so no recovery is needed") {
			t.Errorf("recovery while there is a leader: %v", err)
		}

		lost.stop()
		leader.stop()
		pool.Publish(poolOf(last))
		await(t, "there is no leader", func() bool { return last.status.Load().LeaderID == "" })
		plan, err := do(last, &messages.RecoverPeers{})
		if err != nil || plan.Objection != "" || plan.Present != 1 || plan.Quorum != 2 || plan.Done {
			t.Fatalf("plan = %+v, %v", plan, err)
		}
		if _, err := do(last, &messages.GetRaftConfiguration{}); err != nil || last.status.Load().LeaderID != "" {
			t.Fatalf("a plan without confirmation has changed something: %v", err)
		}
		plan, err = do(last, &messages.RecoverPeers{Confirm: true})
		if err != nil || !plan.Done {
			t.Fatalf("recovery = %+v, %v", plan, err)
		}
		last.leads()
		last.mustPut("z")
		if got := last.words.get(); !slices.Equal(got, []string{"x", "y", "z"}) {
			t.Errorf("the state is %v", got)
		}
		if conf, err := do(last, &messages.GetRaftConfiguration{}); err != nil || len(conf.Servers) != 1 {
			t.Errorf("the peer set is %+v, %v", conf, err)
		}

		lost.start()
		pool.Publish(poolOf(last, lost))
		noError(t, last.setVote(lost, false))
		noError(t, last.setVote(lost, true))
		await(t, "the returned server has all words", func() bool { return slices.Equal(lost.words.get(), []string{"x", "y", "z"}) })
		last.stop()
		lost.stop()
		last.start()
		lost.start()
		leaderOf(t, last, lost)
		for _, s := range []*testServer{last, lost} {
			await(t, "all words are there after a restart", func() bool { return slices.Equal(s.words.get(), []string{"x", "y", "z"}) })
		}
	})
}

// delayedRestore is a state machine that takes several verification intervals to load.
type delayedRestore struct{ words }

func (d *delayedRestore) Restore(r io.ReadCloser) error {
	time.Sleep(3 * time.Second)
	return d.words.Restore(r)
}

func TestPeriodicWorkContinuesAfterARecovery(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		leader, followers := leaderOf(t, newCluster(t, func(c *Config) {
			overPipes(c)
			c.DataDir, c.FSM, c.Verify, c.VerifyInterval = t.TempDir(), new(delayedRestore), true, time.Second
		})...)
		leader.leads().mustPut("x")
		for _, s := range followers {
			s.stop()
		}
		leader.cfg.Pool.Publish(poolOf(leader))
		await(t, "there is no leader", func() bool { return leader.status.Load().LeaderID == "" })
		_, err := do(leader, &messages.RecoverPeers{Confirm: true})
		noError(t, err)
		leader.leads()
		synctest.Wait()
		before := leader.status.Load().AppliedIndex()
		await(t, "it writes checkpoints", func() bool { return leader.status.Load().AppliedIndex() > before+2 })
	})
}

func TestOnlyTheVoterItselfCanVeto(t *testing.T) {
	voter := serverid.Server{Cluster: "ours", ID: "a"}
	for text, want := range map[string]bool{
		recoveredText + "ours/a": true, recoveredText + "/a": true,
		recoveredText + "ours/b": false, recoveredText + "theirs/a": false, errNotListed.Error(): false,
		"this server was recovered without the sender, which is not in its peer set": false, // 0.7.0 also says that for a stray file
	} {
		if got := isRecoveredAt(voter, errors.New(text)); got != want {
			t.Errorf("%q: %t", text, got)
		}
	}
}
