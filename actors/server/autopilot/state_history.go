package autopilot

import (
	"maps"
	"time"

	"github.com/actor-consul/consul/messages"
)

// history is what this server has observed of the peer set, under any leader. Because
// of it a former voter that comes back gets its vote at once, and a server that is
// leaving is not added again.
type history struct {
	voters    map[string]time.Time // the last time at which each server was a voter
	livePeers map[string]bool      // the servers that were alive and in the peer set at the last check
	removed   map[string]time.Time // the servers that were removed, but not by autopilot, and when

	names      map[string]string // the names that the servers of the peer set had in the pool
	successors map[string]bool   // the live servers that have taken the place of a voter
}

func newHistory() *history {
	return &history{
		voters:    map[string]time.Time{},
		livePeers: map[string]bool{},
		removed:   map[string]time.Time{},

		names:      map[string]string{},
		successors: map[string]bool{},
	}
}

// observe updates the history with the current peer set and pool. It returns the
// servers that were removed from the peer set since the last check, although they are
// alive.
//
// Autopilot never removes a live server. So an operator has removed it, or the server
// itself has, because it leaves.
func (h *history) observe(peers []messages.RaftServer, pool poolServers, now time.Time) (removed []string) {
	livePeers, names := map[string]bool{}, map[string]string{}
	for _, p := range peers {
		if p.Voter {
			h.voters[p.ID] = now
		}
		delete(h.removed, p.ID)
		s, known := pool.byID[p.ID]
		names[p.ID] = h.names[p.ID]
		if known {
			names[p.ID] = s.Name
		}
		if s.alive() {
			livePeers[p.ID] = true
		}
	}
	for id := range h.livePeers {
		if addressOf(peers, id) == "" && pool.byID[id].alive() {
			h.removed[id] = now
			removed = append(removed, id)
		}
	}
	for id, since := range h.removed {
		if !pool.byID[id].alive() || now.Sub(since) >= readdDelay {
			delete(h.removed, id)
		}
	}
	for id, last := range h.voters {
		if now.Sub(last) >= formerVoterTTL {
			delete(h.voters, id)
		}
	}
	maps.DeleteFunc(h.successors, func(id string, _ bool) bool { return !pool.byID[id].alive() })
	h.livePeers, h.names = livePeers, names
	return removed
}

// recordChange records a change that autopilot has made since the last check.
func (h *history) recordChange(c change) {
	if c.remove {
		delete(h.livePeers, c.peer.ID)
		if c.successor != "" && c.peer.Voter {
			h.successors[c.successor] = true
		}
	} else {
		h.livePeers[c.peer.ID] = true
	}
}

// wasVoter reports whether a server was a voter before.
func (h *history) wasVoter(id string) bool {
	_, was := h.voters[id]
	return was
}

// recentlyRemoved reports whether a server has to stay out of the peer set for now.
func (h *history) recentlyRemoved(id string) bool {
	_, is := h.removed[id]
	return is
}
