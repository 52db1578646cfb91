package migration

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/rules/authmethod"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/actors/lib/util/plural"
	"github.com/actor-consul/consul/messages/wire"
)

func judgeAuthMethods(c *cluster, methods []*api.ACLAuthMethodListEntry) {
	for _, m := range methods {
		if !slices.Contains(authmethod.Types, m.Type) {
			c.add(Blocks, fmt.Sprintf("auth method %s of the type %s", m.Name, m.Type), "logins with it fail; tokens that it issued stay valid",
				"create a method of one of these types: "+strings.Join(authmethod.Types, ", "))
		}
	}
	c.add(Fine, "ACLs", "tokens, policies, roles and binding rules stay as they are", "")
}

// snapshotService is the name under which the snapshot agent of Consul Enterprise registers itself.
const snapshotService = "consul-snapshot"

func judgeServices(c *cluster, services map[string][]string) {
	if _, ok := services[snapshotService]; ok {
		c.add(Differs, "snapshot agent", "is included, with the same configuration but fewer storage backends. It adds the cluster to file names, and never deletes existing files",
			"test it: `consul snapshot agent -interval=0` with its configuration saves one snapshot, or lists the unsupported keys")
	}
	c.add(Fine, plural.Count(len(services), "service"), "kept in the catalog, in DNS and on their agents", "")
}

func judgeQueries(c *cluster, queries []wire.PreparedQuery) {
	var invalid, others []string
	for _, q := range queries {
		name := cmp.Or(q.Name, "(unnamed)")
		switch {
		case state.CheckTemplate(&q) != nil:
			invalid = append(invalid, name)
		case q.Service.SamenessGroup != "":
			others = append(others, name)
		}
	}
	if len(invalid) > 0 {
		c.add(Blocks, "prepared query templates with unsupported expressions: "+some(invalid), "every execution fails",
			"use only ${name.full}, ${name.prefix}, ${name.suffix}, ${agent.segment} and ${match(N)}; replace a conditional with separate queries")
	}
	if len(others) > 0 {
		c.addBroken("prepared queries that use a sameness group: "+some(others), "they find no instances in the group's members", "change them to fail over to peers or datacenters")
	}
	c.add(Fine, "prepared queries", fmt.Sprintf("%d work as before", len(queries)-len(invalid)-len(others)), "")
}

// askChecks asks only for checks of types that this program does not run, and for checks with an unknown status.
func askChecks(ctx context.Context, c *cluster) error {
	filter, supported := `Type != ""`, append(slices.Clip(wire.CheckTypes()), wire.CheckTypeSession)
	for _, name := range append([]string{wire.MaintenanceType, wire.MaintenanceOrderType}, supported...) {
		filter += fmt.Sprintf(" and Type != %q", name)
	}
	filter = "(" + filter + `) or (Status != "passing" and Status != "warning" and Status != "critical")`
	checks, _, err := c.agent.Health().State(api.HealthAny, (&api.QueryOptions{Filter: filter, AllowStale: true}).WithContext(ctx))
	if err != nil {
		return err
	}
	types := map[string]int{}
	var odd []string
	for _, check := range checks {
		if check.Status != "" && !wire.ValidStatus(check.Status) {
			odd = append(odd, check.CheckID+" on "+check.Node)
		} else {
			types[check.Type]++
		}
	}
	if len(odd) > 0 {
		c.add(Differs, "checks with an unknown status: "+some(odd), "DNS omits their instances, unless the status differs only in case from passing or warning",
			"make the program that writes them use passing, warning or critical")
	}
	for _, name := range sorted(types) {
		c.addBroken(fmt.Sprintf("%s of the type %s", plural.Count(types[name], "check"), name), "actor-consul agents do not run them. Results reported by other programs are kept",
			"find out what runs them; the supported types are "+strings.Join(supported, ", "))
	}
	if len(checks) == 0 {
		c.add(Fine, "checks", "are all of supported types", "")
	}
	return nil
}

// longestKey is the length beyond which a key does not fit into the line of a request, with the default of
// http_config.max_header_bytes and the headers of an ordinary client.
const longestKey = 60 << 10

func askKeys(ctx context.Context, c *cluster) error {
	keys, _, err := c.agent.KV().Keys("", "", (&api.QueryOptions{AllowStale: true}).WithContext(ctx))
	if err != nil {
		return err
	}
	long := 0
	var slashed []string
	for _, key := range keys {
		if strings.HasPrefix(key, "/") {
			slashed = append(slashed, key)
		}
		if len(key) > longestKey {
			long++
		}
	}
	if len(slashed) > 0 && c.oldAgent {
		c.warn("keys that begin with a slash: "+some(slashed), "a URL such as /v1/kv//app means the key app, so its client would miss the stored value or lock",
			"make their clients omit the slash and copy the keys, or write the slash as %2F")
	}
	if long > 0 {
		c.add(Differs, plural.Count(long, "key")+" longer than 60 KiB", "agents reject requests for them", "set http_config.max_header_bytes")
	}
	c.add(Fine, plural.Count(len(keys), "key"), "kept, with indexes, flags and locks; limits.kv_max_value_size limits values as in Consul", "")
	return nil
}
