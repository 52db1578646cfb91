package raft

import (
	"strings"
	"testing"
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// timeline feeds samples to a follower's election timer.
type timeline struct {
	electionTimer
	now electionSample
}

func newTimeline() *timeline {
	l := &timeline{electionTimer{timing: timingFor(0)}, electionSample{at: time.Unix(1, 0), role: role{messages.Follower, 1, "leader", "addr"}}}
	l.hear()
	return l
}

func (l *timeline) wait(d time.Duration) {
	l.now.at = l.now.at.Add(d)
	l.observe(l.now)
}

func (l *timeline) hear() {
	l.now.contact = l.now.at
	l.wait(time.Millisecond)
}

// replaceLeader returns how long the timer has waited for the old leader.
func (l *timeline) replaceLeader(portClosed bool) (waited time.Duration) {
	for ; !l.absence.lost; waited += 100 * time.Millisecond {
		if portClosed {
			l.doesNotLead("leader")
		}
		l.wait(100 * time.Millisecond)
	}
	l.now.role.term++
	l.hear()
	return waited
}

func TestLeaderTimeoutGrowsAndShrinks(t *testing.T) {
	l := newTimeline()
	for i, step := range []struct {
		after      time.Duration
		portClosed bool
		want       time.Duration
	}{
		{0, true, defaultSilence}, {0, false, defaultSilence}, {0, false, defaultLease}, {0, true, defaultSilence},
		{alarmMemory / 2, false, defaultLease}, {alarmMemory, false, defaultSilence},
	} {
		l.now.at = l.now.at.Add(step.after)
		l.hear()
		if got := l.replaceLeader(step.portClosed); got != step.want {
			t.Errorf("step %d: waited %v, want %v", i, got, step.want)
		}
	}
}

func TestPausedFollowerKeepsItsLeader(t *testing.T) {
	l := newTimeline()
	l.wait(time.Minute)
	if l.absence.lost {
		t.Error("the first sample after a pause has lost the leader")
	}
}

func TestElectionTimeoutGrowsAndShrinks(t *testing.T) {
	l := newTimeline()
	l.now.role.leaderID, l.now.latency = "", 100*time.Millisecond
	for _, factor := range []time.Duration{1, 2, 4, 8, 8} {
		l.now.role.term++
		l.wait(time.Second)
		if got, want := l.electionTimeout(), factor*1500*time.Millisecond; got != want {
			t.Errorf("term %d: %v, want %v", l.now.role.term, got, want)
		}
	}
	l.now.role.leaderID, l.now.latency = "leader", 0
	l.hear()
	if got := l.electionTimeout(); got != defaultSilence {
		t.Errorf("after the recovery: %v, want %v", got, defaultSilence)
	}
}

func TestCandidateGetsOneElectionPerTerm(t *testing.T) {
	for name, tt := range map[string]struct {
		second preVoteGiven
		waits  bool
	}{
		"the same campaign": {preVoteGiven{"a", 2}, false},
		"another candidate": {preVoteGiven{"b", 2}, true},
		"a later term":      {preVoteGiven{"a", 3}, true},
	} {
		l := newTimeline()
		l.now.role.leaderID = ""
		l.yield(preVoteGiven{"a", 2}, l.now.at)
		l.wait(defaultSilence / 2)
		l.yield(tt.second, l.now.at)
		l.wait(defaultSilence / 2)
		if waits := !l.takeTurn(false); waits != tt.waits {
			t.Errorf("%s: waits is %v", name, waits)
		}
	}
}

func TestOnlyACandidateThatHasLostIsInterrupted(t *testing.T) {
	candidate := voteRequested{term: 5, last: logEnd{term: 4, index: 10}}
	for name, tt := range map[string]struct {
		term, preVoted, ownIndex, quorumIndex uint64
		want                                  bool
	}{
		"a quorum is ahead":          {5, 0, 11, 11, true},
		"only this server is ahead":  {5, 0, 11, 10, false},
		"this server is not ahead":   {5, 0, 10, 11, false},
		"a later term has begun":     {6, 0, 11, 11, false},
		"a later campaign has begun": {5, 6, 11, 11, false},
	} {
		quorumReports := func(matches func(*wire.RaftStats) bool) bool {
			return matches(&wire.RaftStats{LastTerm: 4, LastIndex: tt.quorumIndex})
		}
		if got := candidate.hasLost(tt.term, tt.preVoted, logEnd{term: 4, index: tt.ownIndex}, quorumReports); got != tt.want {
			t.Errorf("%s: hasLost is %v", name, got)
		}
	}
}

func TestFrequentElectionsNameTheirCause(t *testing.T) {
	for _, tt := range []struct {
		late, latency time.Duration
		want          string
	}{
		{0, 0, "the network"}, {0, time.Second, "disk has taken 1s"}, {3 * time.Second, 3200 * time.Millisecond, "stalled for at least 3s"},
	} {
		l := newTimeline()
		l.now.late, l.now.latency = tt.late, tt.latency
		for range frequentElections {
			l.replaceLeader(true) // restarts do not count
			if got := l.conditions(false); got != nil {
				t.Errorf("too early: %v", got)
			}
			l.replaceLeader(false)
		}
		if got := l.conditions(false); len(got) != 1 || got[0].Cause != condition.ElectionsFrequent || !strings.Contains(got[0].Detail, tt.want) {
			t.Errorf("conditions = %v, want frequent elections because of %q", got, tt.want)
		}
		l.wait(alarmMemory + time.Second)
		if got := l.conditions(false); got != nil {
			t.Errorf("after a quiet time: %v", got)
		}
	}
}
