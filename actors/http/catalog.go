package http

import (
	"cmp"
	"net/http"
	"strings"

	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/rules/definition"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// The routes below /v1/catalog: https://developer.hashicorp.com/consul/api-docs/catalog.
var (
	catalogNodes = query[wire.DCSpecificRequest, wire.IndexedNodes]{
		read: endpoint.ListNodes, args: datacenterArgs, cacheable: true, encodingName: encodedAs("nodes"), tenancy: refusePartition,
	}.list()

	catalogServices = query[wire.DCSpecificRequest, wire.IndexedServices]{
		read: endpoint.ListServices, args: datacenterArgs, agentCache: true, cacheable: true,
		encodingName: func(r *request) string { return "services" + r.pageParam("only") },
		show: func(r *request, reply *wire.IndexedServices) (*answer, error) {
			if reply.Services == nil || r.pageParam("only") == "index" {
				return jsonAnswer(wire.Services{}), nil
			}
			return jsonAnswer(reply.Services), nil
		},
	}.list()

	catalogService = query[wire.ServiceSpecificRequest, wire.IndexedServiceNodes]{
		read: endpoint.ServiceNodes, args: serviceArgs, agentCache: true, cacheable: true, encodingName: encodedAs("service"),
	}.list()

	catalogNode = query[wire.NodeSpecificRequest, wire.IndexedNodeServices]{
		read: endpoint.NodeServices, args: nodeArgs, cacheable: true, encodingName: encodedAs("node"),
		show: func(_ *request, reply *wire.IndexedNodeServices) (*answer, error) {
			if reply.NodeServices == nil {
				return jsonAnswer(reply.NodeServices), nil // null for an unknown node, as in Consul
			}
			return listAnswer(reply, wire.HealthFilterNone), nil
		},
	}.list()

	catalogNodeServices = query[wire.NodeSpecificRequest, wire.IndexedNodeServiceList]{
		read: endpoint.NodeServiceList, cacheable: true, encodingName: encodedAs("node services"),
		args: func(r *request, args *wire.NodeSpecificRequest) error {
			args.MergeCentralConfig = r.flag("merge-central-config")
			return nodeArgs(r, args)
		},
		show: func(_ *request, reply *wire.IndexedNodeServiceList) (*answer, error) {
			if reply.NodeServices.Node == nil {
				return jsonAnswer(&reply.NodeServices), nil
			}
			return listAnswer(reply, wire.HealthFilterNone), nil
		},
	}.list()

	register = command[wire.RegisterRequest, struct{}]{
		write: endpoint.Register, show: answerTrue[wire.RegisterRequest, struct{}],
		args: func(r *request, args *wire.RegisterRequest) error {
			if err := r.decodeRegistration(args); err != nil {
				return err
			}
			r.auditCatalog(args)
			if err := prepareCatalogChecks(append(wire.HealthChecks{args.Check}, args.Checks...)...); err != nil {
				return err
			}
			if args.Service != nil {
				if err := definition.PortRange(args.Service); err != nil {
					return newError(http.StatusBadRequest, "Service."+err.Error())
				}
			}
			args.Datacenter = cmp.Or(strings.ToLower(args.Datacenter), r.api.cfg.Facts.Datacenter)
			r.api.warnAboutNames(args)
			return nil
		},
	}.handle

	deregister = command[wire.DeregisterRequest, struct{}]{
		write: endpoint.Deregister, show: answerTrue[wire.DeregisterRequest, struct{}],
		args: func(r *request, args *wire.DeregisterRequest) error {
			if err := r.decode(args); err != nil {
				return err
			}
			r.auditDeregistration(args)
			args.Datacenter = cmp.Or(strings.ToLower(args.Datacenter), r.api.cfg.Facts.Datacenter)
			return nil
		},
	}.handle
)

// catalogDatacenters lists the datacenters: first that of this agent, then the others by
// distance.
func catalogDatacenters(r *request) (*answer, error) {
	var args wire.DatacentersRequest
	if err := cmp.Or(r.consistencyParams(&args.QueryOptions), r.cacheControl(&args.QueryOptions)); err != nil {
		return nil, err
	}
	var names []string
	meta, err := dispatch.DoCached(r.Context(), r.access(), dispatch.ListDatacenters, &args, &names)
	if err != nil {
		return nil, err
	}
	ans := jsonAnswer(orEmpty(names))
	if args.UseCache {
		ans.header = cacheHeaders(meta.Copied, meta.LastContact)
	}
	return ans, nil
}

// datacenterArgs reads the arguments of a read about a whole datacenter.
func datacenterArgs(r *request, args *wire.DCSpecificRequest) error {
	args.Datacenter = r.datacenter()
	args.Source = r.source()
	args.NodeMetaFilters = r.nodeMeta()
	return nil
}

// serviceArgs reads the arguments of a read about a service.
func serviceArgs(r *request, args *wire.ServiceSpecificRequest) error {
	if r.pathSuffix == "" {
		return missing("service name")
	}
	args.ServiceName = r.pathSuffix
	args.Datacenter = r.datacenter()
	args.Source = r.source()
	args.NodeMetaFilters = r.nodeMeta()
	args.ServiceTags, args.TagFilter = r.query["tag"], r.has("tag")
	args.MergeCentralConfig = r.flag("merge-central-config")
	args.PeerName = r.param("peer")
	return nil
}

// nodeArgs reads the arguments of a read about a node.
func nodeArgs(r *request, args *wire.NodeSpecificRequest) error {
	if r.pathSuffix == "" {
		return missing("node name")
	}
	args.Node = r.pathSuffix
	args.Datacenter = r.datacenter()
	return nil
}

// load returns the published value. It returns nil if published is nil or has no value yet.
func load[T any](published *messages.Published[T]) *T {
	if published == nil {
		return nil
	}
	return published.Load()
}
