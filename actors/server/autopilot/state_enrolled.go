package autopilot

import (
	"fmt"

	"github.com/actor-consul/consul/actors/lib/pki/enroll"
	"github.com/actor-consul/consul/messages"
)

// readEnrolled is readPool for a secure cluster. It ignores servers that have not enrolled, except this server and servers that are
// already in the peer set at their address.
func readEnrolled(roster enroll.Roster, pool *messages.PoolView, datacenter string, peers []messages.RaftServer) poolServers {
	var members []messages.Member
	var problems []string
	for _, m := range pool.Members {
		switch s, ok := m.Server(); {
		case !ok:
		case m.Name == pool.Local, sameAddress(addressOf(peers, s.ID), s.Addr), roster.Admits(m.Name, s.ID):
			members = append(members, m)
		case m.Status == messages.MemberAlive && !roster.Revoked(m.Name, s.ID):
			problems = append(problems, fmt.Sprintf("ignoring server %q (ID %q, %s): no server has enrolled with this name and node ID; "+
				"if this lasts, stop it, run `consul force-leave -prune` for it, and start it with an empty data directory and a join token",
				m.Name, s.ID, s.Addr))
		}
	}
	p := readPool(members, datacenter, peers)
	p.problems, p.revoked = append(p.problems, problems...), roster.RevokedPeers(peers, pool)
	return p
}

// removalsOfRevoked removes servers whose credentials an operator has revoked, even if they are alive.
func (s *situation) removalsOfRevoked() (all []change) {
	for _, p := range s.pool.revoked {
		all = append(all, change{peer: p, remove: true, logLine: s.describe(p) + " has revoked credentials, removing it from the peer set"})
	}
	return all
}
