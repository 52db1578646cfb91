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

// inOtherCluster reports whether a member is known not to belong to a cluster.
func inOtherCluster(m messages.Member, cluster string) bool {
	return cluster != "" && clusterOf(m) != "" && clusterOf(m) != cluster
}

func liveServers(members []messages.Member) []messages.Member {
	return slices.DeleteFunc(othersAlive(members, ""), func(m messages.Member) bool { return !isServer(m) })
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

// checkCluster compares this agent and its live servers with another pool's live members. If both sides have cluster IDs, and they share
// neither an ID nor a server, it returns one of theirs and an error. A shared server with two IDs has been wiped, or has changed its ID.
func checkCluster(ours, theirs []messages.Member) (foreign messages.Member, err error) {
	ids := clustersOf(ours)
	for _, m := range theirs {
		shared := isServer(m) && slices.ContainsFunc(ours, func(o messages.Member) bool { return isServer(o) && o.Name == m.Name && sameAddress(o, m) })
		if shared || slices.Contains(ids, clusterOf(m)) {
			return foreign, nil
		}
		if clusterOf(m) != "" && (foreign.Name == "" || label(m) < label(foreign)) { // repeated attempts name the same member
			foreign = m
		}
	}
	if len(ids) == 0 || foreign.Name == "" {
		return foreign, nil
	}
	return foreign, fmt.Errorf("%s at %s %s: its cluster ID is %s, and this agent's is %s",
		label(foreign), address(foreign), foreignText, printable(clusterOf(foreign)), printable(ids[0]))
}

// label names a member. Servers sort first.
func label(m messages.Member) string {
	if isServer(m) {
		return fmt.Sprintf("server %q", m.Name)
	}
	return fmt.Sprintf("the client agent %q", m.Name)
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
