package raft

import (
	"testing"
	"time"

	"github.com/actor-consul/consul/messages"
)

func TestCampaign(t *testing.T) {
	peers := []messages.RaftServer{{ID: "a", Voter: true}, {ID: "b", Voter: true}, {ID: "c", Address: "c:1", Voter: true}}
	contact := time.Unix(100, 0)
	asked := contact.Add(time.Second)
	yes, no, veto := preVote{term: 1, asked: asked, granted: true}, preVote{term: 1, asked: asked}, preVote{term: 1, asked: asked, veto: true}
	for name, tt := range map[string]struct {
		hadLeader bool
		b, c      []preVote
		waited    time.Duration
		want      bool
	}{
		"failover_does_not_wait":    {hadLeader: true, b: []preVote{yes}, want: true},
		"start_waits_for_all":       {b: []preVote{yes}},
		"start_with_a_silent_voter": {b: []preVote{yes}, waited: vetoWait, want: true},
		"start_with_a_closed_port":  {b: []preVote{yes}, c: []preVote{no}, want: true},
		"veto":                      {hadLeader: true, b: []preVote{yes}, c: []preVote{veto}, waited: time.Hour},
		"recovered_server_stops":    {b: []preVote{yes}, c: []preVote{veto, no}, want: true},
		"grant_is_withdrawn":        {hadLeader: true, b: []preVote{yes, no}},
		"earlier_request_times_out": {hadLeader: true, b: []preVote{yes, {term: 1, asked: contact}}, want: true},
		"grant_of_an_earlier_term":  {hadLeader: true, b: []preVote{{asked: asked, granted: true}}},
		"leader_was_heard_since":    {hadLeader: true, b: []preVote{{term: 1, asked: contact, granted: true}}},
	} {
		c := campaign{ballots: map[string]ballot{}, hadLeader: tt.hadLeader}
		for id, responses := range map[string][]preVote{"b": tt.b, "c": tt.c} {
			c.ask(id, asked)
			for _, v := range responses {
				c.record(id, v)
			}
		}
		if got := c.won("a", peers, 1, contact, asked.Add(tt.waited)); got != tt.want {
			t.Errorf("%s: won is %t", name, got)
		}
	}
}

func TestPreVotesDoNotPileUp(t *testing.T) {
	c := campaign{ballots: map[string]ballot{}}
	for elapsed := time.Duration(0); elapsed < transportTimeout; elapsed += suspectInterval {
		now := time.Unix(100, 0).Add(elapsed)
		c.ask("silent", now)
		allowed := c.ask("fast", now)
		if !allowed {
			t.Fatalf("a voter that responds is not asked after %v", elapsed)
		}
		c.record("fast", preVote{asked: now})
	}
	if got := c.ballots["silent"].inFlight; got != 7 {
		t.Errorf("%d requests are in flight when the first times out, want 7", got)
	}
}
