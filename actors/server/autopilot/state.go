package autopilot

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/actor-consul/consul/actors/lib/rules/peerset"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// situation is the input of the rules: all that they depend on, at one moment.
type situation struct {
	self          string                                // node ID of the leader
	meta          func(nodeID string) map[string]string // metadata of a node; empty until the catalog has the node
	expect        int                                   // bootstrap_expect
	noClusterID   bool
	conf          wire.AutopilotConfig
	peers         []messages.RaftServer // sorted by ID
	pool          poolServers
	members       []messages.Member // the whole LAN pool
	history       *history
	health        map[string]health
	reports       map[string]stats         // from the last poll, by ID
	newcomerPeers map[string]peerSetAnswer // the peer sets that newcomers have reported; nil: they are not asked
	silence       silenceFunc
	now           time.Time
}

// A change is one change of the peer set, with the line that is logged for it.
type change struct {
	peer     messages.RaftServer
	remove   bool // remove the peer; otherwise add or update it
	handOver bool // the peer gets the leadership, and the peer set stays as it is
	logLine  string

	successor string // ID of the server that takes the place of a removed one
}

// changes returns the changes that are due, the most urgent first. All are based on the
// current peer set, so after one was made, the others must be computed again.
func (s *situation) changes() []change {
	return slices.DeleteFunc(slices.Concat(s.removalsOfRevoked(), s.removalsOfLeft(), s.removalsOfReplaced(), s.addressChanges(),
		s.removalsOfFailed(), s.additions(), s.promotions(), s.demotions()), s.costsQuorum)
}

// costsQuorum reports whether a change must wait for voters that are silent or about to stop. The raft actor checks again when it appends
// the change, because a server may have failed since.
func (s *situation) costsQuorum(c change) bool {
	c.peer.Voter = c.peer.Voter && !c.remove
	_, ok := peerset.Allows(s.peers, c.peer, false, func(id string) bool { return s.silence(id) == 0 && !s.reports[id].leaving })
	return !ok
}

// peerCondition says whether a server of the peer set is alive.
type peerCondition int

const (
	peerAlive   peerCondition = iota
	peerUnclear               // it has been silent for a short time only
	peerFailed                // it is silent, and gossip or a long silence confirms its failure
	peerLeft                  // it is silent, and gossip says that it has left
)

func (s *situation) conditionOf(id string) peerCondition {
	m, known := s.pool.byID[id]
	switch {
	case id == s.self || m.alive():
		return peerAlive
	case !known && s.silence(id) >= silenceGrace:
		return peerFailed
	case !known:
		return peerUnclear
	case m.Status == messages.MemberFailed:
		return peerFailed
	case m.Status == messages.MemberLeft:
		return peerLeft
	default:
		return peerUnclear
	}
}

// describe returns the name, the ID and the address of a server, as far as they are
// known.
func (s *situation) describe(p messages.RaftServer) string {
	if m, ok := s.pool.byID[p.ID]; ok {
		return m.describe()
	}
	return fmt.Sprintf("server %q (%s)", p.ID, p.Address)
}

// removalsOfLeft removes servers that have left. It waits for no replacement: the
// server itself or an operator has decided this, and an absent voter only makes a
// quorum harder to reach.
func (s *situation) removalsOfLeft() (all []change) {
	for _, p := range s.peers {
		if s.conditionOf(p.ID) == peerLeft {
			all = append(all, change{peer: p, remove: true, logLine: s.describe(p) + " has left, removing it from the peer set"})
		}
	}
	return all
}

// addressChanges updates the addresses of servers that have moved. Two servers of the
// peer set cannot have the same address. If the new address still belongs to a server
// that is no longer there, that server gets a placeholder address first. It keeps its
// vote, and gets its new address when it is seen again.
func (s *situation) addressChanges() (all []change) {
	var blocked []change
	for _, p := range s.peers {
		m := s.pool.byID[p.ID]
		if !s.hasMoved(p) || !s.reached(p.ID) {
			continue
		}
		if holder, held := s.addressHolder(m); held {
			if s.mayLoseAddress(holder) {
				blocked = append(blocked, s.clearAddress(holder, m))
			}
			continue
		}
		moved := messages.RaftServer{ID: p.ID, Address: m.Addr.String(), Voter: p.Voter}
		all = append(all, change{peer: moved, logLine: fmt.Sprintf("%s has moved, updating its address in the peer set, which was %s", m.describe(), p.Address)})
	}
	if len(all) > 0 {
		return all // one of these servers may free the address that another one needs
	}
	return blocked
}

// addressHolder returns the other server that the peer set has at the address of r, if
// any.
func (s *situation) addressHolder(m *poolServer) (messages.RaftServer, bool) {
	for _, p := range s.peers {
		if p.ID != m.ID && sameAddress(p.Address, m.Addr) {
			return p, true
		}
	}
	return messages.RaftServer{}, false
}

// mayLoseAddress reports whether a server may get a placeholder address. The leader may
// not. If another server needs its address in the peer set, the leader has moved as
// well. Then the server at the leader's new address gets the placeholder.
func (s *situation) mayLoseAddress(holder messages.RaftServer) bool {
	m := s.pool.byID[holder.ID]
	return holder.ID != s.self && (m == nil || !m.conflicting)
}

// placeholderAddress returns an address for a server whose real address is unknown. It
// cannot be dialled, and it is different for each server.
func placeholderAddress(id string) string { return "unknown:" + id }

