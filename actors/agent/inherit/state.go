package inherit

import (
	"fmt"

	"github.com/actor-consul/consul/actors/lib/rules/defaults"
	"github.com/actor-consul/consul/messages"
)

// server is a server of the LAN pool, with the policies that its tags or its last response gave.
type server struct {
	messages.Server
	policies defaults.Servers
	tagged   bool // the tags have both policies, so it needs no query
}

// serversOf lists the servers of the agent's cluster. A failed server counts, because it may return.
func serversOf(pool *messages.PoolView, responses map[string]defaults.Servers) (all []server) {
	if pool == nil {
		return nil
	}
	for _, m := range pool.Members {
		s, ok := m.Server()
		if !ok || pool.Foreign(s) || m.Status == messages.MemberLeft {
			continue
		}
		tags := defaults.Advertised(m)
		all = append(all, server{s, complete(tags, responses[s.Name]), tags.ACL != defaults.Unknown && tags.Intentions != defaults.Unknown})
	}
	return all
}

// complete replaces a's unknown policies with b's.
func complete(a, b defaults.Servers) defaults.Servers {
	if a.ACL == defaults.Unknown {
		a.ACL = b.ACL
	}
	if a.Intentions == defaults.Unknown {
		a.Intentions = b.Intentions
	}
	return a
}

// combine returns the strictest policies of all servers. The last known policy stands in for a live server that has not responded
// yet, and stays if no server's policy is known.
func combine(last defaults.Servers, servers []server) (all defaults.Servers) {
	for _, s := range servers {
		if s.Status == messages.MemberAlive {
			s.policies = complete(s.policies, last)
		}
		all.ACL, all.Intentions = defaults.Stricter(all.ACL, s.policies.ACL), defaults.Stricter(all.Intentions, s.policies.Intentions)
	}
	return complete(all, last)
}

// settingsOf returns the settings to enforce. A server without ACLs says so in its tags, so servers with an unknown policy have them.
func settingsOf(configured defaults.Settings, inherited defaults.Inherited, policies defaults.Servers, hasServers bool) defaults.Settings {
	if inherited.ACLs && hasServers && policies.ACL == defaults.Unknown {
		configured.ACLs, inherited.ACLs = true, false
	}
	return configured.Inherit(inherited, policies)
}

// hasIntentionSetting reports whether a version of Consul has default_intention_policy.
func hasIntentionSetting(version string) bool {
	var major, minor int
	_, _ = fmt.Sscanf(version, "%d.%d", &major, &minor) // an unreadable version counts as old
	return major > 1 || major == 1 && minor >= 18
}
