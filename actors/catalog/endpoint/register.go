package endpoint

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"strings"

	"github.com/hashicorp/go-uuid"

	"github.com/actor-consul/consul/actors/catalog/acl"
	"github.com/actor-consul/consul/messages/wire"
)

// Register puts a node, services and checks into the catalog.
var Register = Write[wire.RegisterRequest, struct{}]{
	"Catalog.Register", wire.RegisterRequestType, prepareRegister, resultErr[struct{}],
}

func prepareRegister(env *Env, args *wire.RegisterRequest, _ *struct{}) (bool, error) {
	if err := checkNode(args); err != nil {
		return false, err
	}
	args.Datacenter = strings.ToLower(args.Datacenter) // as agents write it
	if args.Service != nil {
		if err := prepareService(args.Service); err != nil {
			return false, err
		}
		if err := wire.CheckMetaPairs(args.Service.Meta, env.ServiceMaxMeta); err != nil {
			return false, fmt.Errorf("Invalid Service Meta: %w", err)
		}
		args.ManyMeta = wire.CheckMetaPairs(args.Service.Meta, 0) != nil
	}
	if args.Check != nil {
		args.Checks = append(args.Checks, args.Check)
		args.Check = nil
	}
	for _, check := range args.Checks {
		if check == nil {
			return false, errors.New("a check is null")
		}
		prepareCheck(args.Node, check)
		if !strings.EqualFold(check.Node, args.Node) {
			return false, fmt.Errorf("Node '%s' for check '%s' doesn't match register request node '%s'",
				check.Node, check.CheckID, args.Node)
		}
	}
	if err := mayRegister(env, args); err != nil {
		return false, err
	}
	if err := checkNewNames(env, args); err != nil {
		return false, err
	}
	return !env.View.HasRegistration(args), nil
}

// checkNewNames checks the names of what the catalog does not have yet.
func checkNewNames(env *Env, args *wire.RegisterRequest) error {
	if _, known := env.View.Node(nil, args.Node); known == nil {
		if err := wire.CheckName("node name", args.Node); err != nil {
			return err
		}
	}
	if s := args.Service; s != nil {
		if _, known := env.View.NodeService(nil, args.Node, s.ID); known == nil {
			if err := cmp.Or(wire.CheckName("service ID", s.ID), wire.CheckName("service name", s.Service)); err != nil {
				return err
			}
		}
	}
	for _, c := range args.Checks {
		if _, known := env.View.NodeCheck(nil, args.Node, c.CheckID); known == nil {
			if err := wire.CheckName("check ID", c.CheckID); err != nil {
				return err
			}
		}
	}
	return nil
}

func checkNode(args *wire.RegisterRequest) error {
	if args.PeerName != "" {
		return errPeerName
	}
	if args.Node == "" {
		return errNoNode
	}
	if err := checkNodeID(args.ID); err != nil {
		return err
	}
	if args.Address == "" && !args.SkipNodeUpdate {
		return errors.New("Must provide address if SkipNodeUpdate is not set")
	}
	return nil
}

func checkNodeID(id string) error {
	if id == "" {
		return nil
	}
	if _, err := uuid.ParseUUID(id); err != nil {
		return fmt.Errorf("Bad node ID: %w", err)
	}
	return nil
}

func prepareService(s *wire.NodeService) error {
	if err := wire.ValidateService(s); err != nil {
		return err
	}
	if s.ID == "" {
		s.ID = s.Service
	}
	if s.ID != "" && s.Service == "" {
		return errors.New("Must provide service name (Service.Service) when service ID is provided")
	}
	if addr, err := netip.ParseAddr(s.Address); err == nil && addr.IsUnspecified() {
		return errors.New("Invalid service address")
	}
	return nil
}

func prepareCheck(node string, c *wire.HealthCheck) {
	if c.Node == "" {
		c.Node = node
	}
	if c.CheckID == "" {
		c.CheckID = c.Name
	}
	if c.Type == "" {
		c.Type = c.Definition.Type()
	}
}

