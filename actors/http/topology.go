package http

import (
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/messages/wire"
)

// The routes under /v1/internal/ui that describe the connections between services.
var (
	uiTopology = query[wire.ServiceSpecificRequest, wire.IndexedServiceTopology]{
		noConsistencyHeader: true, read: endpoint.ServiceTopology,
		args: func(r *request, args *wire.ServiceSpecificRequest) error {
			kinds := []wire.ServiceKind{wire.ServiceKindTypical, wire.ServiceKindIngressGateway, wire.ServiceKindAPIGateway}
			args.Datacenter, args.ServiceName, args.ServiceKind = r.datacenter(), r.pathSuffix, wire.ServiceKind(r.param("kind"))
			switch {
			case args.ServiceName == "":
				return newError(http.StatusBadRequest, "Missing service name")
			case !r.has("kind"):
				return newError(http.StatusBadRequest, "Missing service kind")
			case !slices.Contains(kinds, args.ServiceKind):
				return newError(http.StatusBadRequest, fmt.Sprintf("Unsupported service kind %q", args.ServiceKind))
			}
			return nil
		},
		show: func(r *request, reply *wire.IndexedServiceTopology) (*answer, error) {
			return jsonAnswer(reply.Response(r.datacenter())), nil
		},
	}.handle

	// uiMesh returns all mesh services and their connections. Consul has no such route.
	uiMesh = query[wire.ServiceSpecificRequest, wire.IndexedMeshMap]{
		read: endpoint.MeshMap, cacheable: true, encodingName: encodedAs("mesh"), noConsistencyHeader: true,
		args: func(r *request, args *wire.ServiceSpecificRequest) error {
			args.Datacenter, args.ServiceName = r.datacenter(), r.param("service")
			return nil
		},
		show: func(_ *request, reply *wire.IndexedMeshMap) (*answer, error) {
			shown := *reply.MeshMap
			shown.Services = orEmpty(shown.Services)
			return jsonAnswer(&shown), nil
		},
	}.list()

	// uiGatewayServices summarizes a gateway's services, including those without instances.
	uiGatewayServices = query[wire.ServiceSpecificRequest, wire.IndexedServiceDump]{
		noConsistencyHeader: true, read: endpoint.GatewayServiceDump,
		args: func(r *request, args *wire.ServiceSpecificRequest) error {
			if r.pathSuffix == "" {
				return errNoGateway
			}
			args.Datacenter, args.ServiceName = r.datacenter(), r.pathSuffix
			return nil
		},
		show: func(r *request, reply *wire.IndexedServiceDump) (*answer, error) {
			hosts := func(service string) (names []string) {
				for _, domain := range r.api.cfg.Facts.Domains {
					names = append(names, strings.TrimSuffix(service+".ingress."+r.datacenter()+"."+domain, "."))
				}
				return names
			}
			return jsonAnswer(orEmpty(wire.SummarizeBehindGateway(reply.Dump, hosts))), nil
		},
	}.handle

	uiGatewayIntentions = query[wire.IntentionQueryRequest, wire.IndexedIntentions]{
		noConsistencyHeader: true, read: endpoint.GatewayIntentions,
		args: func(r *request, args *wire.IntentionQueryRequest) error {
			if r.pathSuffix == "" {
				return errNoGateway
			}
			args.Datacenter = r.datacenter()
			args.Match = &wire.IntentionMatch{Type: "destination", Entries: []wire.IntentionMatchEntry{{Name: r.pathSuffix}}}
			return nil
		},
	}.list()

	// uiExportedServices lists the services exported to a cluster peer.
	uiExportedServices = query[wire.ServiceDumpRequest, wire.IndexedServiceList]{
		noConsistencyHeader: true, read: endpoint.ExportedServicesForPeer,
		args: func(r *request, args *wire.ServiceDumpRequest) error {
			args.Datacenter, args.PeerName = r.datacenter(), r.param("peer")
			return nil
		},
		show: func(r *request, reply *wire.IndexedServiceList) (*answer, error) {
			list := []*wire.ListedService{}
			for _, s := range reply.Services {
				list = append(list, &wire.ListedService{ServiceSummary: wire.ServiceSummary{Name: s.Name, Datacenter: r.datacenter()}})
			}
			return jsonAnswer(list), nil
		},
	}.handle
)

var errNoGateway = newError(http.StatusBadRequest, "Missing gateway name")
