package endpoint

import (
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/actor-consul/consul/actors/catalog/acl"
	"github.com/actor-consul/consul/actors/catalog/state"
	"github.com/actor-consul/consul/messages/wire"
)

// The errors of requests without a required argument. Clients match the texts.
var (
	errNoNode        = errors.New("Must provide node")
	errNoServiceName = errors.New("Must provide service name")
)

// ListNodes lists the nodes of the catalog.
var ListNodes = Read[wire.DCSpecificRequest, wire.IndexedNodes]{"Catalog.ListNodes", withoutPeers(listNodes)}

func listNodes(env *Env, args *wire.DCSpecificRequest, reply *wire.IndexedNodes) error {
	filter, err := compile[*wire.Node](env, args.Filter)
	if err != nil {
		return err
	}
	reply.Index, reply.Nodes = env.View.Nodes(env.Watch, args.NodeMetaFilters)
	if unmodified(&args.QueryOptions, &reply.QueryMeta) {
		reply.Nodes = nil
		return nil
	}
	reply.Nodes = filter.slice(reply.Nodes)
	reply.Nodes = visible(env, &reply.QueryMeta, reply.Nodes, canReadNode)
	sortNear(env, args.Datacenter, &args.Source, reply.Nodes, func(n *wire.Node) string { return n.Node })
	return nil
}

func canReadNode(a acl.Rights, n *wire.Node) bool { return a.Allows(acl.NodeRead(n.Node)) }

// ListServices lists the names of services with their tags.
var ListServices = Read[wire.DCSpecificRequest, wire.IndexedServices]{"Catalog.ListServices", withoutPeers(listServices)}

func listServices(env *Env, args *wire.DCSpecificRequest, reply *wire.IndexedServices) error {
	filter, err := compile[*wire.ServiceNode](env, args.Filter)
	if err != nil {
		return err
	}
	if filter == nil {
		reply.Index, reply.Services = env.View.Services(env.Watch, args.NodeMetaFilters)
		if len(args.NodeMetaFilters) == 0 {
			env.changedWith(state.ServiceNames, "")
		}
	} else {
		reply.Index, reply.Services = env.View.ServicesWhere(env.Watch, args.NodeMetaFilters, filter.Match)
	}
	if unmodified(&args.QueryOptions, &reply.QueryMeta) {
		reply.Services = nil
		return nil
	}
	if !env.seesAll() {
		all := len(reply.Services)
		maps.DeleteFunc(reply.Services, func(name string, _ []string) bool { return !env.allows(acl.ServiceRead(name)) })
		env.noteFiltered(&reply.QueryMeta, all-len(reply.Services))
	}
	return nil
}

// ServiceList lists the names of services.
var ServiceList = Read[wire.DCSpecificRequest, wire.IndexedServiceList]{"Catalog.ServiceList", withoutPeers(serviceList)}

func serviceList(env *Env, args *wire.DCSpecificRequest, reply *wire.IndexedServiceList) error {
	idx, services := env.View.Services(env.Watch, args.NodeMetaFilters)
	reply.Index = idx
	if len(args.NodeMetaFilters) == 0 {
		env.changedWith(state.ServiceNames, "")
	}
	for _, name := range slices.Sorted(maps.Keys(services)) {
		reply.Services = append(reply.Services, wire.ServiceName{Name: name})
	}
	reply.Services = visible(env, &reply.QueryMeta, reply.Services, func(a acl.Rights, s wire.ServiceName) bool { return a.Allows(acl.ServiceRead(s.Name)) })
	return nil
}

// ServiceNodes lists the instances of a service with their nodes.
var ServiceNodes = Read[wire.ServiceSpecificRequest, wire.IndexedServiceNodes]{"Catalog.ServiceNodes", withPeers(serviceNodes)}

func serviceNodes(env *Env, args *wire.ServiceSpecificRequest, reply *wire.IndexedServiceNodes) error {
	if args.ServiceName == "" && args.ServiceAddress == "" {
		return errNoServiceName
	}
	filter, err := compile[*wire.ServiceNode](env, args.Filter)
	if err != nil {
		return err
	}
	switch {
	case args.Connect:
		reply.Index, reply.ServiceNodes = env.catalog().ConnectServiceNodes(env.Watch, args.ServiceName)
		if len(reply.ServiceNodes) == 0 {
			env.changedWith(state.LostInstances, args.ServiceName)
		}
	case args.ServiceAddress != "" && args.PeerName == "":
		reply.Index, reply.ServiceNodes = env.View.ServiceAddressNodes(env.Watch, args.ServiceAddress)
	default:
		reply.Index, reply.ServiceNodes = env.catalog().ServiceNodes(env.Watch, args.ServiceName, args.Tags())
		env.changedWith(state.Instances, args.ServiceName)
	}
	if len(args.NodeMetaFilters) > 0 {
		reply.ServiceNodes = slices.DeleteFunc(reply.ServiceNodes, func(s *wire.ServiceNode) bool {
			return !wire.SatisfiesMeta(s.NodeMeta, args.NodeMetaFilters)
		})
	}
	if args.MergeCentralConfig {
		for _, s := range reply.ServiceNodes { // they were made for this reply
			s.ServiceProxy = withCentralConfig(env, &reply.QueryMeta, &wire.NodeService{Kind: s.ServiceKind, Service: s.ServiceName, Proxy: s.ServiceProxy}).Proxy
		}
	}
	reply.ServiceNodes = filter.slice(reply.ServiceNodes)
	reply.ServiceNodes = visible(env, &reply.QueryMeta, reply.ServiceNodes, func(a acl.Rights, s *wire.ServiceNode) bool {
		return a.Allows(acl.NodeRead(s.Node)) && a.Allows(acl.ServiceRead(s.ServiceName))
	})
	sortNear(env, args.Datacenter, &args.Source, reply.ServiceNodes, func(s *wire.ServiceNode) string { return s.Node })
	return nil
}

// NodeServices returns a node with its services by ID.
var NodeServices = Read[wire.NodeSpecificRequest, wire.IndexedNodeServices]{"Catalog.NodeServices", withPeers(nodeServices)}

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
var NodeServiceList = Read[wire.NodeSpecificRequest, wire.IndexedNodeServiceList]{"Catalog.NodeServiceList", withoutPeers(nodeServiceList)}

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
	ns.Services = filter.slice(ns.Services)
	ns.Services = visible(env, &reply.QueryMeta, ns.Services, func(a acl.Rights, s *wire.NodeService) bool { return a.Allows(acl.ServiceRead(s.Service)) })
	reply.NodeServices = *ns
	return nil
}

// GatewayServices lists the services that can be reached through a gateway of the mesh.
var GatewayServices = Read[wire.ServiceSpecificRequest, wire.IndexedGatewayServices]{"Catalog.GatewayServices", gatewayServices}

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
	reply.Services = filter.slice(reply.Services)
	reply.Services = visible(env, &reply.QueryMeta, reply.Services, canReadGatewayService)
	return nil
}

func canReadGatewayService(a acl.Rights, s *wire.GatewayService) bool {
	return a.Allows(acl.ServiceRead(s.Service.Name))
}
