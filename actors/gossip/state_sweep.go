package gossip

import (
	"slices"
	"time"

	"github.com/actor-consul/consul/messages"
)

const (
	// A sweep pings at most sweepSize members, and suspects the silent ones if there are at least minSilent.
	sweepSize, minSilent = 64, 3
	// sweepPause is the number of probe intervals between two sweeps. It doubles up to maxSweepDoublings times.
	sweepPause, maxSweepDoublings = 10, 5
)

// sweeps paces the sweeps. Members that this agent reaches only through others refute each sweep's suspicions, and their refutations
// would start further sweeps. The pause therefore grows until a suspect has really failed.
type sweeps struct {
	running   bool
	ended     time.Time
	suspects  []string // of the last sweep that had any
	suspected time.Time
	doublings int
}

func (s *sweeps) due(probeInterval time.Duration, now time.Time) bool {
	return !s.running && now.Sub(s.ended) >= sweepPause*probeInterval<<s.doublings
}

func (s *sweeps) finish(suspects []string, probeInterval time.Duration, now time.Time) {
	s.running, s.ended = false, now
	if now.Sub(s.suspected) > 2*sweepPause*probeInterval<<maxSweepDoublings { // an unrelated event
		s.suspects, s.doublings = nil, 0
	}
	if len(suspects) == 0 {
		return
	}
	if len(s.suspects) > 0 {
		s.doublings = min(s.doublings+1, maxSweepDoublings)
	}
	s.suspects, s.suspected = suspects, now
}

// membersChanged resets the pause when a suspect fails.
func (s *sweeps) membersChanged(change *messages.MembersChanged) {
	isSuspect := func(m messages.Member) bool { return slices.Contains(s.suspects, m.Name) }
	if change.Change == messages.Failed && slices.ContainsFunc(change.Members, isSuspect) {
		s.suspects, s.doublings = nil, 0
	}
}
