package endpoint

import (
	"fmt"
	"slices"

	"github.com/actor-consul/consul/actors/lib/rules/definition"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// hasAgent reports whether a node has an agent, which keeps its own checks. The rules of this file apply to the other nodes.
func hasAgent(view *state.View, node string) bool {
	return view.StoredCheck(node, wire.SerfCheckID) != nil
}

// displacedBy returns the check that a write would take from a different service, which would then pass by mistake. A check of the
// node still applies to that service.
func displacedBy(view *state.View, c *wire.HealthCheck) *wire.HealthCheck {
	old := view.StoredCheck(c.Node, c.CheckID)
	if old == nil || old.Status == wire.HealthPassing || old.ServiceID == "" || c.ServiceID == "" ||
		identity.Equal(old.ServiceID, c.ServiceID) || hasAgent(view, c.Node) {
		return nil
	}
	return old
}

// AffectsMovedChecks reports whether a write could invalidate the copies that WithMovedChecks adds to a concurrent one.
func AffectsMovedChecks(view *state.View, args wire.Request) bool {
	switch args := args.(type) {
	case *wire.RegisterRequest:
		return len(args.Checks) > 0 && !hasAgent(view, args.Node)
	case *wire.DeregisterRequest:
		return !hasAgent(view, args.Node)
	}
	return false
}

// WithMovedChecks returns a registration with a copy, under its own ID, of each failing check that it takes from another service.
// A registration cannot delete a check, so it updates the copy when that service reports again. The result is valid only while no
// write with the same ClaimedIDs is in flight.
func WithMovedChecks(view *state.View, args *wire.RegisterRequest) *wire.RegisterRequest {
	if !AffectsMovedChecks(view, args) {
		return args
	}
	moved := func(c wire.HealthCheck) *wire.HealthCheck {
		c.CheckID, c.RaftIndex = definition.MovedCheckID(&c, func(string) bool { return false }), wire.RaftIndex{}
		return &c
	}
	all := *args
	all.Checks = slices.Clip(all.Checks)
	for _, c := range args.Checks {
		if old := displacedBy(view, c); old != nil {
			all.Checks = append(all.Checks, moved(*old))
		}
		own := moved(*c)
		if stored := view.StoredCheck(c.Node, own.CheckID); stored != nil && c.ServiceID != "" && identity.Equal(stored.ServiceID, c.ServiceID) {
			own.CheckID = stored.CheckID
			all.Checks = append(all.Checks, own)
		}
	}
	return &all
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
			if old := displacedBy(env.View, &op.Check.Check); old != nil && old.IsCritical() {
				return wire.TxnErrors{{OpIndex: i, What: fmt.Sprintf("check %q is failing for a different service on node %q, which would pass "+
					"without it; choose another check ID, or deregister that check first", old.CheckID, old.Node)}}
			}
		}
	}
	return nil
}
