package endpoint

import (
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/rules/servicehealth"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

// NodeInfo returns a node with its services and checks.
var NodeInfo = Read[wire.NodeSpecificRequest, wire.IndexedNodeDump]{"Internal.NodeInfo", AnyDC | InReplica, withPeers(nodeInfo)}

func nodeInfo(env *Env, args *wire.NodeSpecificRequest, reply *wire.IndexedNodeDump) error {
	idx, dump := env.catalog().NodeInfo(env.Watch, args.Node)
	if len(dump) == 0 {
		env.changedWith(state.DeletedNode, args.Node)
	}
	reply.Index, reply.Dump = idx, visibleDump(env, &reply.QueryMeta, dump, nil)
	return nil
}

// NodeDump returns all nodes with their services and checks.
var NodeDump = Read[wire.DCSpecificRequest, wire.IndexedNodeDump]{"Internal.NodeDump", AnyDC, withPeers(nodeDump)}

func nodeDump(env *Env, args *wire.DCSpecificRequest, reply *wire.IndexedNodeDump) error {
	filter, err := compile[*wire.NodeInfo](env, args.Filter)
	if err != nil {
		return err
	}
	idx, dump := env.catalog().NodeDump(env.Watch)
	reply.Index, reply.Dump = idx, visibleDump(env, &reply.QueryMeta, dump, filter)
	if args.PeerName == "" {
		idx, dump = env.View.Imported("").NodeDump(env.Watch)
		reply.Index, reply.ImportedDump = max(reply.Index, idx), visibleImports(env, &reply.QueryMeta, dump, filter)
	}
	return nil
}

// visibleDump returns the nodes that the caller may read, without their hidden services and checks, if they then match the filter.
// It changes the dump, which was made for this request alone.
func visibleDump(env *Env, meta *wire.QueryMeta, dump wire.NodeDump, filter *Filter[*wire.NodeInfo]) wire.NodeDump {
	canRead := unlessReadsCatalog(env, func(a acl.Rights, n *wire.NodeInfo) bool { return a.Allows(acl.NodeRead(n.Node)) })
	for _, n := range dump {
		if canRead != nil && canRead(env.rights(), n) {
			n.Services = visible(env, meta, n.Services, canReadService)
			n.Checks = visible(env, meta, n.Checks, canReadCheck)
		}
	}
	return selected(env, meta, dump, canRead, filter.condition())
}

// ServiceDump returns every instance of every service with its node and checks, or the smaller form that the request names.
var ServiceDump = Read[wire.ServiceDumpRequest, wire.IndexedNodesWithGateways]{"Internal.ServiceDump", AnyDC, withPeers(serviceDump)}

func serviceDump(env *Env, args *wire.ServiceDumpRequest, reply *wire.IndexedNodesWithGateways) error {
	err := dumpInstances(env, args, reply)
	if err == nil && args.Form == wire.DumpHealth && args.Filter == "" && args.PeerName == "" && !args.UseServiceKind {
		addMinimums(env, reply)
	}
	switch {
	case args.Brief:
		*reply = wire.IndexedNodesWithGateways{Briefs: servicehealth.ListBriefs(reply, args.Form == wire.DumpHealth), QueryMeta: reply.QueryMeta}
	case args.Form == wire.DumpSummaries, args.Form == wire.DumpHealth:
		*reply = wire.IndexedNodesWithGateways{Summaries: servicehealth.ListDump(reply, args.Form == wire.DumpHealth), QueryMeta: reply.QueryMeta}
	case args.Form == wire.DumpImports:
		reply.Nodes, reply.Gateways = nil, nil
	}
	return err
}

func dumpInstances(env *Env, args *wire.ServiceDumpRequest, reply *wire.IndexedNodesWithGateways) error {
	filter, err := compile[wire.CheckServiceNode](env, args.Filter)
	if err != nil {
		return err
	}
	var kind *wire.ServiceKind
	if args.UseServiceKind {
		kind = &args.ServiceKind
	}
	switch {
	case args.Form == wire.DumpImports && env.readsCatalog(): // otherwise, a hidden instance sets ResultsFilteredByACLs
		reply.Index = env.View.WatchCatalog(env.Watch)
	case args.Form != "" && args.PeerName == "" && kind == nil: // summaries do not depend on the order
		reply.Index, reply.Nodes = env.View.WatchCatalog(env.Watch), env.View.UnsortedDump()
	default:
		reply.Index, reply.Nodes = env.catalog().ServiceDump(env.Watch, kind)
	}
	reply.Nodes = selected(env, &reply.QueryMeta, reply.Nodes, unlessReadsCatalog(env, canReadInstance), filter.condition())
	if args.PeerName != "" {
		return nil
	}
	if kind == nil {
		index, imported := env.View.Imported("").ServiceDump(env.Watch, nil)
		reply.Index, reply.ImportedNodes = max(reply.Index, index), visibleImports(env, &reply.QueryMeta, imported, filter)
	}
	index, gateways := env.View.AllGatewayServices(env.Watch)
	reply.Index = max(reply.Index, index)
	reply.Gateways = visible(env, &reply.QueryMeta, gateways, canReadGatewayService)
	return nil
}

// CatalogOverview counts the nodes, services and checks by their health.
var CatalogOverview = Read[wire.DCSpecificRequest, wire.CatalogSummary]{"Internal.CatalogOverview", AnyDC, catalogOverview}

func catalogOverview(env *Env, _ *wire.DCSpecificRequest, reply *wire.CatalogSummary) error {
	if err := env.may(acl.OperatorRead); err != nil {
		return err
	}
	_, dump := env.View.NodeDump(env.Watch)
	*reply = *wire.Overview(dump)
	return nil
}
