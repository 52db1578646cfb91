package autopilot

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// peerSetAnswer is the answer of a newcomer to the question which peer set it has.
type peerSetAnswer struct {
	peers []messages.RaftServer
	err   error
	// needsLeader is set for a Consul server that has restarted with its log. It answers only after it has heard from a leader.
	needsLeader bool
	foreign     bool // its log is known to be another cluster's
	toReplace   bool // and ours awaits a restore, so no advice may be to discard that log
	ours        bool // it has our cluster ID
	led         bool // it has no cluster ID, and hears from a leader, which cannot be ours
}

// ledWithin is longer than the interval between a leader's messages.
const ledWithin = time.Second

// explainedBy adds a server's raft stats to its answer. They identify it, and a server with an empty log has no peer set.
// A cluster that awaits a restore is new, so a server without its ID can share only the first entry with it.
func (a peerSetAnswer) explainedBy(s messages.Server, report stats, cluster string, awaitsRestore bool) peerSetAnswer {
	if a.err == nil && !report.confirms() {
		return peerSetAnswer{err: cmp.Or(networkCause(report.err), errors.New("it advertises a different address"))}
	}
	if report.self != nil && report.self.Cluster != "" && cluster != "" {
		a.ours, a.foreign = report.self.Cluster == cluster, report.self.Cluster != cluster
	} else {
		a.foreign = awaitsRestore && report.index > 1
		a.led = report.index > 0 && report.contact >= 0 && report.contact < ledWithin
	}
	a.toReplace = a.foreign && awaitsRestore
	if a.err == nil {
		return a
	}
	if report.emptyLog() && report.confirms() {
		return peerSetAnswer{}
	}
	if a.knowsNoTokens() && !report.arrived() { // every release rejects tokens until it has opened its log
		a.err = messages.ErrUnavailable
	}
	// A server in bootstrap mode is about to lead its own peer set.
	a.needsLeader = s.Consul && !s.Bootstrap && report.err == nil && report.contact < 0
	return a
}

// starting reports whether a newcomer gave no answer because its raft does not run yet,
// or because it does not know our token yet. A server joins the pool a moment before that.
func (a peerSetAnswer) starting() bool {
	return a.knowsNoTokens() || errors.Is(a.err, messages.ErrUnavailable) || errors.Is(a.err, errRaftNotRunning)
}

// errRaftNotRunning is how messages.ErrUnavailable arrives from a server whose raft actor has not been spawned.
var errRaftNotRunning = wire.NewError("the raft actor is not running")

// knowsNoTokens reports whether a newcomer has refused our token because it has no tables yet.
func (a peerSetAnswer) knowsNoTokens() bool { return errors.Is(a.err, wire.ErrNoACLsYet) }

// isNewcomer reports whether a server is not in the peer set and could be added.
func (s *situation) isNewcomer(m *poolServer) bool {
	return m.usable() && addressOf(s.peers, m.ID) == "" && !s.history.recentlyRemoved(m.ID)
}

// hasUnaskedNewcomer reports whether a newcomer has not been asked for its peer set
// yet.
func (s *situation) hasUnaskedNewcomer() bool {
	if s.newcomerPeers == nil {
		return false
	}
	for id, m := range s.pool.byID {
		if _, asked := s.newcomerPeers[id]; !asked && s.isNewcomer(m) {
			return true
		}
	}
	return false
}

// mayJoin reports whether a newcomer may be added. It must have answered that it has no
// peer set, or one with a server of ours in it. Otherwise it has a separate peer set, for
// example because it was started with -bootstrap, and its log is a different one. If the
// two were joined, the side with the greater term would win, and the data of the other
// side would be lost.
//
// A former voter that knows no tokens may join, too: it has left and come back with its log,
// and reads the tokens in it only when there is a leader. So may a former voter that needs a leader to answer.
func (s *situation) mayJoin(id string) bool {
	if s.newcomerPeers == nil {
		return true
	}
	answer, asked := s.newcomerPeers[id]
	if answer.knowsNoTokens() || answer.needsLeader {
		return s.history.wasVoter(id) && s.reached(id) && !answer.foreign
	}
	return asked && answer.err == nil && !answer.led && !s.isSeparate(id, answer)
}

