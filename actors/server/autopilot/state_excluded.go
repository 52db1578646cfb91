package autopilot

import (
	"fmt"
	"strings"
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/statusrpc"
)

const (
	excludedTopic = "excluded"
	// excludedAfter is how long a live server may be outside the peer set before that is a problem.
	excludedAfter = 15 * time.Second
)

// excluded returns a condition for each live server that has been outside the peer set for too long, and the next value of before.
// It reads the whole pool, because s.pool lacks the servers that autopilot ignores.
func (s *situation) excluded(
	pool *messages.PoolView, datacenter string, before map[string]time.Time, problems []string,
) (all []statusrpc.Condition, outside map[string]time.Time) {
	if pool == nil {
		return nil, before
	}
	outside = map[string]time.Time{}
	for _, member := range pool.Members {
		server, ok := member.Server()
		m := &poolServer{Server: server}
		if !ok || !m.alive() || m.Datacenter != datacenter {
			continue
		}
		if pool.Foreign(server) {
			detail := fmt.Sprintf("%s is in the gossip pool, but its cluster ID is %q instead of %q", m.describe(), m.Cluster, pool.Cluster)
			all = append(all, statusrpc.Condition{Cause: condition.ForeignCluster, Peer: m.Name, Detail: detail})
			continue
		}
		if sameAddress(addressOf(s.peers, m.ID), m.Addr) || s.history.recentlyRemoved(m.ID) {
			continue
		}
		since, known := before[m.Name]
		if !known {
			since = s.now
		}
		if outside[m.Name] = since; s.now.Sub(since) >= excludedAfter {
			all = append(all, statusrpc.Condition{Cause: condition.ServerExcluded, Peer: m.Name, Detail: s.whyExcluded(m, problems), Since: since})
		}
	}
	return all, outside
}

// whyExcluded returns the first problem that names a server, or else a reason that is normal for a short time.
func (s *situation) whyExcluded(m *poolServer, problems []string) string {
	for _, p := range problems {
		if strings.Contains(p, fmt.Sprintf("%q (", m.Name)) {
			return p
		}
	}
	why := "the change has not succeeded yet; unless the disks are slow, check that a quorum is healthy and that no other peer has its address"
	switch answer := s.newcomerPeers[m.ID]; {
	case s.pool.byID[m.ID] == nil:
		why = "its credentials are revoked or it has no node ID; stop it"
	case answer.knowsNoTokens():
		why = "it cannot report its peer set, because it has not received the ACL tokens; restart it"
	case answer.led:
		why = "it follows another cluster's leader"
	case answer.starting():
		why = "Raft has not started there; read its log"
	}
	return m.describe() + " is not added to the peer set: " + why
}
