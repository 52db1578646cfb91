package gossip

import (
	"slices"
	"time"
)

const (
	// A sweep pings at most sweepSize members, and suspects the silent ones if there are at least minSilent.
	sweepSize, minSilent = 64, 3
	// sweepPause is the number of probe intervals between two sweeps. It doubles up to maxSweepDoublings times.
	sweepPause, maxSweepDoublings = 10, 5
)

// sweeps paces the sweeps. Refutations also slow memberlist down, so a sweep that keeps suspecting the same members would cause the next
// one. The pause therefore grows in that case.
type sweeps struct {
	running   bool
	ended     time.Time
	suspects  []string // of the last sweep
	doublings int
}

func (s *sweeps) due(probeInterval time.Duration, now time.Time) bool {
	return !s.running && now.Sub(s.ended) >= sweepPause*probeInterval<<s.doublings
}

func (s *sweeps) finish(suspects []string, now time.Time) {
	doublings := 0
	if slices.ContainsFunc(suspects, func(name string) bool { return slices.Contains(s.suspects, name) }) {
		doublings = min(s.doublings+1, maxSweepDoublings)
	}
	*s = sweeps{ended: now, suspects: suspects, doublings: doublings}
}
