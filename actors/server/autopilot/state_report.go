package autopilot

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/statusrpc"
	"github.com/actor-consul/consul/messages/wire"
)

// report returns the state to publish.
func (s *situation) report() *wire.AutopilotState {
	state := &wire.AutopilotState{Healthy: true, Leader: s.self, Outnumbered: s.outnumbered(), Servers: make(map[string]*wire.AutopilotServerState, len(s.peers))}
	for _, p := range s.peers {
		server := s.serverReport(p)
		state.Servers[p.ID] = server
		state.Healthy = state.Healthy && server.Health.Healthy
		switch {
		case p.ID == s.self:
			state.Voters = slices.Insert(state.Voters, 0, p.ID)
		case p.Voter:
			state.Voters = append(state.Voters, p.ID)
		}
	}
	state.FailureTolerance = s.quorum().Tolerance()
	s.reportRoles(state)
	return state
}

func (s *situation) serverReport(p messages.RaftServer) *wire.AutopilotServerState {
	h := s.health[p.ID]
	server := &wire.AutopilotServerState{
		Server: wire.AutopilotServer{
			ID: p.ID, Address: p.Address, NodeStatus: string(messages.MemberNone), NodeType: wire.NodeVoter, IsLeader: p.ID == s.self, Meta: s.metaOf(p.ID),
		},
		State:  suffrage(p, s.self),
		Stats:  wire.AutopilotServerStats{LastContact: h.contact, LastTerm: h.term, LastIndex: h.index},
		Health: wire.AutopilotServerHealth{Healthy: h.healthy, Reason: h.why, Silent: h.silent, StableSince: h.since},
	}
	if m, ok := s.pool.byID[p.ID]; ok {
		server.Server.Name, server.Server.Version = m.Name, m.Version
		server.Server.NodeStatus, server.Server.RaftVersion = string(cmp.Or(m.inGossip, messages.MemberNone)), m.RaftVsn
	}
	if h.leaving && h.healthy { // gossip learns of it only after the server has left the peer set, or has stopped
		server.Server.NodeStatus = string(messages.MemberLeaving)
	}
	return server
}

func suffrage(p messages.RaftServer, leader string) wire.RaftSuffrage {
	switch {
	case p.ID == leader:
		return wire.RaftLeader
	case p.Voter:
		return wire.RaftVoter
	default:
		return wire.RaftNonVoter
	}
}

// healthChange is a log line about a server's health.
type healthChange struct {
	peer            messages.RaftServer
	status, logLine string
}

// healthChanges returns a log line for each server whose health has changed, and for each that is not healthy when a new leader
// has asked it for the first time.
func (s *situation) healthChanges(before map[string]health) (lines []healthChange) {
	for _, id := range slices.Sorted(maps.Keys(s.health)) {
		was, known := before[id]
		is := s.health[id]
		if !known || was.healthy == is.healthy && (is.healthy || was.why != notAsked || is.why == notAsked) {
			continue
		}
		peer := messages.RaftServer{ID: id, Address: addressOf(s.peers, id)}
		if is.healthy {
			lines = append(lines, healthChange{peer, "healthy", s.describe(peer) + " is healthy"})
		} else {
			lines = append(lines, healthChange{peer, "unhealthy", fmt.Sprintf("%s is not healthy: %s", s.describe(peer), is.why)})
		}
	}
	return lines
}

// subjectOf returns the name of the first server that a problem describes, or "".
func (s *situation) subjectOf(problem string, excluded []statusrpc.Condition) (name string) {
	for _, c := range excluded {
		if c.Detail == problem {
			return c.Peer
		}
	}
	for _, m := range s.pool.byID {
		if before, _, found := strings.Cut(problem, m.describe()); found {
			name, problem = m.Name, before
		}
	}
	return name
}
