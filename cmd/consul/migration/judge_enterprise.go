package migration

import (
	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/util/plural"
	"github.com/actor-consul/consul/messages/identity"
)

// The answers of Consul Enterprise are those of its documentation and its Go client.

// judgeTenants returns the judge for namespaces or partitions.
func judgeTenants(subject, effect string) func(*cluster, []struct{ Name string }) {
	return func(c *cluster, all []struct{ Name string }) {
		var others []string
		for _, tenant := range all {
			if tenant.Name != identity.Default {
				others = append(others, tenant.Name)
			}
		}
		if len(others) > 0 {
			c.add(Blocks, subject+": "+some(others), "not supported: "+effect, "move each to a separate cluster")
		}
	}
}

func judgeSegments(c *cluster, names []string) {
	if len(names) > 1 { // the first one has no name
		c.add(Blocks, "network segments: "+some(names[1:]), "not supported: their agents cannot join", "make all agents in a datacenter reachable from each other")
	}
}

func judgeAreas(c *cluster, areas []*api.Area) {
	if len(areas) > 0 {
		c.add(Blocks, plural.Count(len(areas), "network area"), "not supported: the datacenters are disconnected", "join the servers of all datacenters with retry_join_wan")
	}
}
