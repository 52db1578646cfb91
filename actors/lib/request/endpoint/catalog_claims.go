package endpoint

import (
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// ClaimedIDs returns a key for each node, service and check whose owner a prepared write to the catalog depends on or can change.
// The leader runs writes with a common key one after the other. Otherwise a write could be authorized while an ID is still free, and
// be applied after the write that takes the ID.
func ClaimedIDs(view *state.View, args wire.Request) []string {
	var c claims
	switch args := args.(type) {
	case *wire.RegisterRequest:
		if known := view.StoredNode(args.Node); known == nil || !args.SkipNodeUpdate && changesNode(args, known) {
			c.node(args.Node, args.ID)
		}
		if args.Service != nil {
			c.add("service", args.Node, args.Service.ID)
		}
		for _, check := range WithMovedChecks(view, args).Checks {
			c.check(check)
		}
	case *wire.DeregisterRequest:
		switch {
		case args.ServiceID != "":
			c.add("service", args.Node, args.ServiceID)
			for check := range view.InstanceChecks(args.Node, args.ServiceID) {
				c.add("check", args.Node, check.CheckID)
			}
		case args.CheckID != "":
			c.add("check", args.Node, args.CheckID)
		default:
			c.node(args.Node, "")
			_, checks := view.NodeChecks(nil, args.Node)
			for _, check := range checks {
				c.add("check", args.Node, check.CheckID)
			}
		}
	case *wire.TxnRequest:
		for _, op := range args.Ops {
			c.op(op)
		}
	}
	return c
}

type claims []string

func (c *claims) add(kind, node, id string) {
	*c = append(*c, identity.Fold("\x00"+kind+"\x00"+node+"\x00"+id))
}

func (c *claims) node(name, id string) {
	if c.add("node", name, ""); id != "" {
		c.add("node", "", id)
	}
}

func (c *claims) check(check *wire.HealthCheck) {
	if c.add("check", check.Node, check.CheckID); check.ServiceID != "" {
		c.add("service", check.Node, check.ServiceID)
	}
}

func (c *claims) op(op *wire.TxnOp) {
	switch {
	case op == nil:
	case op.Node != nil:
		c.node(op.Node.Node.Node, op.Node.Node.ID)
	case op.Service != nil:
		c.add("service", op.Service.Node, op.Service.Service.ID)
	case op.Check != nil:
		c.check(&op.Check.Check)
	}
}
