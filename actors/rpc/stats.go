package rpc

import (
	"context"
	"runtime"
	"strconv"

	"github.com/actor-consul/consul/actors/lib/rules/defaults"
	"github.com/actor-consul/consul/actors/lib/util/threads"
	"github.com/actor-consul/consul/messages"
)

// StatsConfig has the sources of `consul info`.
type StatsConfig struct {
	Version, VersionMetadata, Prerelease, Revision string

	Server    bool
	Bootstrap bool
	Defaults  *defaults.Current // nil: ACLs are off

	LAN  *messages.Published[messages.PoolView]   // required
	WAN  *messages.Published[messages.PoolView]   // nil where there is no WAN pool
	Raft *messages.Published[messages.RaftStatus] // nil on clients

	// Agent returns the numbers of the agent's own services and checks under Consul's names:
	// check_monitors, check_ttls, checks, services. Optional.
	Agent func() map[string]string
}

// NewStats returns the function for Config.Stats. Its groups are agent, build, consul, runtime and
// serf_lan, and on servers also raft and serf_wan, as in Consul. The returned maps must not be
// changed.
func NewStats(cfg StatsConfig) func(context.Context) map[string]map[string]string {
	return func(context.Context) map[string]map[string]string {
		lan, wan, raft := cfg.LAN.Load(), cfg.WAN.Load(), cfg.Raft.Load()
		stats := map[string]map[string]string{
			"agent": {},
			"build": {
				"version":          cfg.Version,
				"version_metadata": cfg.VersionMetadata,
				"prerelease":       cfg.Prerelease,
				"revision":         cfg.Revision[:min(len(cfg.Revision), 8)],
			},
			"consul":  consulStats(cfg, lan, wan, raft),
			"runtime": runtimeStats(),
		}
		if cfg.Agent != nil {
			stats["agent"] = cfg.Agent()
		}
		if lan != nil {
			stats["serf_lan"] = lan.Stats
		}
		if wan != nil {
			stats["serf_wan"] = wan.Stats
		}
		if raft != nil && raft.Stats != nil {
			stats["raft"] = raft.Stats()
		}
		return stats
	}
}

// consulStats returns the group about the role of this agent in its cluster.
func consulStats(cfg StatsConfig, lan, wan *messages.PoolView, raft *messages.RaftStatus) map[string]string {
	acl := "disabled"
	if cfg.Defaults.Load().ACLs {
		acl = "enabled"
	}
	if !cfg.Server {
		return map[string]string{
			"server":        "false",
			"known_servers": strconv.Itoa(len(servers(lan))),
			"acl":           acl,
		}
	}
	leader := ""
	if raft != nil {
		leader = raft.LeaderAddr
	}
	datacenters := map[string]bool{}
	for _, m := range servers(wan) {
		datacenters[m.Tags["dc"]] = true
	}
	stats := map[string]string{
		"server":            "true",
		"leader":            strconv.FormatBool(raft.Leads()),
		"leader_addr":       leader,
		"bootstrap":         strconv.FormatBool(cfg.Bootstrap),
		"known_datacenters": strconv.Itoa(max(1, len(datacenters))),
		"acl":               acl,
	}
	if why := raft.WhyNoLeader(); why != "" {
		stats["no_leader_because"] = why
	}
	return stats
}

// servers returns the servers of a pool that are alive.
func servers(v *messages.PoolView) []messages.Member {
	if v == nil {
		return nil
	}
	var alive []messages.Member
	for _, m := range v.Members {
		if m.Status == messages.MemberAlive && m.Tags["role"] == "consul" {
			alive = append(alive, m)
		}
	}
	return alive
}

func runtimeStats() map[string]string {
	return map[string]string{
		"os":         runtime.GOOS,
		"arch":       runtime.GOARCH,
		"version":    runtime.Version(),
		"max_procs":  strconv.Itoa(threads.Max()),
		"goroutines": strconv.Itoa(runtime.NumGoroutine()),
		"cpu_count":  strconv.Itoa(runtime.NumCPU()),
	}
}
