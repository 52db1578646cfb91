package migration

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hashicorp/consul/api"
	"github.com/hashicorp/serf/serf"

	"github.com/actor-consul/consul/actors/lib/util/plural"
	"github.com/actor-consul/consul/actors/lib/util/versions"
	"github.com/actor-consul/consul/cmd/consul/version"
	"github.com/actor-consul/consul/messages"
)

// oldest and newest are the versions of Consul whose clusters can be migrated one agent at a time. newest is older than
// version.Compat, which describes the API: the Raft log and the server RPCs of later versions are not documented.
const oldest, newest = "1.16", "1.19"

// judgeMembers judges the versions of the agents and finds those that have failed.
func judgeMembers(c *cluster, members []*api.AgentMember) {
	var failed, servers []string
	var present []*api.AgentMember
	clients := 0
	builds, own := map[string]int{}, map[string]int{}
	for _, m := range members {
		switch serf.MemberStatus(m.Status) {
		case serf.StatusLeft, serf.StatusLeaving:
			continue
		case serf.StatusFailed:
			failed = append(failed, m.Name)
		}
		present = append(present, m)
		if release := m.Tags[messages.VersionTag]; release != "" {
			own[release]++
		} else {
			build, _, _ := strings.Cut(m.Tags["build"], ":")
			builds[build]++
		}
		if m.Tags["role"] != "consul" {
			clients++
			continue
		}
		servers = append(servers, m.Name)
		if v := m.Tags["raft_vsn"]; v != "3" {
			c.add(Blocks, "raft protocol "+v+" of "+m.Name, "only version 3 is supported", "upgrade Consul, and remove raft_protocol from its configuration")
		}
	}
	c.releases = releasesOf(present, !c.filtered && !c.anonymous)
	if len(failed) > 0 {
		c.add(Differs, "failed agents: "+some(failed), "they stay in the catalog, as critical", "bring them back, or remove them with `consul force-leave` (in a secure cluster, `consul credentials remove`)")
	}
	rolling := judgeVersions(c, builds)
	for _, release := range sorted(own) {
		effect := "already migrated"
		if versions.Of(release).Before(versions.Of(version.ReadBuild().Version)) {
			effect = "an earlier release, not yet upgraded"
		}
		c.add(Fine, fmt.Sprintf("%s %s on %s", version.Program, release, plural.Count(own[release], "agent")), effect, "")
	}
	if rolling {
		c.add(Fine, "members", fmt.Sprintf("%s and %s can be migrated one at a time", plural.Count(len(servers), "server"), plural.Count(clients, "client agent")), "")
	}
}

// judgeVersions reports whether no version requires a cutover with a snapshot.
func judgeVersions(c *cluster, builds map[string]int) (rolling bool) {
	rolling = true
	for _, build := range sorted(builds) {
		number, edition, _ := strings.Cut(build, "+")
		subject := fmt.Sprintf("Consul %s on %s", build, plural.Count(builds[build], "agent"))
		switch {
		case strings.HasPrefix(edition, "ent"):
			c.add(Blocks, subject, "untested with actor-consul, which does not support namespaces or partitions in the Raft log",
				"start a new cluster, and copy the keys with `consul kv export` and `consul kv import`; no licence is needed")
		case versions.Of(number).Before(versions.Of(oldest)):
			c.add(Blocks, subject, "agents older than "+oldest+" are untested with actor-consul", "upgrade Consul to "+oldest+" or later first, up to "+newest)
		case versions.Of(newest).Before(versions.Of(number)):
			rolling = false
			c.add(Differs, subject, "servers newer than "+newest+" cannot share a cluster with actor-consul's, so do not replace them one at a time",
				"run `consul operator migrate rehearse`, and then cut over with a snapshot, as the migration guide describes")
		default:
			c.add(Fine, subject, "interoperates with actor-consul", "")
		}
	}
	return rolling
}

// judgeServers judges whether servers can be replaced one by one.
func judgeServers(c *cluster, state api.AutopilotState) {
	var ill []string
	for _, id := range sorted(state.Servers) {
		if s := state.Servers[id]; !s.Healthy {
			ill = append(ill, s.Name)
		}
	}
	switch {
	case len(ill) > 0 || !state.Healthy:
		c.add(Blocks, "unhealthy servers: "+some(ill), "the cluster may lose its quorum when another server is replaced", "check `consul operator autopilot state`, and continue when all servers are healthy")
	case state.FailureTolerance == 0:
		c.add(Differs, plural.Count(len(state.Voters), "voter"), "writes fail while one of them is replaced", "add servers until there are three, or plan a short outage")
	default:
		c.add(Fine, "servers", fmt.Sprintf("all are healthy, and %d may be down at a time", state.FailureTolerance), "")
	}
}

// judgeKeyring looks for a change of the gossip key that has not ended.
func judgeKeyring(c *cluster, rings []*api.KeyringResponse) {
	for _, ring := range rings {
		pool := "LAN of " + ring.Datacenter
		if ring.WAN {
			pool = "WAN"
		}
		missing := slices.ContainsFunc(sorted(ring.Keys), func(key string) bool { return ring.Keys[key] < ring.NumNodes })
		switch {
		case missing || len(ring.PrimaryKeys) > 1:
			c.add(Blocks, "gossip keys of the "+pool, "not all agents have the same keys: an agent that restarts may fail to rejoin", "finish the rotation with `consul keyring`")
		default:
			c.add(Fine, "gossip keys of the "+pool, "are kept, in the same files", "")
		}
	}
}

// judgeDatacenters counts the datacenters. How they share certificates is for judgeAuthority.
func judgeDatacenters(c *cluster, names []string) {
	c.several = len(names) > 1
	if c.several {
		c.add(Fine, plural.Count(len(names), "datacenter")+": "+some(names), "migrate them one at a time, in any order", "")
	}
}
