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