// mayRegister returns an error unless the caller may write all that args change, and the
// service of every service check exists.
func mayRegister(env *Env, args *wire.RegisterRequest) error {
	if err := mayRename(env, args.ID, args.Node); err != nil {
		return err
	}
	_, known := env.View.Node(nil, args.Node)
	if known == nil || !args.SkipNodeUpdate && changesNode(args, known) {
		if err := env.may(acl.NodeWrite(args.Node)); err != nil {
			return err
		}
	}
	ofNode := func(id string) *wire.NodeService {
		_, service := env.View.NodeService(nil, args.Node, id)
		return service
	}
	if args.Service != nil {
		if err := mayWriteService(env, args.Service); err != nil {
			return err
		}
		if replaced := ofNode(args.Service.ID); replaced != nil {
			if err := mayWriteService(env, replaced); err != nil {
				return err
			}
		}
	}
	for _, check := range args.Checks {
		switch {
		case check.ServiceID == "":
			if err := env.may(acl.NodeWrite(args.Node)); err != nil {
				return err
			}
		case args.Service != nil && args.Service.ID == check.ServiceID:
		case ofNode(check.ServiceID) == nil:
			return fmt.Errorf("Unknown service ID '%s' for check ID '%s'", check.ServiceID, check.CheckID)
		default:
			if err := mayWriteService(env, ofNode(check.ServiceID)); err != nil {
				return err
			}
		}
	}
	return nil
}

// mayRename returns an error if a node with this ID has another name now, and the caller may not write it. A new name
// for its ID removes the node, with its services. An agent that has a new name, and a token for that name only, is
// refused until the leader has renamed its node.
func mayRename(env *Env, id, name string) error {
	if id == "" {
		return nil
	}
	if _, n := env.View.NodeByID(nil, id); n != nil && !strings.EqualFold(n.Node, name) {
		return env.may(acl.NodeWrite(n.Node))
	}
	return nil
}

// mayWriteService returns an error unless the caller may write a service. A proxy gets the traffic of its destination,
// which the caller must be allowed to write, too.
func mayWriteService(env *Env, s *wire.NodeService) error {
	if s.Kind == wire.ServiceKindConnectProxy {
		return env.may(acl.ServiceWrite(s.Service), acl.ServiceWrite(s.Proxy.DestinationServiceName))
	}
	return env.may(acl.ServiceWrite(s.Service))
}

// changesNode reports whether args may change the node. In doubt it returns true, and the
// caller needs the right to write the node. The state decides what really changes.
func changesNode(args *wire.RegisterRequest, n *wire.Node) bool {
	return args.ID != n.ID || args.Address != n.Address || args.Datacenter != n.Datacenter ||
		!maps.Equal(args.TaggedAddresses, n.TaggedAddresses) || !maps.Equal(args.NodeMeta, n.Meta)
}

// Deregister removes a service, a check or a node from the catalog.
var Deregister = Write[wire.DeregisterRequest, struct{}]{
	"Catalog.Deregister", wire.DeregisterRequestType, prepareDeregister, resultErr[struct{}],
}

func prepareDeregister(env *Env, args *wire.DeregisterRequest, _ *struct{}) (bool, error) {
	if args.Node == "" {
		return false, errNoNode
	}
	if args.PeerName != "" {
		return false, errPeerName
	}
	if err := mayDeregister(env, args); err != nil {
		return false, err
	}
	return true, nil
}

func mayDeregister(env *Env, args *wire.DeregisterRequest) error {
	denied := env.may(acl.NodeWrite(args.Node))
	if denied == nil {
		return nil
	}
	service := ""
	switch {
	case args.ServiceID != "":
		_, s := env.View.NodeService(nil, args.Node, args.ServiceID)
		if s == nil {
			return fmt.Errorf("Unknown service ID '%s'", args.ServiceID)
		}
		service = s.Service
	case args.CheckID != "":
		_, c := env.View.NodeCheck(nil, args.Node, args.CheckID)
		if c == nil {
			return fmt.Errorf("Unknown check ID '%s'", args.CheckID)
		}
		service = c.ServiceName
	}
	if service == "" {
		return denied
	}
	return env.may(acl.ServiceWrite(service))
}
