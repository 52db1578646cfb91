package local

import (
	"slices"
	"strings"
	"time"

	"github.com/actor-consul/consul/actors/lib/healthtag"
	"github.com/actor-consul/consul/messages/lib/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// observedStatus returns the status that the agent reports if the registration's token cannot. It disregards failures that a bad token
// or a server outage has caused, which would otherwise remove running services from a whole fleet.
func (s *state) observedStatus(c *check, at time.Time) string {
	return s.observe(c, at, map[string]bool{})
}

// observe follows local aliases. seen holds the services that it has already visited.
func (s *state) observe(c *check, at time.Time, seen map[string]bool) string {
	switch {
	case c.def.Status != wire.HealthCritical:
	case at.Before(c.deniedUpdate.expires) && !at.Before(c.expires):
		return c.deniedUpdate.status
	case !c.isAlias():
	case c.run.AliasNode != "" && !identity.Equal(c.run.AliasNode, s.node.Node):
		if !strings.HasPrefix(c.def.Output, "Aliased check") { // the target is unreadable
			return wire.HealthPassing
		}
	case seen[c.run.AliasService]:
		return wire.HealthPassing
	case c.run.AliasService == "" || s.services[c.run.AliasService] != nil:
		seen[c.run.AliasService] = true
		worst := wire.HealthPassing
		for _, target := range slices.Concat(s.checksOf(c.run.AliasService), s.checksOf("")) {
			if status := s.observe(target, at, seen); healthtag.Worse(status, worst) {
				worst = status
			}
		}
		return worst
	}
	return c.def.Status
}

// recordDeniedUpdate records that a TTL check's service is still sending updates, although its token is no longer accepted.
func (s *state) recordDeniedUpdate(c *check, status string, at time.Time) {
	if c.run != nil && c.run.TTL > 0 {
		next := *c
		next.deniedUpdate = reportedResult{status: status, expires: at.Add(c.run.TTL)}
		s.setCheck(&next)
	}
}
