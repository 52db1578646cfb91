package endpoint

import (
	"errors"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

func canReadCheck(a acl.Rights, c *wire.HealthCheck) bool {
	return a.Allows(acl.NodeRead(c.Node)) && (c.ServiceName == "" || a.Allows(acl.ServiceRead(c.ServiceName)))
}

func canReadInstance(a acl.Rights, n wire.CheckServiceNode) bool {
	return a.Allows(acl.NodeRead(n.Node.Node)) && a.Allows(acl.ServiceRead(n.Service.Service))
}

// CanReadInstance reports whether HealthServiceNodes shows an instance to a caller with these permissions.
func CanReadInstance(a acl.Rights, n wire.CheckServiceNode) bool { return canReadInstance(a, n) }

// answerChecks fills in a reply with the checks that the caller may read and that match the filter and the node metadata. query
// returns the checks on the nodes with the given metadata.
func answerChecks(env *Env, expr string, nodeMeta map[string]string, reply *wire.IndexedHealthChecks, query func(map[string]string) (uint64, wire.HealthChecks)) error {
	filter, err := compile[*wire.HealthCheck](env, expr)
	if err != nil {
		return err
	}
	reply.Index, reply.HealthChecks = query(nodeMeta)
	allows := unlessReadsCatalog(env, canReadCheck)
	if len(nodeMeta) > 0 && allows != nil { // checks have no node metadata, so the state selects, and the flag is set for all of them
		_, all := query(nil)
		visible(env, &reply.QueryMeta, all, allows)
	}
	reply.HealthChecks = selected(env, &reply.QueryMeta, reply.HealthChecks, allows, filter.condition())
	return nil
}

func nodeOfCheck(c *wire.HealthCheck) string { return c.Node }

// ChecksInState lists the checks in a state.
var ChecksInState = Read[wire.ChecksInStateRequest, wire.IndexedHealthChecks]{"Health.ChecksInState", AnyDC | InReplica, withoutPeers(checksInState)}

func checksInState(env *Env, args *wire.ChecksInStateRequest, reply *wire.IndexedHealthChecks) error {
	err := answerChecks(env, args.Filter, args.NodeMetaFilters, reply, func(nodeMeta map[string]string) (uint64, wire.HealthChecks) {
		if args.State != wire.HealthAny && len(args.NodeMetaFilters) == 0 {
			env.changedWith(state.ChecksInStatus, args.State)
		}
		return env.View.ChecksInState(env.Watch, args.State, nodeMeta)
	})
	if args.State != wire.HealthAny {
		env.noteHiddenCatalog(&reply.QueryMeta)
	}
	sortNear(env, args.Datacenter, &args.Source, reply.HealthChecks, nodeOfCheck)
	return err
}

// NodeChecks lists the checks on a node.
var NodeChecks = Read[wire.NodeSpecificRequest, wire.IndexedHealthChecks]{"Health.NodeChecks", AnyDC | Background | InReplica, withoutPeers(nodeChecks)}

func nodeChecks(env *Env, args *wire.NodeSpecificRequest, reply *wire.IndexedHealthChecks) error {
	return answerChecks(env, args.Filter, nil, reply, func(map[string]string) (uint64, wire.HealthChecks) {
		if _, node := env.View.Node(nil, args.Node); node == nil {
			env.changedWith(state.DeletedNode, args.Node)
		}
		return env.View.NodeChecks(env.Watch, args.Node)
	})
}

// ServiceChecks lists the checks of a service.
var ServiceChecks = Read[wire.ServiceSpecificRequest, wire.IndexedHealthChecks]{"Health.ServiceChecks", AnyDC | InReplica, withPeers(serviceChecks)}

func serviceChecks(env *Env, args *wire.ServiceSpecificRequest, reply *wire.IndexedHealthChecks) error {
	if args.TagFilter {
		return errors.New("Tag filtering is not supported")
	}
	err := answerChecks(env, args.Filter, args.NodeMetaFilters, reply, func(nodeMeta map[string]string) (uint64, wire.HealthChecks) {
		if !env.View.ServiceExists(args.ServiceName) {
			env.changedWith(state.Instances, args.ServiceName)
		}
		return env.catalog().ServiceChecks(env.Watch, args.ServiceName, nodeMeta)
	})
	sortNear(env, args.Datacenter, &args.Source, reply.HealthChecks, nodeOfCheck)
	return err
}

// HealthServiceNodes lists the instances of a service with their nodes and checks. Without a
// HealthFilterType it lists them all, healthy or not.
var HealthServiceNodes = Read[wire.ServiceSpecificRequest, wire.IndexedCheckServiceNodes]{"Health.ServiceNodes", AnyDC | InReplica | Cached, withPeers(healthServiceNodes)}

func healthServiceNodes(env *Env, args *wire.ServiceSpecificRequest, reply *wire.IndexedCheckServiceNodes) error {
	if args.ServiceName == "" {
		return errNoServiceName
	}
	filter, err := compile[wire.CheckServiceNode](env, args.Filter)
	if err != nil {
		return err
	}
	if args.Connect || args.Ingress {
		if err := env.may(acl.ServiceRead(args.ServiceName)); err != nil {
			return err
		}
	}
	var hasTags, healthy func(wire.CheckServiceNode) bool
	switch {
	case args.Connect:
		reply.Index, reply.Nodes = env.catalog().CheckConnectServiceNodes(env.Watch, args.ServiceName)
		if len(reply.Nodes) == 0 {
			env.changedWith(state.LostInstances, args.ServiceName)
		}
	case args.Ingress && args.PeerName != "": // gateways are not exported
	case args.Ingress && args.ServiceKind == wire.ServiceKindAPIGateway:
		reply.Index, reply.Nodes = env.View.CheckAPIGatewayNodes(env.Watch, args.ServiceName)
	case args.Ingress:
		reply.Index, reply.Nodes = env.View.CheckIngressServiceNodes(env.Watch, args.ServiceName)
	default:
		var tags []string
		tags, hasTags = withTags(env, args.Tags(), func(n wire.CheckServiceNode) []string { return n.Service.Tags })
		reply.Index, reply.Nodes = env.catalog().CheckServiceTagNodes(env.Watch, args.ServiceName, tags)
		if len(reply.Nodes) == 0 {
			env.changedWith(state.Instances, args.ServiceName)
		}
	}
	if args.HealthFilterType != wire.HealthFilterNone {
		healthy = func(n wire.CheckServiceNode) bool { return args.HealthFilterType.Allows(n.Checks) }
	}
	if args.MergeCentralConfig {
		for i := range reply.Nodes {
			reply.Nodes[i].Service = withCentralConfig(env, &reply.QueryMeta, reply.Nodes[i].Service)
		}
	}
	reply.Nodes = selected(env, &reply.QueryMeta, reply.Nodes, canReadInstance, hasTags, healthy,
		withNodeMeta(args.NodeMetaFilters, func(n wire.CheckServiceNode) map[string]string { return n.Node.Meta }), filter.condition())
	sortNear(env, args.Datacenter, &args.Source, reply.Nodes, func(n wire.CheckServiceNode) string { return n.Node.Node })
	return nil
}

// StatusChanges lists the last changes of the status of checks, the newest first. Consul has no such
// method. Each server remembers them since its start.
var StatusChanges = Read[wire.DCSpecificRequest, wire.IndexedStatusChanges]{"Health.StatusChanges", AnyDC, statusChanges}

func statusChanges(env *Env, _ *wire.DCSpecificRequest, reply *wire.IndexedStatusChanges) error {
	reply.Index, reply.Changes = env.View.StatusChanges(env.Watch)
	reply.Changes = visible(env, &reply.QueryMeta, reply.Changes, func(a acl.Rights, c wire.StatusChange) bool {
		return canReadCheck(a, &wire.HealthCheck{Node: c.Node, ServiceName: c.ServiceName})
	})
	return nil
}