func (s *situation) clearAddress(holder messages.RaftServer, newcomer *poolServer) change {
	return change{
		peer:    messages.RaftServer{ID: holder.ID, Address: placeholderAddress(holder.ID), Voter: holder.Voter},
		logLine: fmt.Sprintf("%s is at the address that the peer set has for server %q, which stays in the peer set without an address", newcomer.describe(), holder.ID),
	}
}

// removalsOfFailed removes servers that have failed, if cleanup_dead_servers allows it.
// Servers without a vote are removed at once, a voter only if it is surplus.
func (s *situation) removalsOfFailed() (all []change) {
	if !s.conf.CleanupDeadServers {
		return nil
	}
	var voters []messages.RaftServer
	for _, p := range s.peers {
		switch {
		case s.conditionOf(p.ID) != peerFailed:
		case p.Voter:
			voters = append(voters, p)
		default:
			all = append(all, change{peer: p, remove: true, logLine: s.describe(p) + " has failed, removing it from the peer set"})
		}
	}
	if i := slices.IndexFunc(voters, s.isSurplus); i >= 0 {
		p := voters[i]
		all = append(all, change{peer: p, remove: true, logLine: s.describe(p) + " has failed and is not needed for the failure tolerance, removing it from the peer set"})
	}
	return all
}

// isSurplus reports whether the peer set can do without a failed voter. Its removal never lowers the failure tolerance, but it cannot
// help when it returns until a leader has added it again.
//
// If the number of voters is even, as after a replacement has joined, the removal lowers the quorum, so it does not wait. If one of
// three voters restarts, it is still a voter when it comes back, however long that takes (consul#8118).
func (s *situation) isSurplus(p messages.RaftServer) bool {
	voters, m := s.quorum().Voters(), s.pool.byID[p.ID]
	switch {
	case voters <= s.leastVoters():
		return false
	case voters%2 == 0:
		return true
	case s.noClusterID || m != nil && m.Consul: // a restarted leader might not recognize the server when it returns
		return false
	}
	return voters-2 >= s.expect && s.silence(p.ID) >= silenceGrace // the next failed voter would follow immediately
}

// quorum counts the healthy voters as working.
func (s *situation) quorum() messages.Quorum {
	return messages.QuorumOf(s.peers, func(p messages.RaftServer) bool { return s.health[p.ID].healthy })
}

// additions adds newcomers. They get no vote yet, so that they receive the log before
// they count for a quorum. A newcomer at the address of a peer waits until that peer has moved or is removed: the shared address
// may be the only evidence that the peer was replaced.
func (s *situation) additions() (all []change) {
	for _, id := range slices.Sorted(maps.Keys(s.pool.byID)) {
		m := s.pool.byID[id]
		if _, held := s.addressHolder(m); held || !s.isNewcomer(m) || !s.mayJoin(id) {
			continue
		}
		all = append(all, change{
			peer:    messages.RaftServer{ID: id, Address: m.Addr.String()},
			logLine: m.describe() + " has joined, adding it to the peer set as a non-voter",
		})
	}
	return all
}

// hasMoved reports whether a server of the peer set is alive at another address.
// addressChanges updates it then.
func (s *situation) hasMoved(p messages.RaftServer) bool {
	m := s.pool.byID[p.ID]
	return m.usable() && !sameAddress(p.Address, m.Addr)
}

// promotions gives a vote to the servers that may get one now.
func (s *situation) promotions() (all []change) {
	wanted := s.wantedVoters()
	for _, p := range s.peers {
		m := s.pool.byID[p.ID]
		if !wanted[p.ID] || !s.promotable(p) || !s.health[p.ID].healthy {
			continue
		}
		if why := s.promotionReason(p.ID); why != "" {
			p.Voter = true
			all = append(all, change{peer: p, logLine: fmt.Sprintf("promoting %s to voter: %s", m.describe(), why)})
		}
	}
	return all
}

// promotable reports whether a server of the peer set can become a voter, now or later.
func (s *situation) promotable(p messages.RaftServer) bool {
	m := s.pool.byID[p.ID]
	return !p.Voter && m.usable() && !m.NonVoter && sameAddress(p.Address, m.Addr)
}

// promotionReason returns why a healthy server may get a vote now, or "".
func (s *situation) promotionReason(id string) string {
	if why := s.fastPromotionReason(id); why != "" {
		return why
	}
	if s.now.Sub(s.health[id].since) >= s.conf.ServerStabilizationTime {
		return fmt.Sprintf("it has been healthy for %v", s.conf.ServerStabilizationTime)
	}
	return ""
}

// fastPromotionReason returns why a server gets its vote as soon as it is healthy, or
// "" if it has to be healthy for server_stabilization_time first.
func (s *situation) fastPromotionReason(id string) string {
	switch {
	case s.history.wasVoter(id):
		return "it was a voter before"
	case s.history.successors[id]:
		return "it replaces a voter"
	case s.quorum().Voters() < peerset.Complete(s.expect):
		return "the datacenter is forming"
	case s.conf.RedundancyZoneTag != "" && slices.ContainsFunc(s.peers, s.isFailedVoter):
		return "it replaces a failed voter"
	default:
		return ""
	}
}

// nextCheck returns the time until the next check if nothing happens.
func (s *situation) nextCheck() time.Duration {
	d := checkInterval
	wanted := s.wantedVoters()
	for _, p := range s.peers {
		h := s.health[p.ID]
		switch {
		case !s.promotable(p), h.healthy && !wanted[p.ID]:
		case h.healthy:
			d = min(d, s.conf.ServerStabilizationTime-s.now.Sub(h.since))
		case s.fastPromotionReason(p.ID) != "":
			d = min(d, fastCheckInterval)
		}
	}
	return max(d, fastCheckInterval)
}