// isSeparate reports whether a newcomer has a different cluster ID, or a peer set without any other current or former server of ours.
// Its own node ID proves nothing, because it may have started a new log with it. Without our cluster ID, only its voters count:
// Consul's leader adds every server in its gossip pool as a non-voter, without that server's consent.
func (s *situation) isSeparate(id string, theirs peerSetAnswer) bool {
	if theirs.foreign {
		return true
	}
	for _, p := range theirs.peers {
		shared := addressOf(s.peers, p.ID) != "" || p.ID != id && s.history.wasVoter(p.ID)
		if shared && (p.Voter || theirs.ours) {
			return false
		}
	}
	return len(theirs.peers) > 0
}

// outnumbered reports whether a newcomer has a separate peer set that is larger than ours. Then our side is the one to give up, unless
// all client agents can tell the two apart by their cluster IDs.
func (s *situation) outnumbered() bool {
	for id, answer := range s.newcomerPeers {
		m := s.pool.byID[id]
		larger := m != nil && s.isNewcomer(m) && s.isSeparate(id, answer) && len(answer.peers) > len(s.peers)
		if larger && (!answer.foreign || slices.ContainsFunc(s.members, ignoresClusterID)) {
			return true
		}
	}
	return false
}

// ignoresClusterID reports whether a member is a running client agent of Consul.
func ignoresClusterID(m messages.Member) bool {
	return m.Status == messages.MemberAlive && m.Tags["role"] == "node" && m.Tags[messages.VersionTag] == ""
}

// newcomerProblems returns why newcomers are not added. Each text names both sides.
func (s *situation) newcomerProblems() (problems []string) {
	for _, id := range slices.Sorted(maps.Keys(s.pool.byID)) {
		m, answer := s.pool.byID[id], s.newcomerPeers[id]
		switch {
		case !s.isNewcomer(m), answer.starting(), s.mayJoin(id):
			continue
		case answer.toReplace:
			problems = append(problems, m.describe()+" has another cluster's data, and is not added to this cluster, which is waiting for a restore")
			continue
		case answer.needsLeader:
			problems = append(problems, m.describe()+" cannot report its peer set without a leader, and is not a recent voter, so it is not added: "+
				"stop it, move its data directory away and start it again")
			continue
		case answer.err != nil:
			problems = append(problems, fmt.Sprintf("%s has not reported its peer set, so it is not added yet: %s", m.describe(), answer.err))
			continue
		case !s.isSeparate(id, answer):
			continue
		}
		problems = append(problems, fmt.Sprintf("%s has its own peer set (%s) and is not added to this one (%s): one of the two was created with -bootstrap, or with a different -bootstrap-expect, "+
			"or belongs to another cluster; %s",
			m.describe(), addresses(answer.peers), addresses(s.peers), sideToStop(m, len(s.peers), len(answer.peers))))
	}
	return problems
}

// sideToStop says which side an operator should stop: the smaller one. The leaders of
// both sides log the same advice. Otherwise an operator could delete the data of the
// whole cluster because of one stray server. If both sides have the same size, the
// operator has to decide.
func sideToStop(m *poolServer, ours, theirs int) string {
	switch {
	case theirs < ours:
		return fmt.Sprintf("this peer set is larger: stop %q, move its data directory away and start it without -bootstrap", m.Name)
	case theirs == ours:
		return "both have the same size: decide which data to keep, stop the others, move their data directories away and start them without -bootstrap"
	case ours == 1:
		return "the other peer set is larger: stop this server, move its data directory away and start it without -bootstrap"
	default:
		return "the other peer set is larger: stop the servers in this one, move their data directories away and start them without -bootstrap"
	}
}

func addresses(peers []messages.RaftServer) string {
	var all []string
	for _, p := range peers {
		all = append(all, p.Address)
	}
	return strings.Join(all, ", ")
}
