package raft

import (
	"slices"

	"github.com/hashicorp/raft"

	"github.com/actor-consul/consul/messages"
)

// soleVoter reports whether self is the only voter. It is then a quorum by itself.
func soleVoter(servers []raft.Server, self string) bool {
	votes := false
	for _, s := range servers {
		voter := s.Suffrage == raft.Voter
		if voter && string(s.ID) != self {
			return false
		}
		votes = votes || voter
	}
	return votes
}

// Replacement returns the name of the server that replaces self as its cluster's single server, or "". Both are in bootstrap mode, as in a
// rolling update, and no third server can vote.
func Replacement(self string, peers []messages.RaftServer, pool *messages.PoolView) (name string, voter bool) {
	if pool == nil || !votes(peers, self) {
		return "", false
	}
	var own messages.Server
	var others []messages.Server
	for _, m := range pool.Members {
		switch s, ok := m.Server(); {
		case !ok || s.Status != messages.MemberAlive || s.NonVoter:
		case s.ID == self:
			own = s
		case hasPeer(peers, s.ID), !s.Consul && (s.Cluster == "" || s.Cluster == pool.Cluster):
			others = append(others, s)
		}
	}
	if len(others) != 1 || !own.Bootstrap || !others[0].Bootstrap {
		return "", false
	}
	if slices.ContainsFunc(peers, func(p messages.RaftServer) bool { return p.Voter && p.ID != self && p.ID != others[0].ID }) {
		return "", false
	}
	return others[0].Name, votes(peers, others[0].ID)
}
