package gossip

import (
	"math"
	"slices"
	"time"

	"github.com/actor-consul/consul/messages"
)

// maxSilenceDoublings limits the backoff of an agent that reconnects and still receives no probes.
const maxSilenceDoublings = 5

// absence detects that the pool may have dropped this agent.
//
// After a force-leave or a reap, no member contacts the agent or tells it so, and the agent's own probes succeed. But a member
// receives one probe per interval on average, whatever the size of the pool. A long silence therefore means that the agent was
// paused, cut off or dropped.
type absence struct {
	suspected bool      // the agent must reconnect
	since     time.Time // the last probe or reconnection
	doublings int       // reconnections since the last probe
}

// observe records whether a probe has arrived since the last call. It checks the silence first, because a paused agent receives
// old probes when it resumes.
func (s *absence) observe(probed bool, limit time.Duration, now time.Time) {
	silence := max(now.Sub(s.since), now.Round(0).Sub(s.since)) // the monotonic clock stops while the machine is suspended
	if silence >= limit<<s.doublings {
		s.suspected = true
	}
	if probed {
		s.since, s.doublings = now, 0
	}
}

func (s *absence) reconnected(now time.Time) {
	*s = absence{since: now, doublings: min(s.doublings+1, maxSilenceDoublings)}
}

// silenceLimit returns the shortest time in which a pool with the default suspicion_mult declares a member failed. It grows with
// the pool, so that a chance silence stays rare in the pool as a whole.
func silenceLimit(members int, probeInterval time.Duration) time.Duration {
	return time.Duration((1 + 4*max(1, math.Log10(float64(members)))) * float64(probeInterval))
}

// reconnectTargets selects the member whose response shows that the network works again, and the member to exchange states with.
// The first is a server if there is one. The second is any live member, which spreads the load, unless the agent regards the first
// as failed. Members that left are never selected. randomIndex returns a number below n.
func reconnectTargets(members []messages.Member, self string, randomIndex func(n int) int) (ping, join messages.Member, ok bool) {
	others := slices.DeleteFunc(slices.Clone(members), func(m messages.Member) bool {
		return m.Name == self || m.Status != messages.MemberAlive && m.Status != messages.MemberFailed
	})
	if len(others) == 0 {
		return ping, join, false
	}
	if slices.ContainsFunc(others, isServer) {
		others = slices.DeleteFunc(others, func(m messages.Member) bool { return !isServer(m) })
	}
	if live := othersAlive(others, self); len(live) > 0 {
		all := othersAlive(members, self)
		return live[randomIndex(len(live))], all[randomIndex(len(all))], true
	}
	ping = others[randomIndex(len(others))]
	return ping, ping, true
}

// registrable reports whether the catalog can keep the registrations of the agent self: a server is alive, and no former name of
// the agent is.
func registrable(self messages.Member, members []messages.Member) (ok bool) {
	id := self.Tags["id"]
	for _, m := range members {
		if m.Status != messages.MemberAlive {
			continue
		}
		if id != "" && m.Tags["id"] == id && m.Name != self.Name {
			return false
		}
		ok = ok || isServer(m) && !inOtherCluster(m, clusterOf(self))
	}
	return ok
}
