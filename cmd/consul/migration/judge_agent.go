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
	if own := self.Stats["build"]["own_version"]; own != "" {
		c.add(Fine, "agent", "the agent that was asked is already this program, "+version.Program+" "+own, "")
	} else {
		judgeLog(c, self.DebugConfig)
	}
	judgeRPCPort(c)
	judgeKeys(c, self.DebugConfig)
	judgeJoin(c, self.DebugConfig)
	if experiments, _ := self.DebugConfig["Experiments"].([]any); slices.Contains(experiments, any("resource-apis")) {
		c.add(Blocks, "resource API (experiments = [\"resource-apis\"])", "this program does not have it: what is defined there has no effect",
			"define services, intentions and the rest by the HTTP API of version 1")
	}
}

// judgeLog says what to do with the raft log, which only an agent that is a server has.
func judgeLog(c *cluster, shown map[string]any) {
	if server, _ := shown["ServerMode"].(bool); !server {
		return
	}
	store, _ := shown["RaftLogStoreConfig"].(map[string]any)
	if store["Backend"] == "wal" {
		c.add(Fine, "raft log", "has the format of this program", "")
		return
	}
	c.add(Differs, "raft log", "this program cannot read it, and does not start with it",
		"move the folder raft out of the data directory of each server when it is replaced; the others send the state")
}

// judgeKeys judges the configuration by the table of keys without effect.
func judgeKeys(c *cluster, shown map[string]any) {
	unused := config.UnusedBy(shown)
	for _, u := range unused {
		c.add(Differs, "configuration: "+strings.Join(u.Keys, ", "), "no effect: "+u.Why, "")
	}
	if len(unused) == 0 && len(shown) > 0 {
		c.add(Fine, "configuration", "all keys of the agent that was asked have their effect; `consul validate` checks the files of the others", "")
	}
}

// judgeJoin looks for cloud auto-join.
func judgeJoin(c *cluster, shown map[string]any) {
	for name, key := range map[string]string{"RetryJoinLAN": "retry_join", "RetryJoinWAN": "retry_join_wan"} {
		entries, _ := shown[name].([]any)
		for _, entry := range entries {
			query, err := config.ParseCloudQuery(fmt.Sprint(entry))
			if err == nil && query != nil && !query.Supported() {
				c.add(Blocks, fmt.Sprintf("configuration: %s with provider=%s", key, query.Provider), "this program asks only the providers aws and k8s: the agent would find no other one",
					"give addresses, or a DNS name that has those of all servers")
			}
		}
	}
}
