package migration

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/overrides"
	"github.com/actor-consul/consul/messages/wire"
)

// aclDefaults is the part of /v1/agent/self that holds an agent's default policies.
type aclDefaults struct {
	ServerMode             bool
	ACLsEnabled            bool
	DefaultIntentionPolicy string
	ACLResolverSettings    struct{ ACLDefaultPolicy string }
}

// checkACLDefaults reports what follows from the queried agent's default policies.
func checkACLDefaults(ctx context.Context, c *cluster) error {
	if c.allCurrent() {
		return nil
	}
	options := (&api.QueryOptions{}).WithContext(ctx)
	var self struct{ DebugConfig aclDefaults }
	if _, err := c.agent.Raw().Query("/v1/agent/self", &self, options); err != nil {
		return nil // the topic "agent" reports it
	}
	agent := self.DebugConfig
	denies := agent.ACLsEnabled && agent.ACLResolverSettings.ACLDefaultPolicy == "deny"
	if agent.ACLsEnabled && agent.ACLResolverSettings.ACLDefaultPolicy == "allow" && !c.serversCurrent {
		c.add(Differs, "ACLs with the default policy allow", "a server does not start unless its configuration sets acl.default_policy",
			`make sure that the servers' files have acl { default_policy = "allow" }; `+"`consul validate` checks that")
	}
	switch {
	case c.clientsCurrent:
	case agent.ACLsEnabled, agent.DefaultIntentionPolicy == "deny":
		c.add(Differs, "client agents without acl.enabled, acl.default_policy or default_intention_policy",
			"they enforce the servers' settings: under default deny, their proxies need intentions, and their /v1/agent endpoints need tokens",
			"add the missing intentions and tokens, "+
				"or set default_intention_policy, acl.enabled and acl.default_policy on those agents to the values that they use today")
	case !agent.ServerMode && c.oldAgent && c.serversHaveACLs(options):
		c.mayRefuse = true
		c.add(Differs, "ACLs are enabled on the servers, but not on the queried agent",
			"it will enforce the servers' default policies, for its proxies and its /v1/agent endpoints", "run this check against a server too")
	}
	if !denies {
		return nil
	}
	return reportMeshGuards(c, options)
}

// serversHaveACLs returns false if the members cannot be read, which their own topic reports.
func (c *cluster) serversHaveACLs(options *api.QueryOptions) bool {
	var members []*api.AgentMember
	_, err := c.agent.Raw().Query("/v1/agent/members", &members, options)
	c.filtered = false
	return err == nil && slices.ContainsFunc(members, func(m *api.AgentMember) bool { return m.IsConsulServer() && m.ACLMode() == api.ACLModeEnabled })
}

// reportMeshGuards lists the services with settings that need mesh:write, or that a shared proxy rejects, under default deny.
func reportMeshGuards(c *cluster, options *api.QueryOptions) error {
	const advice = `give mesh = "write" to the tokens that `
	var nodes []catalogNode
	if _, err := c.agent.Raw().Query("/v1/internal/ui/nodes", &nodes, options); err != nil {
		return err
	}
	reportSharedPorts(c, nodes)
	if registered := guardedRegistrations(nodes); len(registered) > 0 {
		c.mayRefuse = true
		c.add(Differs, "mesh gateways, intercepted addresses or Envoy overrides in registrations: "+some(sorted(registered)),
			"they stay, but a new instance needs mesh:write, and so does one whose agent has left gracefully",
			advice+"register them, such as a Nomad gateway's workload identity or the Kubernetes injector's role")
	}
	var entries []*api.ServiceConfigEntry
	if _, err := c.agent.Raw().Query("/v1/config/"+api.ServiceDefaults, &entries, options); err != nil {
		return err
	}
	configured := map[string]bool{}
	for _, e := range entries {
		if e != nil && isGuardedEntry(e) {
			configured[e.Name] = true
		}
	}
	if len(configured) > 0 {
		c.add(Differs, "destinations, DialedDirectly or Envoy overrides in service-defaults: "+some(sorted(configured)),
			"they stay, but adding or changing one needs mesh:write", advice+"write these entries")
	}
	return nil
}

func isGuardedEntry(e *api.ServiceConfigEntry) bool {
	lambda := slices.ContainsFunc(e.EnvoyExtensions, func(x api.EnvoyExtension) bool { return x.Name == api.BuiltinAWSLambdaExtension })
	return lambda || e.Destination != nil || e.TransparentProxy != nil && e.TransparentProxy.DialedDirectly || len(overrides.InEntry(e)) > 0
}

// catalogNode is the relevant part of a node in /v1/internal/ui/nodes.
type catalogNode struct {
	Node     string
	Services []struct {
		Kind            api.ServiceKind
		Service         string
		TaggedAddresses map[string]json.RawMessage
		Proxy           wire.ConnectProxyConfig
		Connect         struct{ Native bool }
	}
}

// guardedRegistrations returns the names of the services that have an instance with a guarded setting.
func guardedRegistrations(nodes []catalogNode) map[string]bool {
	names := map[string]bool{}
	for _, node := range nodes {
		for _, s := range node.Services {
			intercepted := s.TaggedAddresses[wire.TaggedAddressClusterIP] != nil && (s.Kind == api.ServiceKindConnectProxy || s.Connect.Native)
			if s.Kind == api.ServiceKindMeshGateway || intercepted || s.Proxy.TransparentProxy.DialedDirectly || len(overrides.InProxy(&s.Proxy)) > 0 {
				names[s.Service] = true
			}
		}
	}
	return names
}
