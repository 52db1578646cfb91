package http

import (
	"cmp"
	"slices"

	consul "github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/configentry"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages/wire"
)

// exportedServices lists the services that a config entry exports to other clusters:
// https://developer.hashicorp.com/consul/api-docs/exported-services.
// A blocking query waits for another entry, not for other services behind a wildcard.
var exportedServices = query[wire.ConfigEntryQuery, wire.ConfigEntryResponse]{
	plainErrors: true, noConsistencyHeader: true, read: endpoint.ConfigEntryGet,
	args: func(r *request, args *wire.ConfigEntryQuery) error {
		args.Kind, args.Name, args.Datacenter = consul.ExportedServices, "default", r.datacenter()
		return nil
	},
	show: func(r *request, reply *wire.ConfigEntryResponse) (*answer, error) {
		entry, _ := reply.Entry.(*consul.ExportedServicesConfigEntry)
		if entry == nil {
			return jsonAnswer([]string{}), nil
		}
		var all []string
		if slices.ContainsFunc(entry.Services, func(s consul.ExportedService) bool { return s.Name == wire.WildcardName }) {
			var err error
			if all, err = r.exportable(); err != nil {
				return nil, err
			}
		}
		return jsonAnswer(resolveExports(configentry.Exports(entry), all)), nil
	},
}.handle

// importedServices lists the services imported from cluster peers.
var importedServices = query[wire.DCSpecificRequest, wire.IndexedPeeredServiceList]{
	plainErrors: true, noConsistencyHeader: true, read: endpoint.ImportedServices,
	args: func(r *request, args *wire.DCSpecificRequest) error {
		args.Datacenter = r.datacenter()
		return nil
	},
	show: func(_ *request, reply *wire.IndexedPeeredServiceList) (*answer, error) {
		list := []consul.ImportedService{}
		for _, s := range reply.Services {
			list = append(list, consul.ImportedService{Service: s.ServiceName.Name, SourcePeer: s.Peer})
		}
		return jsonAnswer(list), nil
	},
}.handle

// exportable returns the names of the services that a wildcard exports.
func (r *request) exportable() (names []string, err error) {
	args, reply := &wire.ServiceDumpRequest{Datacenter: r.datacenter(), UseServiceKind: true}, new(wire.IndexedNodesWithGateways)
	access := r.access()
	if args.Datacenter == r.api.cfg.Facts.Datacenter {
		access = access.As(acl.Agent(Name)) // the client needs no right to the services
	}
	err = dispatch.Read(r.Context(), access, endpoint.ServiceDump, args, reply)
	for _, n := range reply.Nodes {
		if n.Service.Service != wire.ConsulServiceName {
			names = append(names, n.Service.Service)
		}
	}
	return names, err
}

// resolveExports returns the exported services with their consumers, sorted. all has the services for
// which a wildcard stands.
func resolveExports(exports []consul.ExportedService, all []string) []consul.ResolvedExportedService {
	peers := map[string][]string{}
	for _, export := range exports {
		names := []string{export.Name}
		if export.Name == wire.WildcardName {
			names = all
		}
		for _, name := range names {
			for _, c := range export.Consumers {
				if c.Peer != "" && !slices.Contains(peers[name], c.Peer) {
					peers[name] = append(peers[name], c.Peer)
				}
			}
		}
	}
	resolved := []consul.ResolvedExportedService{}
	for name, consumers := range peers {
		slices.Sort(consumers)
		resolved = append(resolved, consul.ResolvedExportedService{Service: name, Consumers: consul.ResolvedConsumers{Peers: consumers}})
	}
	slices.SortFunc(resolved, func(a, b consul.ResolvedExportedService) int { return cmp.Compare(a.Service, b.Service) })
	return resolved
}
