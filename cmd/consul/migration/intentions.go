package migration

import (
	"context"
	"fmt"
	"slices"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh"
	"github.com/actor-consul/consul/actors/lib/mesh/configentry"
	"github.com/actor-consul/consul/messages/wire"
)

// checkIntentions reports the intentions that Envoy enforces differently after the upgrade.
func checkIntentions(ctx context.Context, c *cluster) error {
	options := (&api.QueryOptions{}).WithContext(ctx)
	var stored []*wire.ServiceIntentions
	if _, err := c.agent.Raw().Query("/v1/config/"+wire.IntentionKind, &stored, options); err != nil {
		return err
	}
	var entries []wire.ConfigEntry
	for _, e := range stored {
		if e != nil {
			configentry.NormalizeIntentions(e)
			entries = append(entries, e)
		}
	}
	all := wire.Intentions(entries)
	if len(all) == 0 {
		return nil
	}
	before, policies := len(c.findings), defaultPolicies(c.agent, options)
	for _, deny := range policies {
		for _, o := range mesh.Overrides(all, deny) {
			reportOverride(c, o)
		}
	}
	reportPermissions(c, all)
	if !c.allCurrent() {
		reportUnmatched(c, all, slices.Contains(policies, false))
		reportSpellings(c, all)
	}
	c.intentionsDiffer = len(c.findings) > before
	return nil
}

// defaultPolicies returns whether the agent denies by default, or both possibilities if it does not say.
func defaultPolicies(agent *api.Client, options *api.QueryOptions) (deny []bool) {
	var self struct {
		DebugConfig struct {
			DefaultIntentionPolicy string
			ACLsEnabled            *bool
			ACLResolverSettings    struct{ ACLDefaultPolicy string }
		}
	}
	_, err := agent.Raw().Query("/v1/agent/self", &self, options)
	switch config := self.DebugConfig; {
	case err != nil: // the topic "agent" reports it
	case config.DefaultIntentionPolicy != "":
		return []bool{config.DefaultIntentionPolicy == "deny"}
	case config.ACLsEnabled != nil && !*config.ACLsEnabled:
		return []bool{false}
	case config.ACLResolverSettings.ACLDefaultPolicy != "":
		return []bool{config.ACLResolverSettings.ACLDefaultPolicy == "deny"}
	}
	return []bool{true, false}
}

func reportOverride(c *cluster, o mesh.Override) {
	outcome, change := Differs, "Under default allow, Envoy will admit traffic that it denied"
	if o.Restricts {
		outcome, change = Blocks, "Under default deny, Envoy will deny traffic that it admitted"
	}
	c.add(outcome, "intentions: "+o.Pair(), fmt.Sprintf("%s takes precedence over %s. %s with Consul", o.By, o.Ignored, change),
		fmt.Sprintf("add the source %s to the service-intentions entry of %s, with the access that it should have", o.Ignored.Source(), o.By.DestinationName))
}

// reportPermissions lists the destinations whose permissions match more requests than before.
func reportPermissions(c *cluster, all []*wire.Intention) {
	paths, inverted := map[string]bool{}, map[string]bool{}
	for _, in := range all {
		for _, p := range in.Permissions {
			if p == nil || p.HTTP == nil {
				continue
			}
			if p.HTTP.PathExact+p.HTTP.PathPrefix+p.HTTP.PathRegex != "" {
				paths[in.DestinationName] = true
			}
			if p.Action == api.IntentionActionDeny && slices.ContainsFunc(p.HTTP.Header, func(h api.IntentionHTTPHeaderPermission) bool { return h.Invert && !h.Present }) {
				inverted[in.DestinationName] = true
			}
		}
	}
	if len(paths) > 0 {
		c.add(Differs, "intentions with path permissions: "+some(sorted(paths)), "paths are normalized first, and a deny also matches other spellings, such as //admin", "")
	}
	if len(inverted) > 0 {
		c.add(Differs, "intentions that deny by an inverted header value: "+some(sorted(inverted)), "the deny also matches a request without the header",
			"to keep admitting such requests, add a condition with Present = true for the same header")
	}
}
