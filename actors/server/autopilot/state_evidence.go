package autopilot

import (
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"time"

	"github.com/actor-consul/consul/messages"
)

// Gossip can be outdated, cut off, or forged by any member that has the key. It only tells the leader where to ask. The rules see a pool
// that is corrected by Raft's evidence, and by what the servers say about themselves on their server port.

// verify corrects s.pool. Afterwards, a server of the peer set is alive only if it responds to the leader's Raft messages.
func (s *situation) verify() {
	servers := maps.Clone(s.pool.byID)
	for _, p := range s.peers {
		if servers[p.ID] == nil && s.silence(p.ID) == 0 {
			addr, _ := netip.ParseAddrPort(p.Address) // a placeholder is invalid
			servers[p.ID] = &poolServer{Server: messages.Server{ID: p.ID, Name: s.history.names[p.ID], Addr: addr, Status: messages.MemberNone}}
		}
	}
	for id, claimed := range servers {
		if id != s.self {
			servers[id] = s.verified(*claimed)
		}
	}
	s.pool.byID = servers
}

func (s *situation) verified(m poolServer) *poolServer {
	report, inPeerSet := s.reports[m.ID], addressOf(s.peers, m.ID)
	if report.addr.IsValid() {
		m.Addr = report.addr
	}
	if report.self != nil {
		m.Name, m.NonVoter, m.Consul = report.self.Name, report.self.ReadReplica, false
		m.conflicting = m.conflicting && !sameAddress(inPeerSet, m.Addr)
	}
	silence := s.silence(m.ID)
	switch {
	case inPeerSet == "" && report.leaving:
		m.Status = messages.MemberLeaving
	case inPeerSet == "", s.consulIsLeaving(m):
	case silence == 0:
		m.Status = messages.MemberAlive
	case m.Status == messages.MemberLeft, m.Status == messages.MemberFailed: // Raft confirms it
	case silence >= silenceGrace && !s.reached(m.ID):
		m.Status = messages.MemberFailed
	default:
		m.Status = messages.MemberNone
	}
	return &m
}

// consulIsLeaving reports whether a Consul server waits for its removal. It announces a leave only through gossip, and replicates until
// it is removed.
func (s *situation) consulIsLeaving(m poolServer) bool {
	return m.Consul && m.Status == messages.MemberLeft && s.reached(m.ID) && !s.costsQuorum(change{peer: messages.RaftServer{ID: m.ID}})
}

// silenceFunc is messages.RaftStatus.Silence.
type silenceFunc func(id string) time.Duration

// confirms reports whether a response comes from a server that advertises the polled address. Consul and releases up to 0.5.0 do not
// describe themselves, so their response is enough.
func (r stats) confirms() bool {
	return r.arrived() && (r.self == nil || sameAddress(r.self.Address, r.addr))
}

func (r stats) arrived() bool { return responded(r.err) || errors.Is(r.err, messages.ErrLogUnwritable) }

// chooseReport chooses between a server's reports from the peer set's address and from gossip's. A server has moved only if it confirms
// the new address, and no longer confirms the old one.
func chooseReport(old, claimed stats) stats {
	stays := old.self != nil && old.confirms()
	if stays || !claimed.confirms() && old.arrived() {
		return old
	}
	return claimed
}

// reached reports whether a server responded to the last poll, and confirmed its address.
func (s *situation) reached(id string) bool {
	report, polled := s.reports[id]
	return polled && report.confirms()
}

// serversToPoll returns the other servers that are alive according to gossip or to Raft.
func serversToPoll(pool poolServers, peers []messages.RaftServer, self string, silence silenceFunc) (all []messages.Server) {
	for id, m := range pool.byID {
		if m.alive() && id != self {
			all = append(all, m.Server)
		}
	}
	for _, p := range peers {
		addr, err := netip.ParseAddrPort(p.Address)
		if err == nil && p.ID != self && !pool.byID[p.ID].alive() && silence(p.ID) == 0 {
			all = append(all, messages.Server{ID: p.ID, Addr: addr})
		}
	}
	return all
}

// hasNews reports whether gossip lists a live server that the last poll did not ask at that address.
func (r pollResult) hasNews(pool poolServers, self string) bool {
	for id, m := range pool.byID {
		if id != self && m.alive() && r.claimed[id] != m.Addr {
			return true
		}
	}
	return false
}

// moveProblems returns why new addresses are not accepted. A server that is still starting is not a problem.
func (s *situation) moveProblems() (problems []string) {
	for _, p := range s.peers {
		report := s.reports[p.ID]
		if report.addr.IsValid() && !sameAddress(p.Address, report.addr) && !report.arrived() && !(peerSetAnswer{err: report.err}).starting() {
			problems = append(problems, fmt.Sprintf(
				"%s does not respond at its new address, so the peer set keeps %s: %s; check its server port and certificate",
				s.describe(p), p.Address, networkCause(report.err)))
		}
	}
	return problems
}
