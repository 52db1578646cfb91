package autopilot

import (
	"fmt"

	"github.com/actor-consul/consul/messages"
)

// This file replaces servers that have lost their data directory. Such a server comes back with another node ID, at the old
// address or under the old name. Its old ID never votes again, but it counts for the quorum until it is removed.

// removalsOfReplaced removes servers whose place another server has taken. One change is made at a time, so several
// servers can lose their data one after the other.
//
// A returning server at a voter's address replaces nothing, so the voter loses only its address.
func (s *situation) removalsOfReplaced() (all []change) {
	live := messages.QuorumOf(s.peers, func(p messages.RaftServer) bool { return s.conditionOf(p.ID) == peerAlive })
	for _, p := range s.peers {
		by := s.successorOf(p)
		if by == nil {
			continue
		}
		// Without a live quorum, only the removal can be committed.
		if p.Voter && s.isReturning(by) && !s.hasNameOf(by, p) && live.Holds() {
			all = append(all, s.clearAddress(p, by))
			continue
		}
		all = append(all, change{peer: p, remove: true, successor: by.ID, logLine: fmt.Sprintf(
			"%s has replaced the server with ID %q (%s), removing the old one from the peer set", by.describe(), p.ID, p.Address)})
	}
	return all
}

// successorOf returns the live server that has taken the place of a server of the peer set, or nil. It is a newcomer at its
// address, or has its name. A newcomer must be able to join: it could have a separate peer set.
func (s *situation) successorOf(p messages.RaftServer) *poolServer {
	if c := s.conditionOf(p.ID); c == peerAlive || c == peerLeft { // removalsOfLeft removes the latter
		return nil
	}
	for _, m := range s.pool.sorted() {
		joins := s.isNewcomer(m) && s.mayJoin(m.ID)
		joined := m.usable() && addressOf(s.peers, m.ID) != ""
		if joins && sameAddress(p.Address, m.Addr) || (joins || joined) && s.hasNameOf(m, p) {
			return m
		}
	}
	return nil
}

// isReturning reports whether a newcomer has been in the peer set before. Its log shows that even to a leader that has restarted since.
func (s *situation) isReturning(m *poolServer) bool {
	theirs := s.newcomerPeers[m.ID]
	return s.history.wasVoter(m.ID) || theirs.ours && len(theirs.peers) > 0
}

// hasNameOf reports whether a live server has the name of one that is silent and no longer in the pool. After a restart, the leader
// may know neither name.
func (s *situation) hasNameOf(m *poolServer, p messages.RaftServer) bool {
	_, known := s.pool.byID[p.ID]
	return !known && m.Name != "" && m.Name == s.history.names[p.ID]
}
