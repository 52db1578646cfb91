package gossip

import (
	"fmt"
	"slices"
	"strings"

	"github.com/actor-consul/consul/messages"
)

// foreignText identifies a rejected cluster in memberlist's errors and log lines, which do not wrap their cause.
const foreignText = "belongs to another cluster"

func isForeign(err error) bool { return err != nil && strings.Contains(err.Error(), foreignText) }

func clusterOf(m messages.Member) string { return m.Tags[messages.ClusterTag] }

// unconfirmedTag marks a client agent that has its cluster ID only from other client agents. It may be a new machine of a different
// cluster, which that pool has reconnected because it has a failed member's address.
const unconfirmedTag = "cluster_unconfirmed"

func isUnconfirmed(m messages.Member) bool { return m.Tags[unconfirmedTag] != "" }

func clusterTags(id string, confirmed bool) *messages.SetTags {
	if confirmed {
		return &messages.SetTags{Set: map[string]string{messages.ClusterTag: id}, Delete: []string{unconfirmedTag}}
	}
	return &messages.SetTags{Set: map[string]string{messages.ClusterTag: id, unconfirmedTag: "1"}}
}

// isEstablished reports whether a member stands for its whole pool when an operator joins it.
func isEstablished(m messages.Member) bool { return !isServer(m) && !isUnconfirmed(m) }

// invitees returns the client agents that a server of the cluster own invites after an operator has joined some members of a pool.
func invitees(pool, joined []messages.Member, own string) []messages.Member {
	if slices.ContainsFunc(joined, isEstablished) {
		joined = pool
	}
	return slices.DeleteFunc(slices.Clone(joined), func(m messages.Member) bool { return isServer(m) || clusterOf(m) == "" || clusterOf(m) == own })
}

// inOtherCluster reports whether a member is known not to belong to a cluster.
func inOtherCluster(m messages.Member, cluster string) bool {
	return cluster != "" && clusterOf(m) != "" && clusterOf(m) != cluster
}

func liveServers(members []messages.Member) (servers []messages.Member) {
	for _, m := range members {
		if m.Status == messages.MemberAlive && isServer(m) {
			servers = append(servers, m)
		}
	}
	return servers
}

// hasOwnServer reports whether a server other than self is alive, and may belong to its cluster.
func hasOwnServer(members []messages.Member, self messages.Member) bool {
	return slices.ContainsFunc(members, func(m messages.Member) bool {
		return m.Status == messages.MemberAlive && isServer(m) && m.Name != self.Name && !inOtherCluster(m, clusterOf(self))
	})
}

// clustersOf returns the members' distinct cluster IDs, in order of appearance.
func clustersOf(members []messages.Member) (ids []string) {
	for _, m := range members {
		if id := clusterOf(m); id != "" && !slices.Contains(ids, id) {
			ids = append(ids, id)
		}
	}
	return ids
}

func isServerWithID(m messages.Member) bool { return isServer(m) && clusterOf(m) != "" }

// checkCluster compares this agent and its live servers with another pool's live members. If both sides have cluster IDs, and they share
// neither an ID nor a server, it returns one of theirs and an error. A shared server with two IDs has been wiped, or has changed its ID.
func checkCluster(ours, theirs []messages.Member) (foreign messages.Member, err error) {
	if slices.ContainsFunc(theirs, isServerWithID) && slices.ContainsFunc(ours, isServerWithID) {
		theirs = liveServers(theirs) // a client agent that has just moved still lists its former peers
	}
	ids := clustersOf(ours)
	for _, m := range theirs {
		shared := isServer(m) && slices.ContainsFunc(ours, func(o messages.Member) bool { return isServer(o) && o.Name == m.Name && sameAddress(o, m) })
		if shared || slices.Contains(ids, clusterOf(m)) {
			return foreign, nil
		}
		first := foreign.Name == "" || isServer(m) && (!isServer(foreign) || m.Name < foreign.Name) // repeated attempts name the same server
		if clusterOf(m) != "" && first {
			foreign = m
		}
	}
	if len(ids) == 0 || foreign.Name == "" {
		return foreign, nil
	}
	subject := "a pool without live servers"
	if isServer(foreign) {
		subject = fmt.Sprintf("server %q at %s", foreign.Name, address(foreign))
	}
	return foreign, fmt.Errorf("%s %s: its cluster ID is %s, and this agent's is %s", subject, foreignText, printable(clusterOf(foreign)), printable(ids[0]))
}

