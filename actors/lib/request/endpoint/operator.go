package endpoint

import (
	"errors"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

// CoordinateListNodes lists the coordinates of all nodes.
var CoordinateListNodes = Read[wire.DCSpecificRequest, wire.IndexedCoordinates]{"Coordinate.ListNodes", AnyDC, coordinateListNodes}

func coordinateListNodes(env *Env, _ *wire.DCSpecificRequest, reply *wire.IndexedCoordinates) error {
	reply.Index, reply.Coordinates = env.View.Coordinates(env.Watch)
	reply.Coordinates = visible(env, &reply.QueryMeta, reply.Coordinates, func(a acl.Rights, c *wire.Coordinate) bool { return a.Allows(acl.NodeRead(c.Node)) })
	return nil
}

// CoordinateNode lists the coordinates of a node.
var CoordinateNode = Read[wire.NodeSpecificRequest, wire.IndexedCoordinates]{"Coordinate.Node", AnyDC, coordinateNode}

func coordinateNode(env *Env, args *wire.NodeSpecificRequest, reply *wire.IndexedCoordinates) error {
	if err := env.may(acl.NodeRead(args.Node)); err != nil {
		return err
	}
	reply.Index, reply.Coordinates = env.View.NodeCoordinates(env.Watch, args.Node)
	env.changedWith(state.NodeCoordinate, args.Node)
	return nil
}

// CheckCoordinateUpdate returns an error unless the caller may update the coordinate of a
// node, and reports whether the node exists. The coordinate actor of the leader does the rest.
func CheckCoordinateUpdate(env *Env, node string) (known bool, err error) {
	if err := mayWriteNode(env, node); err != nil {
		return false, err
	}
	_, found := env.View.Node(nil, node)
	return found != nil, nil
}

// AutopilotGetConfiguration returns the autopilot configuration.
var AutopilotGetConfiguration = Read[wire.DCSpecificRequest, wire.AutopilotConfig]{"Operator.AutopilotGetConfiguration", AnyDC, autopilotGetConfiguration}

func autopilotGetConfiguration(env *Env, _ *wire.DCSpecificRequest, reply *wire.AutopilotConfig) error {
	if err := env.may(acl.OperatorRead); err != nil {
		return err
	}
	_, config := env.View.AutopilotConfig(env.Watch)
	if config == nil {
		return errors.New("autopilot config not initialized yet")
	}
	*reply = *config
	return nil
}

// AutopilotSetConfiguration replaces the autopilot configuration. The reply is false if the
// index of a check-and-set has prevented that.
var AutopilotSetConfiguration = Write[wire.AutopilotSetConfigRequest, bool]{
	"Operator.AutopilotSetConfiguration", AnyDC, wire.AutopilotRequestType,
	func(env *Env, _ *wire.AutopilotSetConfigRequest, _ *bool) (bool, error) {
		err := env.may(acl.OperatorWrite)
		return err == nil, err
	},
	resultBool,
}

// OperatorUsage counts the nodes and services of the catalog.
var OperatorUsage = Read[wire.OperatorUsageRequest, wire.Usage]{"Operator.Usage", AnyDC, operatorUsage}

func operatorUsage(env *Env, args *wire.OperatorUsageRequest, reply *wire.Usage) error {
	if err := env.may(acl.OperatorRead); err != nil {
		return err
	}
	idx, usage := env.View.ServiceUsage(env.Watch)
	reply.Index = idx
	reply.Usage = map[string]*wire.ServiceUsage{args.Datacenter: &usage}
	return nil
}

// FeatureGates lists the feature gates of this server's release.
var FeatureGates = Read[wire.DCSpecificRequest, wire.IndexedFeatureGates]{"Operator.FeatureGates", AnyDC, featureGates}

func featureGates(env *Env, _ *wire.DCSpecificRequest, reply *wire.IndexedFeatureGates) error {
	if err := env.may(acl.OperatorRead); err != nil {
		return err
	}
	reply.Index, reply.Gates = wire.FeatureGateIndex, wire.FeatureGates()
	return nil
}
