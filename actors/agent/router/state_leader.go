package router

import (
	"slices"
	"time"

	"github.com/actor-consul/consul/messages"
)

// lastKnownRound returns a round of the servers that have failed or left, if this is a client agent without a live server. They may
// have a leader although their gossip does not arrive. The round changes no route.
func (p *prober) lastKnownRound(lan *messages.PoolView) round {
	if !p.client || lan == nil || len(p.order[p.local]) > 0 {
		return round{}
	}
	r := round{datacenter: p.local, complete: true, lastKnown: true}
	for _, m := range lan.Members {
		if s, ok := m.Server(); ok && s.Datacenter == p.local && !lan.Foreign(s) {
			r.rows = append(r.rows, row{server: s})
		}
	}
	return r
}

// findsLeader reports whether a client agent's round has found a leader. A server without one is impaired, and does not pass.
func (p *prober) findsLeader(r round) (found, decided bool) {
	if !p.client || r.datacenter != p.local {
		return false, false
	}
	found = slices.ContainsFunc(r.rows, row.passed)
	return found, found || r.finished && r.complete && (len(r.rows) > 0 || r.lastKnown)
}

func (p *prober) mayLackLeader() bool { return !p.leader.found || len(p.order[p.local]) == 0 }

// leaderChecks orders the results of concurrent checks for a leader.
type leaderChecks struct {
	found   bool      // the last announced result
	foundAt time.Time // when the latest successful check began
}

// record reports whether a result must be announced. A failing check is slow, so a later one may have overtaken it.
func (c *leaderChecks) record(found bool, began time.Time) (announce bool) {
	if began.Before(c.foundAt) {
		return false
	}
	announce = !found || !c.found
	c.found = found
	if found {
		c.foundAt = began
	}
	return announce
}
