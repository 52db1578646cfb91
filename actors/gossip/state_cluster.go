package gossip

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/actor-consul/consul/messages"
)

const (
	// mergeTag marks an agent that an operator has told to join another cluster. It stays for mergeTagTime after the join, and a
	// member that sees it admits every cluster for mergeWindow. Each of them includes a push/pull sync, because gossip can miss a member.
	// A client agent also has it while only its neighbours' servers run, because its own would otherwise reject the merged pool.
	mergeTag     = "merge"
	mergeTagTime = 40 * time.Second
	mergeWindow  = time.Minute

	// foreignText identifies a rejected cluster in memberlist's errors and log lines, which do not wrap their cause.
	foreignText = "belongs to another cluster"
)

func isForeign(err error) bool { return err != nil && strings.Contains(err.Error(), foreignText) }

func clusterOf(m messages.Member) string { return m.Tags[messages.ClusterTag] }

// clustersOf returns the distinct cluster IDs of servers, in order of appearance.
func clustersOf(servers []messages.Member) (ids []string) {
	for _, s := range servers {
		if id := clusterOf(s); id != "" && !slices.Contains(ids, id) {
			ids = append(ids, id)
		}
	}
	return ids
}

// checkCluster compares the live servers of two pools. If both have cluster IDs, and they share neither an ID nor a server, it
// returns one of theirs and an error. A shared server with two IDs has been wiped, or has changed its ID.
func checkCluster(ours, theirs []messages.Member) (foreign messages.Member, err error) {
	ids := clustersOf(ours)
	for _, s := range theirs {
		if slices.Contains(ids, clusterOf(s)) || slices.ContainsFunc(ours, func(o messages.Member) bool { return o.Name == s.Name && sameAddress(o, s) }) {
			return foreign, nil
		}
		if clusterOf(s) != "" && (foreign.Name == "" || s.Name < foreign.Name) { // repeated attempts name the same server
			foreign = s
		}
	}
	if len(ids) == 0 || foreign.Name == "" {
		return foreign, nil
	}
	return foreign, fmt.Errorf("server %q at %s %s: its cluster ID is %s, and this agent's is %s",
		foreign.Name, address(foreign), foreignText, printable(clusterOf(foreign)), printable(ids[0]))
}

// ownCluster returns a client agent's cluster. The agent keeps its current cluster while that has a live server, and otherwise
// adopts the one with the most. It adopts none while as many servers have no ID, because they may form the larger cluster.
func ownCluster(current string, live []messages.Member) string {
	counts := map[string]int{}
	for _, s := range live {
		counts[clusterOf(s)]++
	}
	ids := clustersOf(live)
	if len(ids) == 0 || slices.Contains(ids, current) {
		return current
	}
	return slices.MaxFunc(append([]string{""}, ids...), func(a, b string) int { return counts[a] - counts[b] })
}

// neighbours holds the other clusters that have run beside a client agent's own in its pool. They are not its successors, so the
// agent does not move to them while its servers restart.
type neighbours struct {
	ids        []string
	ownServers []string // the names that the agent's cluster has used. A cluster that reuses one has been rebuilt in place
}

// update returns the neighbours of the cluster own. It forgets them once the pool no longer lists any server of that cluster.
func (n neighbours) update(own string, live, members []messages.Member) (next neighbours) {
	running, listed := clustersOf(live), clustersOf(members)
	if !slices.Contains(listed, own) {
		return next
	}
	var reusing []messages.Member
	for _, m := range members {
		if isServer(m) && (clusterOf(m) == own || slices.Contains(n.ownServers, m.Name)) {
			next.ownServers, reusing = append(next.ownServers, m.Name), append(reusing, m)
		}
	}
	for _, id := range listed {
		beside := slices.Contains(running, own) && slices.Contains(running, id) && !slices.Contains(clustersOf(reusing), id)
		if id != own && (beside || slices.Contains(n.ids, id)) {
			next.ids = append(next.ids, id)
		}
	}
	return next
}

// exclude returns the members that belong to no neighbour.
func (n neighbours) exclude(members []messages.Member) []messages.Member {
	if len(n.ids) == 0 {
		return members
	}
	return slices.DeleteFunc(slices.Clone(members), func(m messages.Member) bool { return slices.Contains(n.ids, clusterOf(m)) })
}
