package autopilot

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/actor-consul/consul/actors/lib/rules/peerset"
	"github.com/actor-consul/consul/messages"
)

// This file says which servers should vote. Without redundancy zones and upgrades, all but the read replicas should.
// With them some servers only stand by: promotions gives no vote to these, and demotions takes it from them.

// candidate is a server of the peer set that may vote.
type candidate struct {
	id   string
	zone string // a server without a zone is a zone of its own
	rank rank
}

// rank says which of the servers of a zone votes: the one with the lowest rank. A voter keeps its vote until it has failed.
type rank int

const (
	isLeader rank = iota
	voting
	standingBy
	failedVoter
)

// isReadReplica reports whether a server must never vote.
func (s *situation) isReadReplica(id string) bool {
	m := s.pool.byID[id]
	return m != nil && m.NonVoter
}

func (s *situation) isFailedVoter(p messages.RaftServer) bool {
	return p.Voter && s.conditionOf(p.ID) == peerFailed
}

// zoneOf returns the redundancy zone of a server, or "" if it has none.
func (s *situation) zoneOf(id string) string {
	if s.conf.RedundancyZoneTag == "" {
		return ""
	}
	return s.metaOf(id)[s.conf.RedundancyZoneTag]
}

func (s *situation) metaOf(id string) map[string]string {
	if s.meta == nil {
		return nil
	}
	return s.meta(id)
}

// candidates returns the servers that may vote, those with the lowest rank first.
func (s *situation) candidates() (all []candidate) {
	usesMeta := s.conf.RedundancyZoneTag != "" || s.migrates()
	for _, p := range s.peers {
		c := candidate{id: p.ID, zone: cmp.Or(s.zoneOf(p.ID), "of "+p.ID)}
		switch {
		case s.isReadReplica(p.ID):
			continue
		case p.ID == s.self:
			c.rank = isLeader
		case p.Voter && s.conditionOf(p.ID) < peerFailed:
			c.rank = voting
		case p.Voter:
			c.rank = failedVoter
		case !s.promotable(p) || !s.health[p.ID].healthy || usesMeta && len(s.metaOf(p.ID)) == 0:
			continue
		default:
			c.rank = standingBy
		}
		all = append(all, c)
	}
	slices.SortStableFunc(all, func(a, b candidate) int {
		return cmp.Or(cmp.Compare(a.rank, b.rank), s.health[a.id].since.Compare(s.health[b.id].since))
	})
	return all
}

// wantedVoters returns the IDs of the servers that should vote.
func (s *situation) wantedVoters() map[string]bool {
	return s.oneForEachZone(s.candidatesByVersion(s.candidates()))
}

// oneForEachZone chooses a voter for each zone that has a live server. If these are too few, because there are few zones or
// all servers of a zone have failed, other servers vote in addition. The number is odd, since four voters survive
// no more failures than three.
func (s *situation) oneForEachZone(from []candidate) map[string]bool {
	chosen, inZone := map[string]bool{}, map[string]int{}
	choose := func(c candidate) { chosen[c.id] = true; inZone[c.zone]++ }
	zones := map[string]bool{}
	for _, c := range from {
		zones[c.zone] = true
		if s.conf.RedundancyZoneTag == "" || c.rank < failedVoter && inZone[c.zone] == 0 {
			choose(c)
		}
	}
	want := max(s.leastVoters(), len(zones)) | 1
	for len(chosen) < min(want, len(from)) {
		rest := slices.DeleteFunc(slices.Clone(from), func(c candidate) bool { return chosen[c.id] })
		choose(slices.MinFunc(rest, func(a, b candidate) int {
			if (a.rank == failedVoter) != (b.rank == failedVoter) {
				return cmp.Compare(a.rank, b.rank) // live servers first, wherever they are
			}
			return cmp.Or(cmp.Compare(inZone[a.zone], inZone[b.zone]), cmp.Compare(a.rank, b.rank))
		}))
	}
	return chosen
}

// demotions takes the vote from servers that should not have one, as soon as all that should vote do so. If the leader is
// such a server, it hands over the leadership first.
func (s *situation) demotions() (all []change) {
	wanted := s.wantedVoters()
	complete := !slices.ContainsFunc(s.peers, func(p messages.RaftServer) bool {
		return wanted[p.ID] && (!p.Voter || !s.health[p.ID].healthy)
	})
	leaderStays := true
	for _, p := range s.peers {
		replica := s.isReadReplica(p.ID)
		switch {
		case !p.Voter || wanted[p.ID] || !complete && !replica || replica && !s.reached(p.ID):
		case p.ID == s.self:
			leaderStays = false
		case replica || s.quorum().Voters() > s.leastVoters():
			p.Voter = false
			all = append(all, change{peer: p, logLine: fmt.Sprintf("demoting %s to non-voter: %s", s.describe(p), s.demotionReason(p.ID))})
		}
	}
	if len(all) == 0 && !leaderStays {
		return s.handOvers(wanted)
	}
	return all
}

func (s *situation) demotionReason(id string) string {
	switch {
	case s.isReadReplica(id):
		return "it is a read replica"
	case s.migrates() && s.versionOf(id) != s.newestVersion(s.candidates()):
		return "servers of a newer version have replaced it"
	default:
		return "the redundancy zones have enough other voters"
	}
}

// leastVoters returns how many voters autopilot keeps. Only a read replica's own configuration overrides that.
func (s *situation) leastVoters() int { return max(peerset.MinVoters, int(s.conf.MinQuorum)) }

// handOvers gives the leadership to one of the servers that should vote.
func (s *situation) handOvers(wanted map[string]bool) []change {
	for _, p := range s.peers {
		if p.ID != s.self && p.Voter && wanted[p.ID] && s.health[p.ID].healthy {
			return []change{{peer: p, handOver: true, logLine: fmt.Sprintf("transferring leadership to %s: %s", s.describe(p), s.demotionReason(s.self))}}
		}
	}
	return nil
}
