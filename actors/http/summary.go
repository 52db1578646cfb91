package http

import (
	"net/http"

	"github.com/actor-consul/consul/actors/http/ui"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/render"
	"github.com/actor-consul/consul/actors/lib/rules/servicehealth"
	"github.com/actor-consul/consul/messages/wire"
)

// The routes below /v1/internal/ui, which answer with all that a list of services or nodes shows.
var (
	uiServices = query[wire.ServiceDumpRequest, wire.IndexedNodesWithGateways]{
		read: endpoint.ServiceDump, cacheable: true, encodingName: encodedAs("summaries"), tenancy: refusePartition, noConsistencyHeader: true,
		args: func(r *request, args *wire.ServiceDumpRequest) error {
			switch args.Datacenter, args.PeerName = r.datacenter(), r.param("peer"); {
			case args.PeerName == wire.WildcardName:
				args.Form, args.PeerName = wire.DumpImports, "" // without a peer, the reply has all imports
			case r.flag("health"):
				args.Form, args.Brief = wire.DumpHealth, r.wantsBriefs()
			default:
				args.Form, args.Brief = wire.DumpSummaries, r.wantsBriefs()
			}
			return nil
		},
		show: func(r *request, reply *wire.IndexedNodesWithGateways) (*answer, error) {
			if r.param("peer") == wire.WildcardName {
				byPeer := map[string]wire.CheckServiceNodes{}
				for _, n := range reply.ImportedNodes {
					byPeer[n.Service.PeerName] = append(byPeer[n.Service.PeerName], n)
				}
				return jsonAnswer(byPeer), nil
			}
			if r.wantsBriefs() {
				return jsonAnswer(servicehealth.ListBriefs(reply, r.flag("health"))), nil
			}
			return jsonAnswer(orEmpty(servicehealth.ListDump(reply, r.flag("health")))), nil
		},
	}.list()

	uiNodes = query[wire.DCSpecificRequest, wire.IndexedNodeDump]{
		read: endpoint.NodeDump, args: datacenterArgs, cacheable: true, encodingName: encodedAs("node infos"), tenancy: refusePartition, noConsistencyHeader: true,
	}.list()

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
			return jsonAnswer(render.NodeInfo(reply.Dump[0])), nil
		},
	}.handle
)

// uiOverview answers how many nodes, services and checks are healthy.
var uiOverview = query[wire.DCSpecificRequest, wire.CatalogSummary]{
	plainErrors: true, read: endpoint.CatalogOverview, args: datacenterArgs, tenancy: refusePartition,
	show: replyAsJSON[wire.CatalogSummary],
}.handle

func (r *request) wantsBriefs() bool { return ui.FromPage(r.Context()) || r.flag("brief") }

// pageParam returns a parameter that only pages can set, and that is therefore not part of the API.
func (r *request) pageParam(name string) string {
	if !ui.FromPage(r.Context()) {
		return ""
	}
	return r.param(name)
}
