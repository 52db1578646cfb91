package endpoint

import (
	"fmt"

	"github.com/actor-consul/consul/messages/definition"
	"github.com/actor-consul/consul/messages/lib/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// displacedBy returns the check that a write would take from a different service, which would then pass. A check of the node still
// applies to that service. A node with an agent is exempt, because the agent keeps its own checks.
func displacedBy(env *Env, c *wire.HealthCheck) *wire.HealthCheck {
	old := env.View.StoredCheck(c.Node, c.CheckID)
	if old == nil || old.ServiceID == "" || c.ServiceID == "" || identity.Equal(old.ServiceID, c.ServiceID) ||
		env.View.StoredCheck(c.Node, wire.SerfCheckID) != nil {
		return nil
	}
	return old
}

// movedChecks returns the copies that keep each service's latest result under its own ID, if services share a check ID. A registration
// cannot delete a check, so it also updates an existing copy.
func movedChecks(env *Env, checks wire.HealthChecks) (copies wire.HealthChecks) {
	moved := func(c wire.HealthCheck) *wire.HealthCheck {
		c.CheckID, c.RaftIndex = definition.MovedCheckID(&c, func(string) bool { return false }), wire.RaftIndex{}
		return &c
	}
	for _, c := range checks {
		if old := displacedBy(env, c); old != nil {
			copies = append(copies, moved(*old))
		}
		if c.ServiceID == "" || env.View.StoredCheck(c.Node, wire.SerfCheckID) != nil {
			continue
		}
		own := moved(*c)
		if stored := env.View.StoredCheck(c.Node, own.CheckID); stored != nil && stored.ServiceID == c.ServiceID {
			copies = append(copies, own)
		}
	}
	return copies
}

// keepFailingChecks rejects a transaction that would take a failing check from its service, because a transaction writes only what it
// lists. It stops at the first deregistration, which may remove that check.
func keepFailingChecks(env *Env, ops wire.TxnOps) wire.TxnErrors {
	for i, op := range ops {
		switch {
		case op == nil:
		case op.Node != nil && deletes(op.Node.Verb), op.Service != nil && deletes(op.Service.Verb), op.Check != nil && deletes(op.Check.Verb):
			return nil
		case op.Check != nil && op.Check.Verb != wire.CatalogGet:
			if old := displacedBy(env, &op.Check.Check); old != nil && old.IsCritical() {
				return wire.TxnErrors{{OpIndex: i, What: fmt.Sprintf("check %q is failing for a different service on node %q, which would pass "+
					"without it; choose another check ID, or deregister that check first", old.CheckID, old.Node)}}
			}
		}
	}
	return nil
}
