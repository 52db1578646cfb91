package endpoint

import (
	"errors"
	"fmt"
	"maps"
	"strings"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages/wire"
)

// A write to the catalog needs the permission for the object that it writes and for the object that it replaces or deletes. The
// catalog ignores case in names and IDs while ACL rules do not, so the existing object is always looked up and its stored name is used.

// ErrIDTaken is wrapped by the errors of IDTaken.
var ErrIDTaken = wire.NewErrorAfter(`(Permission denied.*: )?the \w+ ID "" `, "has a different owner in the catalog")

// The errors for an ID that the node does not have.
var (
	ErrUnknownService = wire.NewError("Unknown service ID")
	ErrUnknownCheck   = wire.NewError("Unknown check ID")
)

// IDTaken explains a denied write of a "service" or "check" that is allowed except for the object that it would replace. Agents
// then remove that object from their node.
func IDTaken(kind, id string) error { return fmt.Errorf("the %s ID %q %w", kind, id, ErrIDTaken) }

// IsIDTaken reports whether err, which may come from a server, wraps IDTaken for this object.
func IsIDTaken(err error, kind, id string) bool {
	return errors.Is(err, ErrIDTaken) && strings.HasSuffix(err.Error(), IDTaken(kind, id).Error())
}

// mayRegister returns an error unless the caller may write everything that args change, and the service of every service
// check exists.
func mayRegister(env *Env, args *wire.RegisterRequest) error {
	if err := mayRename(env, args.ID, args.Node); err != nil {
		return err
	}
	nodeDenied := mayWriteNode(env, args.Node)
	if nodeDenied != nil {
		if known := env.View.StoredNode(args.Node); known == nil || !args.SkipNodeUpdate && changesNode(args, known) {
			return nodeDenied
		}
		args.SkipNodeUpdate = true // the entry must not undo a change to the node that is applied before it
	}
	if args.Service != nil {
		if err := mayPutService(env, args.Node, args.Service); err != nil {
			return err
		}
	}
	for _, check := range args.Checks {
		service := env.View.StoredService(args.Node, check.ServiceID)
		var err error
		switch {
		case check.ServiceID == "":
			err = nodeDenied
		case args.Service != nil && args.Service.ID == check.ServiceID:
		case service == nil:
			err = fmt.Errorf("%w '%s' for check ID '%s'", ErrUnknownService, check.ServiceID, check.CheckID)
		default:
			err = mayWriteService(env, service)
		}
		if err != nil {
			return err
		}
		if err := mayTakeCheckID(env, args.Node, check); err != nil {
			return err
		}
	}
	return nil
}

// changesNode reports whether args describe the node differently than the catalog does.
func changesNode(args *wire.RegisterRequest, n *wire.Node) bool {
	return args.ID != n.ID || args.Address != n.Address || args.Datacenter != n.Datacenter ||
		!maps.Equal(args.TaggedAddresses, n.TaggedAddresses) || !maps.Equal(args.NodeMeta, n.Meta) ||
		args.Locality != nil && (n.Locality == nil || *args.Locality != *n.Locality)
}

// mayWriteNode returns an error unless the caller may write a node, under the given name and under its stored name.
func mayWriteNode(env *Env, name string) error {
	if known := env.View.StoredNode(name); known != nil && known.Node != name {
		return env.may(acl.NodeWrite(name), acl.NodeWrite(known.Node))
	}
	return env.may(acl.NodeWrite(name))
}

// mayRename returns an error if the ID belongs to a different node that the caller may not write. Renaming removes that node and
// its services. A renamed agent whose token covers only its new name is denied until the leader has renamed its node.
func mayRename(env *Env, id, name string) error {
	if id == "" {
		return nil
	}
	named := env.View.StoredNode(name)
	if _, owner := env.View.NodeByID(nil, id); owner != nil && owner != named {
		return env.may(acl.NodeWrite(owner.Node))
	}
	return nil
}

// mayWriteService returns an error unless the caller may write a service. A proxy receives the traffic of its destination, so it
// also requires write access to the destination.
func mayWriteService(env *Env, s *wire.NodeService) error {
	if s.Kind == wire.ServiceKindConnectProxy {
		return env.may(acl.ServiceWrite(s.Service), acl.ServiceWrite(s.Proxy.DestinationServiceName))
	}
	return env.may(acl.ServiceWrite(s.Service))
}

