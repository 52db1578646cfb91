package http

import (
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/messages/wire"
)

// The routes below /v1/health: https://developer.hashicorp.com/consul/api-docs/health.
var (
	healthNode = query[wire.NodeSpecificRequest, wire.IndexedHealthChecks]{
		read: endpoint.NodeChecks, args: nodeArgs, cacheable: true, encodingName: encodedAs("checks"),
	}.list()

	healthChecks = query[wire.ServiceSpecificRequest, wire.IndexedHealthChecks]{
		read: endpoint.ServiceChecks, cacheable: true, encodingName: encodedAs("checks"),
		args: func(r *request, args *wire.ServiceSpecificRequest) error {
			err := serviceArgs(r, args)
			args.ServiceTags, args.TagFilter = nil, false // this route ignores ?tag
			return err
		},
	}.list()

	// healthChanges answers with the last changes of checks. Consul has no such route.
	healthChanges = query[wire.DCSpecificRequest, wire.IndexedStatusChanges]{
		read: endpoint.StatusChanges, noConsistencyHeader: true, args: datacenterArgs, tenancy: refusePartition,
		show: func(_ *request, reply *wire.IndexedStatusChanges) (*answer, error) {
			return jsonAnswer(append([]wire.StatusChange{}, reply.Changes...)), nil
		},
	}.handle

	healthState = query[wire.ChecksInStateRequest, wire.IndexedHealthChecks]{
		read: endpoint.ChecksInState, cacheable: true, encodingName: encodedAs("checks"),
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
	}.list()

	healthService = query[wire.ServiceSpecificRequest, wire.IndexedCheckServiceNodes]{
		plainErrors: true, read: endpoint.HealthServiceNodes, args: serviceArgs, agentCache: true, cacheable: true,
		health: healthFilter, encodingName: instancesEncoding,
	}.list()
)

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

// instancesEncoding names the encoding of the instances for a request.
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
