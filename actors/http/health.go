package http

import (
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/messages/wire"
)

// The routes below /v1/health: https://developer.hashicorp.com/consul/api-docs/health.
var (
	healthNode = query[wire.NodeSpecificRequest, wire.IndexedHealthChecks]{
		read: endpoint.NodeChecks, args: nodeArgs, show: showChecks, cacheable: true, encodingName: encodedAs("checks"),
	}.handle

	healthChecks = query[wire.ServiceSpecificRequest, wire.IndexedHealthChecks]{
		read: endpoint.ServiceChecks, show: showChecks, cacheable: true, encodingName: encodedAs("checks"),
		args: func(r *request, args *wire.ServiceSpecificRequest) error {
			err := serviceArgs(r, args)
			args.ServiceTags, args.TagFilter = nil, false // this route ignores ?tag
			return err
		},
	}.handle

	// healthChanges answers with the last changes of checks. Consul has no such route.
	healthChanges = query[wire.DCSpecificRequest, wire.IndexedStatusChanges]{
		read: endpoint.StatusChanges, noConsistencyHeader: true, args: datacenterArgs, tenancy: refusePartition,
		show: func(_ *request, reply *wire.IndexedStatusChanges) (*answer, error) {
			return jsonAnswer(append([]wire.StatusChange{}, reply.Changes...)), nil
		},
	}.handle

	healthState = query[wire.ChecksInStateRequest, wire.IndexedHealthChecks]{
		read: endpoint.ChecksInState, show: showChecks, cacheable: true, encodingName: encodedAs("checks"),
		args: func(r *request, args *wire.ChecksInStateRequest) error {
			if r.pathSuffix == "" {
				return missing("check state")
			}
			args.State = r.pathSuffix
			args.Datacenter = r.datacenter()
			args.Source = r.source()
			args.NodeMetaFilters = r.nodeMeta()
			return nil
		},
	}.handle

	healthService = query[wire.ServiceSpecificRequest, wire.IndexedCheckServiceNodes]{
		plainErrors: true, read: endpoint.HealthServiceNodes, args: serviceArgs, agentCache: true, cacheable: true,
		show: showInstances, encodingName: instancesEncoding,
	}.handle
)

func showChecks(_ *request, reply *wire.IndexedHealthChecks) (*answer, error) {
	return jsonAnswer(mapItems(reply.HealthChecks, checkWithTags)), nil
}

func showInstances(r *request, reply *wire.IndexedCheckServiceNodes) (*answer, error) {
	filter := healthFilter(r)
	shown := make(wire.CheckServiceNodes, 0, len(reply.Nodes))
	for _, n := range reply.Nodes {
		if filter.Allows(n.Checks) {
			shown = append(shown, instanceForAPI(n))
		}
	}
	return jsonAnswer(shown), nil
}

// instanceForAPI returns an instance with empty lists instead of nil.
func instanceForAPI(n wire.CheckServiceNode) wire.CheckServiceNode {
	n.Checks, n.Service = mapItems(n.Checks, checkWithTags), serviceWithTags(n.Service)
	return n
}

// healthFilter returns which instances the client wants. Consul has no ?not-critical: it leaves out the instances that DNS
// leaves out, too.
func healthFilter(r *request) wire.HealthFilterType {
	switch {
	case r.flag("passing"):
		return wire.HealthFilterPassing
	case r.flag("not-critical"):
		return wire.HealthFilterNotCritical
	default:
		return wire.HealthFilterNone
	}
}

// instancesEncoding names the encoding that showInstances makes for a request.
func instancesEncoding(r *request) string {
	switch healthFilter(r) {
	case wire.HealthFilterPassing:
		return "passing instances"
	case wire.HealthFilterNotCritical:
		return "instances that are not critical"
	default:
		return "instances"
	}
}