// mayPutService returns an error unless the caller may write a service and the service that it replaces.
func mayPutService(env *Env, node string, s *wire.NodeService) error {
	if err := mayWriteService(env, s); err != nil {
		return err
	}
	if existing := env.View.StoredService(node, s.ID); existing != nil {
		if err := mayWriteService(env, existing); err != nil {
			return fmt.Errorf("%w: %w", err, IDTaken("service", s.ID))
		}
	}
	if err := mayClaimInService(env, node, s); err != nil {
		return err
	}
	return mayOverrideInProxy(env, node, s)
}

// mayTakeCheckID returns an error unless the caller may write the check that has the ID of c now, and may use that ID.
func mayTakeCheckID(env *Env, node string, c *wire.HealthCheck) error {
	if wire.ReservedCheckID(c) {
		if err := mayWriteNode(env, node); err != nil {
			return err
		}
	}
	if existing := env.View.StoredCheck(node, c.CheckID); existing != nil {
		if err := mayWriteStoredCheck(env, existing); err != nil {
			return fmt.Errorf("%w: %w", err, IDTaken("check", c.CheckID))
		}
	}
	return nil
}

// mayWriteStoredCheck returns an error unless the caller may write the owner of a check in the catalog. It does not rely on
// ServiceName, which is stale after the instance has been registered under a different name.
func mayWriteStoredCheck(env *Env, c *wire.HealthCheck) error {
	if service := env.View.StoredService(c.Node, c.ServiceID); c.ServiceID != "" && service != nil {
		return env.may(acl.ServiceWrite(service.Service))
	}
	return mayWriteNode(env, c.Node)
}

// mayDeregister returns an error unless the caller may write the node, or the service that the request is about.
func mayDeregister(env *Env, args *wire.DeregisterRequest) error {
	denied := mayWriteNode(env, args.Node)
	switch {
	case denied == nil:
		return nil
	case args.ServiceID != "":
		s := env.View.StoredService(args.Node, args.ServiceID)
		if s == nil {
			return fmt.Errorf("%w '%s'", ErrUnknownService, args.ServiceID)
		}
		return env.may(acl.ServiceWrite(s.Service))
	case args.CheckID != "":
		c := env.View.StoredCheck(args.Node, args.CheckID)
		if c == nil {
			return fmt.Errorf("%w '%s'", ErrUnknownCheck, args.CheckID)
		}
		if c.ServiceID != "" {
			return mayWriteStoredCheck(env, c)
		}
	}
	return denied
}

// mayWriteServiceOp returns an error unless the caller may write the service of an operation and the one that has its ID now.
func mayWriteServiceOp(env *Env, op *wire.TxnServiceOp) error {
	if !deletes(op.Verb) {
		return mayPutService(env, op.Node, &op.Service)
	}
	if err := mayWriteService(env, &op.Service); err != nil {
		return err
	}
	if op.Service.ID == "" { // deleting the service without an ID also deletes the node's checks
		return mayWriteNode(env, op.Node)
	}
	if existing := env.View.StoredService(op.Node, op.Service.ID); existing != nil {
		return env.may(acl.ServiceWrite(existing.Service))
	}
	return nil
}

// mayWriteCheckOp returns an error unless the caller may write the check of an operation, its service, and the check that has
// its ID now.
func mayWriteCheckOp(env *Env, c *wire.HealthCheck) error {
	var err error
	switch service := env.View.StoredService(c.Node, c.ServiceID); {
	case c.ServiceID == "":
		err = mayWriteNode(env, c.Node)
	case service == nil: // an earlier operation may create it, and is authorized itself
		err = env.may(acl.ServiceWrite(c.ServiceName))
	default:
		err = env.may(acl.ServiceWrite(c.ServiceName), acl.ServiceWrite(service.Service))
	}
	if err != nil {
		return err
	}
	return mayTakeCheckID(env, c.Node, c)
}

func deletes(verb wire.CatalogOp) bool {
	return verb == wire.CatalogDelete || verb == wire.CatalogDeleteCAS
}
