package migration

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/actor-consul/consul/cmd/consul/config"
	"github.com/actor-consul/consul/cmd/consul/version"
)

// selfAnswer is what /v1/agent/self says about the agent that is asked.
type selfAnswer struct {
	Config struct {
		Datacenter        string
		PrimaryDatacenter string
		Version           string
	}
	DebugConfig map[string]any
	Stats       map[string]map[string]string
}

// judgeAgent judges the configuration of the agent that is asked, and its version.
func judgeAgent(c *cluster, self selfAnswer) {
	c.datacenter, c.version = self.Config.Datacenter, self.Config.Version
	c.primary = cmp.Or(self.Config.PrimaryDatacenter, c.datacenter)
	c.certificates, _ = self.DebugConfig["AutoEncryptAllowTLS"].(bool)
	c.plainGossip = self.Stats["serf_lan"]["encrypted"] == "false" && self.Stats["serf_wan"]["encrypted"] != "true"
	own := self.Stats["build"]["own_version"]
	c.oldAgent = hasOldDefaults(own)
	if own != "" {
		c.add(Fine, "agent", "the queried agent already runs "+version.Program+" "+own, "")
	} else {
		judgeLog(c, self.DebugConfig)
		judgeRPCPort(c)
		c.add(Differs, "Ctrl-C (SIGINT) on a server", "by default, the server leaves and gives up its vote until its next start, while Consul's only stops; "+
			"if several stop this way, the cluster has no leader until the last of them is back",
			"make sure that the servers' files set skip_leave_on_interrupt = true, especially if a service manager stops them with SIGINT")
	}
	judgeKeys(c, self.DebugConfig)
	judgeNetworkAccess(c, self)
	judgeChildren(c, self.DebugConfig)
	judgeJoin(c, self.DebugConfig)
	judgeKeyHistory(c, self.DebugConfig)
	if experiments, _ := self.DebugConfig["Experiments"].([]any); slices.Contains(experiments, any("resource-apis")) {
		c.add(Blocks, "resource API (experiments = [\"resource-apis\"])", "not supported: resources defined there have no effect",
			"define services, intentions and the rest with the v1 HTTP API")
	}
}

// judgeLog says what to do with the raft log, which only an agent that is a server has.
func judgeLog(c *cluster, shown map[string]any) {
	if server, _ := shown["ServerMode"].(bool); !server {
		return
	}
	store, _ := shown["RaftLogStoreConfig"].(map[string]any)
	if store["Backend"] == "wal" {
		c.add(Fine, "raft log", "is in a supported format", "")
		return
	}
	c.add(Differs, "raft log", "actor-consul cannot read it, and will not start with it",
		"move the raft directory out of each server's data directory when you replace the server; it gets the state from the others")
}

// judgeKeys judges the configuration by the table of keys without effect.
func judgeKeys(c *cluster, shown map[string]any) {
	unused := config.UnusedBy(shown)
	for _, u := range unused {
		c.add(Differs, "configuration: "+strings.Join(u.Keys, ", "), "no effect: "+u.Why, "")
	}
	if len(unused) == 0 && len(shown) > 0 {
		c.add(Fine, "configuration", "all settings of the queried agent are supported; check the other agents' files with `consul validate`", "")
	}
}

// judgeJoin looks for cloud auto-join.
func judgeJoin(c *cluster, shown map[string]any) {
	for name, key := range map[string]string{"RetryJoinLAN": "retry_join", "RetryJoinWAN": "retry_join_wan"} {
		entries, _ := shown[name].([]any)
		for _, entry := range entries {
			query, err := config.ParseCloudQuery(fmt.Sprint(entry))
			if err == nil && query != nil && !query.Supported() {
				c.add(Blocks, fmt.Sprintf("configuration: %s with provider=%s", key, query.Provider),
					"the supported providers are "+config.CloudProviders()+": the agent would find no other agents",
					"use addresses, or a DNS name that resolves to all servers")
			}
		}
	}
}
