package autopilot

import (
	"errors"
	"fmt"
	"net/netip"
	"time"

	"github.com/actor-consul/consul/actors/lib/rules/peerset"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// stats is what a server reports about its log.
type stats struct {
	term    uint64        // of the last entry
	index   uint64        // of the last entry
	contact time.Duration // negative: never
	err     error         // why there is no report

	addr    netip.AddrPort   // where the server was polled
	self    *wire.ServerSelf // nil if it does not describe itself
	leaving bool             // or stopping without a leave
}

// A pollResult is the result of asking all servers once.
type pollResult struct {
	// term and index are the position of the leader's own last entry. It is read before
	// the servers are asked, so a server that has reached it is not behind.
	term, index   uint64
	stats         map[string]stats          // by ID
	claimed       map[string]netip.AddrPort // by ID: the address that gossip had for each server
	newcomerPeers map[string]peerSetAnswer  // of servers that are not in the peer set; nil: they were not asked
}

// health is the leader's assessment of a server.
type health struct {
	stats
	healthy bool
	silent  bool      // it does not respond to Raft messages
	since   time.Time // when healthy got its current value
	why     string    // the reason if it is not healthy
}

// heartbeatInterval is the longest time for which an idle leader sends nothing. It does not count towards last_contact_threshold.
const heartbeatInterval = 400 * time.Millisecond

// notAsked is why a server does not count as healthy before the leader has its first report.
const notAsked = "it has not been polled yet"

var errNotPolled = errors.New(notAsked)

// assessHealth assesses each server of the peer set by the last poll. If a server has
// failed, its last report is deleted, so that it does not count when the server comes
// back.
func assessHealth(before map[string]health, peers []messages.RaftServer, pool poolServers, last pollResult, conf wire.AutopilotConfig, now time.Time) map[string]health {
	after := make(map[string]health, len(peers))
	for _, p := range peers {
		s := pool.byID[p.ID]
		if !s.alive() {
			delete(last.stats, p.ID)
		}
		report, asked := last.stats[p.ID]
		h := health{stats: report, since: now}
		switch {
		case !s.alive():
			h.silent, h.why = true, peerset.Silent
			h.stats = before[p.ID].stats
		case !asked:
			h.why = notAsked
		default:
			h.why = report.unhealthyReason(last, conf)
		}
		h.healthy = h.why == ""
		if was, ok := before[p.ID]; ok && was.healthy == h.healthy {
			h.since = was.since
		}
		after[p.ID] = h
	}
	return after
}

// unhealthyReason returns why a server is not healthy, or "".
func (s stats) unhealthyReason(leader pollResult, conf wire.AutopilotConfig) string {
	switch {
	case errors.Is(s.err, messages.ErrLogUnwritable), errors.Is(s.err, messages.ErrImpaired):
		return s.err.Error()
	case s.err != nil:
		return "it does not report its state: " + s.err.Error()
	case s.contact < 0:
		return "it has had no contact with the leader"
	case s.contact > heartbeatInterval+conf.LastContactThreshold:
		return fmt.Sprintf("its last contact with the leader was %v ago (last_contact_threshold is %v)", s.contact, conf.LastContactThreshold)
	case s.term != leader.term:
		return fmt.Sprintf("its log ends in term %d, the leader's in %d", s.term, leader.term)
	case s.index < leader.index && leader.index-s.index > conf.MaxTrailingLogs:
		return fmt.Sprintf("its log is %d entries behind (max_trailing_logs is %d)", leader.index-s.index, conf.MaxTrailingLogs)
	default:
		return ""
	}
}
