package local

import (
	"slices"
	"strings"
	"time"

	"github.com/actor-consul/consul/actors/lib/rules/healthtag"
	"github.com/actor-consul/consul/messages/identity"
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
	case at.Before(c.heartbeats.DeniedUntil) && !at.Before(c.expires):
		return c.heartbeats.DeniedStatus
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
		for _, target := range s.aliasTargets(c) {
			if status := s.observe(target, at, seen); healthtag.Worse(status, worst) {
				worst = status
			}
		}
		return worst
	}
	return c.def.Status
}

// aliasTargets returns the checks on this agent whose worst status an alias check takes.
func (s *state) aliasTargets(c *check) []*check {
	if !c.isAlias() || c.run.AliasNode != "" && !identity.Equal(c.run.AliasNode, s.node.Node) {
		return nil
	}
	return slices.Concat(s.checksOf(c.run.AliasService), s.checksOf(""))
}

// heartbeats tracks the updates of a TTL check beyond the end of their token. It is saved with the check's result.
type heartbeats struct {
	Sender       string    `json:",omitempty"` // the token digest of the last accepted update
	DeniedStatus string    `json:",omitempty"` // of a later update from that sender, or with the registration's token
	DeniedUntil  time.Time `json:",omitzero"`
}

func (s *state) setHeartbeats(id string, h heartbeats) {
	if c := s.checks[id]; c.heartbeats != h {
		next := *c
		next.heartbeats = h
		s.setCheck(&next)
	}
}

// mayBeRunning reports whether a token or an outage, and not its service, has kept a check critical for its deregistration timeout.
func (s *state) mayBeRunning(checkID string, at time.Time) bool {
	c := s.checks[checkID]
	if c == nil || c.run == nil {
		return false
	}
	h := c.heartbeats
	return s.observedStatus(c, at) != wire.HealthCritical ||
		h.DeniedStatus != wire.HealthCritical && at.Before(h.DeniedUntil.Add(c.run.DeregisterCriticalServiceAfter))
}
