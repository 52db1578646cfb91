// Package peerset contains the rules for the voters of a Raft peer set. It is pure.
package peerset

import (
	"errors"
	"slices"

	"github.com/actor-consul/consul/messages"
)

// MinVoters is the smallest number of voters that tolerates a failure.
const MinVoters = 3

// ErrNoQuorum is part of a leader's error for a change that Allows rejects. Servers of 0.9.0 match the whole error's text.
var ErrNoQuorum = errors.New("too few to elect a leader")

// Voters returns the number of voters among peers.
func Voters(peers []messages.RaftServer) int {
	return messages.QuorumOf(peers, func(messages.RaftServer) bool { return true }).Voters()
}

// Complete returns the number of voters below which a datacenter is incomplete. expect is bootstrap_expect.
func Complete(expect int) int { return max(MinVoters, expect) }

// AwaitsReturn reports whether a server was interrupted, and the peer set of the server self is too small without it.
func AwaitsReturn(self messages.Member, members []messages.Member, peers []messages.RaftServer) bool {
	own, _ := self.Server()
	return Voters(peers) < Complete(own.Expect) && slices.ContainsFunc(members, func(m messages.Member) bool {
		if m.Status != messages.MemberLeft || m.Tags[messages.ReturnsTag] == "" {
			return false
		}
		other, _ := m.Server()
		return !own.Bootstrap || !other.Bootstrap // a single server does not wait for its predecessor
	})
}

// Allows reports whether a leader may change one server of the peer set, and returns the voters after the change. changed is the
// server's new entry. It has no vote if the server is removed.
//
// Raft obeys a new peer set as soon as it is appended, and the leader cannot take it back. If the entry cannot be committed, the leader
// needs voters that are down, and its longer log keeps it from voting for a server that returns. The voters that respond must therefore
// be a quorum of the new peer set. A change that keeps the voters cannot do that harm.
//
// force is for a server that exits in any case. It also allows a change that lowers the quorum, which the others could otherwise miss.
// None of them has to respond, because one with a hung disk stores the entry later.
func Allows(peers []messages.RaftServer, changed messages.RaftServer, force bool, responds func(id string) bool) (next messages.Quorum, ok bool) {
	isChanged := func(p messages.RaftServer) bool { return p.ID == changed.ID }
	voted := slices.ContainsFunc(peers, func(p messages.RaftServer) bool { return p.Voter && isChanged(p) })
	after := append(slices.DeleteFunc(slices.Clone(peers), isChanged), changed)
	next = messages.QuorumOf(after, func(p messages.RaftServer) bool { return responds(p.ID) })
	return next, voted == changed.Voter || next.Holds() || force && next.Size() <= Voters(peers)/2
}

// Silent is the reason that autopilot's state gives for a peer that the leader does not reach. Agents of 0.9.0 match this text.
const Silent = "it does not respond to the leader's Raft messages"
