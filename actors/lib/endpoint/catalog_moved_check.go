package endpoint

import (
	"fmt"

	"github.com/actor-consul/consul/messages/lib/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// keepFailingCheck rejects a write that would take a failing check from its service, which would then pass. A node with an agent is
// exempt, because the agent restores its own checks.
func keepFailingCheck(env *Env, c *wire.HealthCheck) error {
	old := env.View.StoredCheck(c.Node, c.CheckID)
	if old == nil || !old.IsCritical() || old.ServiceID == "" || identity.Equal(old.ServiceID, c.ServiceID) ||
		env.View.StoredCheck(c.Node, wire.SerfCheckID) != nil {
		return nil
	}
	return fmt.Errorf("check %q is failing for a different service on node %q, which would pass without it; "+
		"choose another check ID, or deregister that check first", c.CheckID, c.Node)
}

// keepFailingChecks is keepFailingCheck for a transaction, up to its first deregistration, which may remove the old check.
func keepFailingChecks(env *Env, ops wire.TxnOps) wire.TxnErrors {
	for i, op := range ops {
		switch {
		case op == nil:
		case op.Node != nil && deletes(op.Node.Verb), op.Service != nil && deletes(op.Service.Verb), op.Check != nil && deletes(op.Check.Verb):
			return nil
		case op.Check != nil && op.Check.Verb != wire.CatalogGet:
			if err := keepFailingCheck(env, &op.Check.Check); err != nil {
				return wire.TxnErrors{{OpIndex: i, What: err.Error()}}
			}
		}
	}
	return nil
}
