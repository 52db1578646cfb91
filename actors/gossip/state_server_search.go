package gossip

import (
	"slices"
	"strings"
	"time"

	"github.com/actor-consul/consul/messages"
)

// searchSpread is the random delay, per member, before each attempt of a search. All clients lose their servers at the same time,
// and would otherwise flood DNS, the cloud provider's API and the new servers.
const searchSpread = 10 * time.Millisecond

// serverSearch is the state of the attempts to find missing servers through retry_join.
type serverSearch struct {
	plan      retryPlan
	lastError string // logged once
}

// serverCount counts the servers of one datacenter. Servers that left are not missing.
type serverCount struct{ alive, failed int }

func countServers(members []messages.Member) map[string]serverCount {
	counts := map[string]serverCount{}
	for _, m := range members {
		if !isServer(m) {
			continue
		}
		count := counts[m.Tags["dc"]]
		switch m.Status {
		case messages.MemberAlive:
			count.alive++
		case messages.MemberFailed:
			count.failed++
		default:
			continue
		}
		counts[m.Tags["dc"]] = count
	}
	return counts
}

func isServer(m messages.Member) bool { return m.Tags["role"] == "consul" }

// lacksServers reports whether the agent self needs more servers than the pool has.
func lacksServers(pool messages.Pool, self messages.Member, members []messages.Member) bool {
	counts := countServers(members)
	if pool == messages.WAN {
		for _, count := range counts {
			if count.alive == 0 {
				return true
			}
		}
		return len(counts) < 2
	}
	local := counts[self.Tags["dc"]]
	if !isServer(self) {
		return local.alive == 0
	}
	server, _ := self.Server()
	return local.alive <= local.failed || local.alive < server.Expect || local.alive == 1 && !server.Bootstrap
}

// worthJoining filters resolved addresses. A live member has nothing new to report, and a member that left must not be pulled
// back into the pool.
func worthJoining(addrs []string, members []messages.Member) []string {
	skip := make(map[string]bool, len(members))
	for _, m := range members {
		if m.Status != messages.MemberFailed {
			skip[address(m)] = true
		}
	}
	return slices.DeleteFunc(slices.Clone(addrs), func(addr string) bool {
		_, hostPort := cutNodeName(addr)
		return skip[hostPort]
	})
}

// cutNodeName splits a join address after its optional prefix "name/".
func cutNodeName(addr string) (prefix, hostPort string) {
	i := strings.IndexByte(addr, '/') + 1
	return addr[:i], addr[i:]
}
