package gossip

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/actor-consul/consul/actors/lib/rules/peerset"
	"github.com/actor-consul/consul/messages"
)

// searchSpread is the random delay, per member, before each attempt of a search. All clients lose their servers at the same time,
// and would otherwise flood DNS, the cloud provider's API and the new servers.
const searchSpread = 10 * time.Millisecond

func isServer(m messages.Member) bool { return m.Tags["role"] == "consul" }

// hasOtherServer reports whether a server other than self is alive.
func hasOtherServer(members []messages.Member, self string) bool {
	return slices.ContainsFunc(othersAlive(members, self), isServer)
}

// mayReturn reports whether a member is down, and has not been retired.
func mayReturn(m messages.Member) bool {
	return m.Status == messages.MemberFailed || m.Status != messages.MemberAlive && m.Tags[messages.ReturnsTag] != ""
}

// lacksServers reports whether the agent self needs more servers than the pool has. peers is the result of RaftStatus.PeersWithLeader.
func lacksServers(pool messages.Pool, self messages.Member, members []messages.Member, peers []messages.RaftServer) bool {
	served, alive := map[string]bool{}, map[string]bool{} // by datacenter, and by node ID
	for _, m := range members {
		if up := m.Status == messages.MemberAlive; isServer(m) && (up || m.Status == messages.MemberFailed) {
			dc, id := m.Tags["dc"], m.Tags["id"]
			served[dc], alive[id] = served[dc] || up, alive[id] || up
		}
	}
	switch {
	case pool == messages.WAN:
		return len(served) < 2 || slices.Contains(slices.Collect(maps.Values(served)), false)
	case isServer(self):
		return len(peers) == 0 || slices.ContainsFunc(peers, func(p messages.RaftServer) bool { return !alive[p.ID] }) ||
			peerset.AwaitsReturn(self, members, peers)
	default:
		return !hasOwnServer(members, self)
	}
}

// worthJoining filters resolved addresses. A live member has nothing new to report, and a retired member must not be pulled
// back into the pool. If the agent may move, neither applies to servers, which may have been rebuilt.
func worthJoining(addrs []string, members []messages.Member, mayMove bool) []string {
	skip := make(map[string]bool, len(members))
	for _, m := range members {
		if !mayReturn(m) && (!mayMove || !isServer(m)) {
			skip[address(m)] = true
		}
	}
	return slices.DeleteFunc(slices.Clone(addrs), func(addr string) bool {
		_, hostPort := cutNodeName(addr)
		return skip[hostPort]
	})
}

// leftVoters returns the names of the members that have left, but still have a vote. They are not retired: the last voter keeps its vote
// when it leaves, and has forgotten the pool when it returns. Without a cluster ID, it looks like a wiped server with the same node_id,
// and is omitted. status may be nil.
func leftVoters(members []messages.Member, status *messages.RaftStatus) (names []string) {
	if status == nil || status.Peers == nil {
		return nil
	}
	peers := status.Peers()
	for _, m := range members {
		votes := func(p messages.RaftServer) bool { return p.Voter && p.ID == m.Tags["id"] }
		if m.Status == messages.MemberLeft && isServerWithID(m) && slices.ContainsFunc(peers, votes) {
			names = append(names, m.Name)
		}
	}
	return names
}

// cutNodeName splits a join address after its optional prefix "name/".
func cutNodeName(addr string) (prefix, hostPort string) {
	i := strings.IndexByte(addr, '/') + 1
	return addr[:i], addr[i:]
}

// hasTwoOtherVoters reports whether working Raft shows that this server's network is fine. Of two servers, either could be at fault.
func hasTwoOtherVoters(peers []messages.RaftServer, self string) bool {
	return len(messages.QuorumOf(peers, func(p messages.RaftServer) bool { return p.ID != self }).Working) > 1
}