// representatives returns the members that say which cluster a pool belongs to: its live servers, or without any, one client agent.
func representatives(members []messages.Member) []messages.Member {
	if servers := liveServers(members); len(servers) > 0 {
		return servers
	}
	if i := slices.IndexFunc(members, func(m messages.Member) bool { return m.Status == messages.MemberAlive && clusterOf(m) != "" }); i >= 0 {
		return []messages.Member{members[i]}
	}
	return nil
}

// largestCluster returns the cluster with the most servers. It returns "" while as many servers have no ID, because they may form the
// larger cluster.
func largestCluster(servers []messages.Member) string {
	counts := map[string]int{}
	for _, s := range servers {
		counts[clusterOf(s)]++
	}
	return slices.MaxFunc(append([]string{""}, clustersOf(servers)...), func(a, b string) int { return counts[a] - counts[b] })
}

// own returns the members that define this agent's cluster: itself, and the live servers that it may use.
func (h *holders) own() []messages.Member {
	if isServer(h.self) {
		return h.servers
	}
	return slices.DeleteFunc(append([]messages.Member{h.self}, h.servers...), func(m messages.Member) bool { return inOtherCluster(m, clusterOf(h.self)) })
}

// excludes reports whether the announcement of a member is another cluster's. A client agent accepts a known server's new ID once, so
// that it searches for servers without waiting for that one to fail. Between servers, checkCluster decides.
func (h *holders) excludes(m messages.Member, own []messages.Member) bool {
	switch holder := h.names[m.Name]; {
	case m.Name == h.self.Name, isServer(m) && (isServer(h.self) || sameAddress(holder, m) && clusterOf(holder) != clusterOf(m)):
		return false
	case !isServer(h.self) && clusterOf(h.self) != "":
		return inOtherCluster(m, clusterOf(h.self))
	default:
		_, err := checkCluster(own, []messages.Member{m})
		return !isServer(m) && err != nil
	}
}

// isUnexpected reports whether a client agent without servers has met an empty server, but not at a join address. That server may be
// about to form or join another cluster. Consul's servers never have an ID, so they pass. listed may be nil.
func (h *holders) isUnexpected(m messages.Member, listed *[]messages.Member) bool {
	if !isServer(m) || clusterOf(m) != "" || isServer(h.self) || clusterOf(h.self) == "" {
		return false
	}
	vouches := func(o messages.Member) bool { return isServer(o) && (o.Name != m.Name || clusterOf(o) == "") }
	isListed := listed != nil && slices.ContainsFunc(*listed, func(o messages.Member) bool { return o.Name == m.Name && sameAddress(o, m) })
	return m.Tags[messages.OwnTag] != "" && !isListed && !slices.ContainsFunc(h.own(), vouches)
}

// newServers holds the names of the live servers that a client agent has accepted while they had no cluster ID.
type newServers map[string]bool

// update returns the cluster that these servers have formed, unless a server of the agent's current cluster is alive. That happens after a
// rebuild, and when the last Consul server has been replaced.
func (n newServers) update(live []messages.Member, current string) (formed string) {
	live = slices.Clone(live)
	hasOwn := slices.Contains(clustersOf(live), current)
	live = slices.DeleteFunc(live, func(s messages.Member) bool { return clusterOf(s) == current || clusterOf(s) != "" && !n[s.Name] })
	clear(n)
	for _, s := range live {
		n[s.Name] = true
	}
	if hasOwn {
		return ""
	}
	return largestCluster(slices.DeleteFunc(live, func(s messages.Member) bool { return clusterOf(s) == "" }))
}
