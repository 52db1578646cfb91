package supervisor

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"

	"github.com/cespare/xxhash/v2"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/statusrpc"
)

// sharedSettings returns the settings that must be equal on all servers, because a request's result would otherwise depend on which
// server handles it. It returns nil on a client agent.
func (b *builder) sharedSettings() []statusrpc.Setting {
	c := &b.cfg
	if !c.Server {
		return nil
	}
	policies := map[bool]string{false: "allow", true: "deny"}
	denies, intentions := c.ACL.Enabled && !c.ACL.DefaultAllow(), "the ACL default"
	if c.HTTP.DenyIntentions != denies {
		intentions = policies[c.HTTP.DenyIntentions]
	}
	all := []statusrpc.Setting{
		{Key: "acl.enabled", Value: strconv.FormatBool(c.ACL.Enabled)},
		{Key: "connect.enabled", Value: strconv.FormatBool(c.Connect.Enabled)},
		{Key: "default_intention_policy", Value: intentions},
		{Key: "limits.quotas", Value: describeQuotas(b.invoker.Quotas())},
		{Key: "limits.service_max_meta", Value: strconv.Itoa(c.Services.ServiceMaxMeta)},
		{Key: "peering.enabled", Value: strconv.FormatBool(c.Peering)},
		{Key: "primary_datacenter", Value: cmp.Or(c.Node.PrimaryDatacenter, c.Node.Datacenter)},
	}
	if c.ACL.Enabled {
		all = append(all,
			statusrpc.Setting{Key: "acl.default_policy", Value: policies[denies]},
			statusrpc.Setting{Key: "acl.enable_key_list_policy", Value: strconv.FormatBool(c.ACL.KeyListPolicy)},
			statusrpc.Setting{Key: "connect.shared_routing_requires_mesh_write", Value: strconv.FormatBool(c.Connect.GuardSharedRouting)},
		)
	}
	return all
}

// describeQuotas returns a checksum, which reveals no key prefix or service name. The order of the quotas does not matter.
func describeQuotas(q *messages.Quotas) string {
	var lines []string
	if q.StateMaxBytes != 0 {
		lines = append(lines, strconv.Itoa(q.StateMaxBytes))
	}
	for _, kv := range q.KV {
		lines = append(lines, fmt.Sprintf("key %q %d %d", kv.Prefix, kv.MaxBytes, kv.MaxKeys))
	}
	for _, s := range q.Services {
		lines = append(lines, fmt.Sprintf("service %q %d %d", s.Name, s.MaxBytes, s.MaxInstances))
	}
	if len(lines) == 0 {
		return "none"
	}
	slices.Sort(lines)
	return fmt.Sprintf("checksum %08x", uint32(xxhash.Sum64String(fmt.Sprint(lines))))
}
