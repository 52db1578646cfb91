package endpoint

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/hashicorp/go-uuid"

	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// Register puts a node, services and checks into the catalog.
var Register = Write[wire.RegisterRequest, struct{}]{
	"Catalog.Register", AnyDC, wire.RegisterRequestType, prepareRegister, resultErr[struct{}],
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
			return false, fmt.Errorf("%w: %w", wire.ErrServiceMeta, err)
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
		if err := wire.ValidateCheck(check); err != nil {
			return false, err
		}
		if !identity.Equal(check.Node, args.Node) {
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
	if err := admitRegistration(env, args); err != nil {
		return false, err
	}
	return !env.View.HasRegistration(WithMovedChecks(env.View, args)), nil
}

// admitRegistration keeps fields that an older server would drop out of the log.
func admitRegistration(env *Env, args *wire.RegisterRequest) (err error) {
	args.ComparePorts = args.Service != nil && comparesPorts(env, args.Node, args.Service)
	if args.Service != nil {
		err = admitPorts(env, args.Service)
	}
	for _, c := range args.Checks {
		err = cmp.Or(err, admitCheck(env, c))
	}
	return err
}

// checkNewNames checks the names of the objects that the catalog does not have yet.
func checkNewNames(env *Env, args *wire.RegisterRequest) error {
	err := checkNewNode(env, args.Node)
	if args.Service != nil {
		err = cmp.Or(err, checkNewService(env, args.Node, args.Service))
	}
	for _, c := range args.Checks {
		err = cmp.Or(err, checkNewCheck(env, c))
	}
	return err
}

func checkNewNode(env *Env, name string) error {
	if known := env.View.StoredNode(name); known != nil {
		return nil
	}
	return wire.CheckName("node name", name)
}

func checkNewService(env *Env, node string, s *wire.NodeService) error {
	switch known := env.View.StoredService(node, s.ID); {
	case known == nil:
		return cmp.Or(wire.CheckName("service ID", s.ID), wire.CheckName("service name", s.Service))
	case known.Service != s.Service:
		return wire.CheckName("service name", s.Service)
	default:
		return nil
	}
}

func checkNewCheck(env *Env, c *wire.HealthCheck) error {
	if known := env.View.StoredCheck(c.Node, c.CheckID); known != nil {
		return nil
	}
	return wire.CheckDerivedName("check ID", c.CheckID)
}

func checkNode(args *wire.RegisterRequest) error {
	if args.PeerName != "" {
		return wire.ErrPeerName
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
	s.ID = cmp.Or(s.ID, s.Service)
	s.FillDefaultPorts()
	if s.Connect.HasToken() { // keep it out of the raft log
		s.Connect = s.Connect.WithoutTokens()
	}
	if err := wire.ValidateInstance(s); !errors.Is(err, wire.ErrServiceMeta) { // the state rejects that, with Consul's text
		return err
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

// Deregister removes a service, a check or a node from the catalog.
var Deregister = Write[wire.DeregisterRequest, struct{}]{
	"Catalog.Deregister", AnyDC, wire.DeregisterRequestType, prepareDeregister, resultErr[struct{}],
}

func prepareDeregister(env *Env, args *wire.DeregisterRequest, _ *struct{}) (bool, error) {
	if args.Node == "" {
		return false, errNoNode
	}
	if args.PeerName != "" {
		return false, wire.ErrPeerName
	}
	if err := mayDeregister(env, args); err != nil {
		return false, err
	}
	return true, nil
}
