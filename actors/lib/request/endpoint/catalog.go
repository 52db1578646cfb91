package endpoint

import (
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

// The errors of requests without a required argument. Clients match the texts.
var (
	errNoNode        = errors.New("Must provide node")
	errNoServiceName = errors.New("Must provide service name")
)

// ListNodes lists the nodes of the catalog.
var ListNodes = Read[wire.DCSpecificRequest, wire.IndexedNodes]{"Catalog.ListNodes", AnyDC | InReplica, withoutPeers(listNodes)}

func listNodes(env *Env, args *wire.DCSpecificRequest, reply *wire.IndexedNodes) error {
	filter, err := compile[*wire.Node](env, args.Filter)
	if err != nil {
		return err
	}
	allows, forState := unlessReadsCatalog(env, canReadNode), args.NodeMetaFilters
	if allows != nil { // the metadata of a hidden node must not decide ResultsFilteredByACLs
		forState = nil
	}
	reply.Index, reply.Nodes = env.View.Nodes(env.Watch, forState)
	if unmodified(&args.QueryOptions, &reply.QueryMeta) {
		reply.Nodes = nil
		return nil
	}
	reply.Nodes = selected(env, &reply.QueryMeta, reply.Nodes, allows,
		withNodeMeta(args.NodeMetaFilters, func(n *wire.Node) map[string]string { return n.Meta }), filter.condition())
	sortNear(env, args.Datacenter, &args.Source, reply.Nodes, func(n *wire.Node) string { return n.Node })
	return nil
}

func canReadNode(a acl.Rights, n *wire.Node) bool { return a.Allows(acl.NodeRead(n.Node)) }

func canReadService(a acl.Rights, s *wire.NodeService) bool {
	return a.Allows(acl.ServiceRead(s.Service))
}

// ListServices lists the names of services with their tags.
var ListServices = Read[wire.DCSpecificRequest, wire.IndexedServices]{"Catalog.ListServices", AnyDC | InReplica | Cached, withoutPeers(listServices)}

func listServices(env *Env, args *wire.DCSpecificRequest, reply *wire.IndexedServices) error {
	filter, err := compile[*wire.ServiceNode](env, args.Filter)
	if err != nil {
		return err
	}
	reply.Index, reply.Services = selectedServices(env, &reply.QueryMeta, args.NodeMetaFilters, filter)
	if unmodified(&args.QueryOptions, &reply.QueryMeta) {
		reply.Services = nil
		return nil
	}
	return nil
}

// selectedServices is like selected for the names and tags of services. These need service:read only, while the other fields of an
// instance also need node:read. Without that, the conditions see only the instance's name, kind and tags.
func selectedServices(env *Env, meta *wire.QueryMeta, nodeMeta map[string]string, filter *Filter[*wire.ServiceNode]) (uint64, wire.Services) {
	if filter == nil && (len(nodeMeta) == 0 || env.readsCatalog()) {
		index, services := env.View.Services(env.Watch, nodeMeta)
		if len(nodeMeta) == 0 {
			env.changedWith(state.ServiceNames, "")
		}
		if all := len(services); !env.readsCatalog() {
			maps.DeleteFunc(services, func(name string, _ []string) bool { return !env.allows(acl.ServiceRead(name)) })
			env.noteFiltered(meta, all-len(services))
		}
		return index, services
	}
	if env.readsCatalog() {
		return env.View.ServicesWhere(env.Watch, nodeMeta, filter.Match)
	}
	return env.View.ServicesWhere(env.Watch, nil, func(s *wire.ServiceNode) bool {
		if !env.allows(acl.ServiceRead(s.ServiceName)) {
			env.noteFiltered(meta, 1)
			return false
		}
		if !env.allows(acl.NodeRead(s.Node)) {
			env.noteFiltered(meta, 1)
			s = &wire.ServiceNode{ServiceName: s.ServiceName, ServiceKind: s.ServiceKind, ServiceTags: s.ServiceTags}
		}
		return wire.SatisfiesMeta(s.NodeMeta, nodeMeta) && filter.Match(s)
	})
}

// ServiceList lists the names of services.
var ServiceList = Read[wire.DCSpecificRequest, wire.IndexedServiceList]{"Catalog.ServiceList", AnyDC, withoutPeers(serviceList)}

func serviceList(env *Env, args *wire.DCSpecificRequest, reply *wire.IndexedServiceList) error {
	idx, services := selectedServices(env, &reply.QueryMeta, args.NodeMetaFilters, nil)
	reply.Index = idx
	for _, name := range slices.Sorted(maps.Keys(services)) {
		reply.Services = append(reply.Services, wire.ServiceName{Name: name})
	}
	return nil
}

// ServiceNodes lists the instances of a service with their nodes.
var ServiceNodes = Read[wire.ServiceSpecificRequest, wire.IndexedServiceNodes]{"Catalog.ServiceNodes", AnyDC | InReplica | Cached, withPeers(serviceNodes)}

func serviceNodes(env *Env, args *wire.ServiceSpecificRequest, reply *wire.IndexedServiceNodes) error {
	if args.ServiceName == "" && args.ServiceAddress == "" {
		return errNoServiceName
	}
	filter, err := compile[*wire.ServiceNode](env, args.Filter)
	if err != nil {
		return err
	}
	var hasTags func(*wire.ServiceNode) bool
	switch {
	case args.Connect:
		reply.Index, reply.ServiceNodes = env.catalog().ConnectServiceNodes(env.Watch, args.ServiceName)
		if len(reply.ServiceNodes) == 0 {
			env.changedWith(state.LostInstances, args.ServiceName)
		}
	case args.ServiceAddress != "" && args.PeerName == "":
		reply.Index, reply.ServiceNodes = env.View.ServiceAddressNodes(env.Watch, args.ServiceAddress)
		env.noteHiddenCatalog(&reply.QueryMeta)
	default:
		var tags []string
		tags, hasTags = withTags(env, args.Tags(), func(s *wire.ServiceNode) []string { return s.ServiceTags })
		reply.Index, reply.ServiceNodes = env.catalog().ServiceNodes(env.Watch, args.ServiceName, tags)
		env.changedWith(state.Instances, args.ServiceName)
	}
	if args.MergeCentralConfig {
		for _, s := range reply.ServiceNodes { // they were made for this reply
			s.ServiceProxy = withCentralConfig(env, &reply.QueryMeta, &wire.NodeService{Kind: s.ServiceKind, Service: s.ServiceName, Proxy: s.ServiceProxy}).Proxy
		}
	}
	reply.ServiceNodes = selected(env, &reply.QueryMeta, reply.ServiceNodes, func(a acl.Rights, s *wire.ServiceNode) bool {
		return a.Allows(acl.NodeRead(s.Node)) && a.Allows(acl.ServiceRead(s.ServiceName)) && (!args.Connect || a.Allows(acl.ServiceRead(args.ServiceName)))
	}, hasTags, withNodeMeta(args.NodeMetaFilters, func(s *wire.ServiceNode) map[string]string { return s.NodeMeta }), filter.condition())
	sortNear(env, args.Datacenter, &args.Source, reply.ServiceNodes, func(s *wire.ServiceNode) string { return s.Node })
	return nil
}

// NodeServices returns a node with its services by ID.
var NodeServices = Read[wire.NodeSpecificRequest, wire.IndexedNodeServices]{"Catalog.NodeServices", AnyDC | InReplica, withPeers(nodeServices)}

func nodeServices(env *Env, args *wire.NodeSpecificRequest, reply *wire.IndexedNodeServices) error {
	if args.Node == "" {
		return errNoNode
	}
	filter, err := compile[*wire.NodeService](env, args.Filter)
	if err != nil {
		return err
	}
	idx, ns := env.catalog().NodeServices(env.Watch, args.Node)
	reply.Index = idx
	if ns == nil {
		env.missingNode(args.Node)
		return nil
	}
	if !env.allows(acl.NodeRead(ns.Node.Node)) {
		env.noteFiltered(&reply.QueryMeta, 1)
		return nil
	}
	all := len(ns.Services)
	maps.DeleteFunc(ns.Services, func(_ string, s *wire.NodeService) bool { return !env.allows(acl.ServiceRead(s.Service)) })
	env.noteFiltered(&reply.QueryMeta, all-len(ns.Services))
	maps.DeleteFunc(ns.Services, func(_ string, s *wire.NodeService) bool { return !filter.Match(s) })
	reply.NodeServices = ns
	return nil
}

// missingNode sets LastChange for an answer about a node that does not exist. It does not if
// the name could also be the beginning of an ID.
func (env *Env) missingNode(name string) {
	if strings.Trim(name, "0123456789abcdefABCDEF-") != "" {
		env.changedWith(state.DeletedNode, name)
	}
}

// NodeServiceList returns a node with its services in a list.
var NodeServiceList = Read[wire.NodeSpecificRequest, wire.IndexedNodeServiceList]{"Catalog.NodeServiceList", AnyDC | Background | InReplica, withoutPeers(nodeServiceList)}

func nodeServiceList(env *Env, args *wire.NodeSpecificRequest, reply *wire.IndexedNodeServiceList) error {
	if args.Node == "" {
		return errNoNode
	}
	filter, err := compile[*wire.NodeService](env, args.Filter)
	if err != nil {
		return err
	}
	idx, ns := env.View.NodeServiceList(env.Watch, args.Node)
	reply.Index = idx
	if ns == nil {
		env.missingNode(args.Node)
		return nil
	}
	if !env.allows(acl.NodeRead(ns.Node.Node)) {
		env.noteFiltered(&reply.QueryMeta, 1)
		return nil
	}
	if args.MergeCentralConfig {
		for i, s := range ns.Services {
			ns.Services[i] = withCentralConfig(env, &reply.QueryMeta, s)
		}
	}
	ns.Services = selected(env, &reply.QueryMeta, ns.Services, canReadService, filter.condition())
	reply.NodeServices = *ns
	return nil
}

// GatewayServices lists the services that can be reached through a gateway of the mesh.
var GatewayServices = Read[wire.ServiceSpecificRequest, wire.IndexedGatewayServices]{"Catalog.GatewayServices", AnyDC, gatewayServices}

func gatewayServices(env *Env, args *wire.ServiceSpecificRequest, reply *wire.IndexedGatewayServices) error {
	if args.ServiceName == "" {
		return errNoServiceName
	}
	filter, err := compile[*wire.GatewayService](env, args.Filter)
	if err != nil {
		return err
	}
	if err := env.may(acl.ServiceRead(args.ServiceName)); err != nil {
		return err
	}
	reply.Index, reply.Services = env.View.GatewayServices(env.Watch, args.ServiceName)
	reply.Services = selected(env, &reply.QueryMeta, reply.Services, canReadGatewayService, filter.condition())
	return nil
}

func canReadGatewayService(a acl.Rights, s *wire.GatewayService) bool {
	return a.Allows(acl.ServiceRead(s.Service.Name))
}
