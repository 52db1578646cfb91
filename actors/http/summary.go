package http

import (
	"net/http"
	"slices"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/rules/servicehealth"
	"github.com/actor-consul/consul/messages/wire"
)

// The routes below /v1/internal/ui, which answer with all that a list of services or nodes shows.
var (
	uiServices = query[wire.ServiceDumpRequest, wire.IndexedNodesWithGateways]{
		read: endpoint.ServiceDump, cacheable: true, encodingName: summariesEncoding, tenancy: refusePartition, noConsistencyHeader: true,
		args: func(r *request, args *wire.ServiceDumpRequest) error {
			if args.Datacenter = r.datacenter(); r.param("peer") != wire.WildcardName { // without a peer, the reply has all imports
				args.PeerName = r.param("peer")
			}
			return nil
		},
		show: func(r *request, reply *wire.IndexedNodesWithGateways) (*answer, error) {
			if len(reply.Nodes) > 0 && reply.Nodes[0].Service.PeerName != "" { // the request names a peer
				return jsonAnswer(wire.ListImported(reply.Nodes)), nil
			}
			if r.param("peer") == wire.WildcardName {
				byPeer := map[string]wire.CheckServiceNodes{}
				for _, n := range reply.ImportedNodes {
					byPeer[n.Service.PeerName] = append(byPeer[n.Service.PeerName], n)
				}
				return jsonAnswer(byPeer), nil
			}
			if r.flag("health") {
				return jsonAnswer(orEmpty(servicehealth.Summarize(reply.Nodes, reply.Gateways))), nil
			}
			return jsonAnswer(orEmpty(append(wire.ListServices(reply.Nodes, reply.Gateways), wire.ListImported(reply.ImportedNodes)...))), nil
		},
	}.handle

	uiNodes = query[wire.DCSpecificRequest, wire.IndexedNodeDump]{
		read: endpoint.NodeDump, args: datacenterArgs, cacheable: true, encodingName: encodedAs("node infos"), tenancy: refusePartition, noConsistencyHeader: true,
		show: func(_ *request, reply *wire.IndexedNodeDump) (*answer, error) {
			all := slices.Concat(reply.Dump, reply.ImportedDump)
			for i, n := range all {
				all[i] = withLists(n)
			}
			return jsonAnswer(orEmpty(all)), nil
		},
	}.handle

	uiNode = query[wire.NodeSpecificRequest, wire.IndexedNodeDump]{
		read: endpoint.NodeInfo, cacheable: true, tenancy: refusePartition, noConsistencyHeader: true,
		args: func(r *request, args *wire.NodeSpecificRequest) error {
			args.PeerName = r.param("peer")
			return nodeArgs(r, args)
		},
		show: func(_ *request, reply *wire.IndexedNodeDump) (*answer, error) {
			if len(reply.Dump) == 0 {
				return &answer{status: http.StatusNotFound}, nil
			}
			return jsonAnswer(withLists(reply.Dump[0])), nil
		},
	}.handle
)

func summariesEncoding(r *request) string {
	if r.param("peer") == wire.WildcardName {
		return "imported instances"
	}
	if r.flag("health") {
		return "summaries with health"
	}
	return "summaries"
}

// uiOverview answers how many nodes, services and checks are healthy.
var uiOverview = query[wire.DCSpecificRequest, wire.CatalogSummary]{
	plainErrors: true, read: endpoint.CatalogOverview, args: datacenterArgs, tenancy: refusePartition,
	show: replyAsJSON[wire.CatalogSummary],
}.handle

// withLists returns the node with empty lists instead of nil.
func withLists(n *wire.NodeInfo) *wire.NodeInfo {
	shown := *n
	shown.Services, shown.Checks = orEmpty(n.Services), orEmpty(n.Checks)
	return &shown
}
