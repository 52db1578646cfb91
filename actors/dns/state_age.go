package dns

import (
	"math"
	"time"

	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages"
)

// SettledView returns a Config.View that has an empty state while a server replays its
// log after a start, or waits for a restore. With an incomplete state, DNS would answer
// NXDOMAIN for names that exist.
func SettledView(view func() *state.View, status *messages.Published[messages.RaftStatus]) func() *state.View {
	empty := state.NewStore().View()
	return func() *state.View {
		if status.Load().IsReplaying() {
			return empty
		}
		if current := view(); !current.AwaitsRestore() {
			return current
		}
		return empty
	}
}

// laggingAge is the age of a server's state that lags behind a reachable leader. It is too old for any max_stale.
const laggingAge time.Duration = math.MaxInt64

// StateAge returns the possible age of an agent's state. For a server, that is the time
// since it last heard from a leader. If it has not heard from one since its start at
// began, the state is even older, by an unknown time. For a client agent, whose s is nil,
// it is the age of its replica.
func StateAge(s *messages.RaftStatus, replicaAge time.Duration, began, now time.Time) time.Duration {
	switch {
	case s == nil:
		return replicaAge
	case s.Leads() || s.LastContact == nil:
		return 0
	case s.IsLagging():
		return laggingAge
	}
	last := s.LastContact()
	if last.IsZero() {
		last = began
	}
	return max(0, now.Sub(last))
}
