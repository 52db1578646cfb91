package migration

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh"
	"github.com/actor-consul/consul/actors/lib/mesh/match"
	"github.com/actor-consul/consul/messages/wire"
)

// reportUnmatched lists the callers whose requests were allowed by default if they matched no permission, and can now be denied.
// Under default deny, that applies only behind an older client agent, which allows by default unless its own configuration denies.
func reportUnmatched(c *cluster, all []*wire.Intention, defaultAllow bool) {
	if !defaultAllow && c.clientsCurrent {
		return
	}
	destinations := map[string]bool{}
	for _, in := range all {
		if mesh.FallsThrough(in) {
			destinations[in.DestinationName] = true
		}
	}
	for _, destination := range sorted(destinations) {
		for _, rule := range mesh.NewPolicy(mesh.Matching(all, wire.IntentionSource{}, destination), mesh.Settings{}).Rules {
			next := rule.Fallback()
			if next == nil {
				continue
			}
			subject := fmt.Sprintf("requests that match no permission: %s => %s", rule.From, destination)
			advice := fmt.Sprintf(`to keep allowing them, end the permissions of %s with an allow for PathPrefix = "/"`, rule.Intention)
			switch {
			case !defaultAllow:
				c.warn(subject, "they are allowed if the destination's client agent does not deny by default in its own configuration. "+
					fmt.Sprintf("After its upgrade, %s and the servers' default policy apply", next), advice)
			case next.Action == api.IntentionActionDeny && !slices.ContainsFunc(rule.Steps, func(s mesh.Step) bool { return s.Allow }):
				c.add(Blocks, subject, fmt.Sprintf("no permission allows a request, so %s will deny all of them", next), advice)
			default:
				c.warn(subject, fmt.Sprintf("the default policy allowed them. Now %s applies first, and can deny them", next), advice)
			}
		}
	}
}

// reportSpellings lists the permissions whose methods, headers or regular expressions match other requests than before.
func reportSpellings(c *cluster, all []*wire.Intention) {
	wider := map[string]bool{}
	for _, in := range all {
		for i, p := range in.Permissions {
			if err := match.CheckPermissionCharacters(p); err != nil {
				c.warn(fmt.Sprintf("permission %d of the intention %s: %v", i+1, in, err),
					"it is kept, and decides ASCII values as before. For other values, it can deny more or allow less", "correct the permission")
			}
			if p != nil && p.HTTP != nil && matchesMoreSpellings(p) {
				wider[in.DestinationName] = true
			}
		}
	}
	if len(wider) > 0 {
		c.add(Differs, "intentions that restrict by method, header or regular expression: "+some(sorted(wider)),
			"they also match the method in any case, the host in any case and with a port or a trailing dot, "+
				"header names with _ for -, and variants that ^ and $ excluded", "")
	}
}

func matchesMoreSpellings(p *api.IntentionPermission) bool {
	restricts := p.Action != api.IntentionActionAllow || p.JWT != nil
	return restricts && (len(p.HTTP.Methods) > 0 || p.HTTP.PathRegex != "") ||
		slices.ContainsFunc(p.HTTP.Header, func(h api.IntentionHTTPHeaderPermission) bool {
			isHostOrMethod := slices.Contains([]string{"host", ":authority", ":method"}, strings.ToLower(h.Name))
			return (restricts || h.Invert) && (h.Regex != "" || isHostOrMethod || len(match.HeaderAliases(h.Name)) > 0)
		})
}
