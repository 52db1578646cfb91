package peering

import (
	"maps"
	"strconv"
	"strings"

	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// This file converts this cluster's instances for export to a peer.

// proxySuffix is the suffix of the name under which a peer receives the mesh gateways, as an exported service's proxies.
const proxySuffix = "-sidecar-proxy"

// exportedInstances returns a service's instances without their local mesh settings.
func exportedInstances(all wire.CheckServiceNodes) (exported wire.CheckServiceNodes) {
	for _, n := range all {
		if n.Service.Kind != wire.ServiceKindTypical {
			continue
		}
		s := *n.Service
		s.Proxy, s.Connect, s.TaggedAddresses = wire.ConnectProxyConfig{}, wire.ServiceConnect{}, withoutVirtual(s.TaggedAddresses)
		exported = append(exported, wire.CheckServiceNode{Node: n.Node, Service: &s, Checks: overallCheck(n, &s)})
	}
	return exported
}

// withoutVirtual returns tagged addresses without the virtual IP, which is meaningless in another cluster.
func withoutVirtual(addresses map[string]wire.ServiceAddress) map[string]wire.ServiceAddress {
	addresses = maps.Clone(addresses)
	if delete(addresses, wire.TaggedAddressVirtualIP); len(addresses) == 0 {
		return nil
	}
	return addresses
}

// overallCheck returns a single check for s, with the instance's worst status. Check names and outputs stay private.
func overallCheck(of wire.CheckServiceNode, s *wire.NodeService) wire.HealthChecks {
	if len(of.Checks) == 0 {
		return nil
	}
	status := wire.HealthPassing
	for _, c := range of.Checks {
		if c.Status != wire.HealthPassing && status != wire.HealthCritical {
			status = knownStatus(c.Status)
		}
	}
	return wire.HealthChecks{{Node: of.Node.Node, CheckID: s.ID + ":overall-check", Name: "overall-check", Status: status, ServiceID: s.ID, ServiceName: s.Service}}
}

// knownStatus maps any unknown status to critical. Consul sends "maintenance", which no query would filter out.
func knownStatus(status string) string {
	if status == wire.HealthPassing || status == wire.HealthWarning {
		return status
	}
	return wire.HealthCritical
}

// origin names this cluster for a peer.
type origin struct{ peer, datacenter, trustDomain string }

// meta returns what the peer's proxies need to connect to a service: the SNI that a mesh gateway routes by, and the acceptable
// identities. For HTTP that is the gateway's, because it terminates TLS.
func (o origin) meta(s wire.ExportedService) *wire.PeeringServiceMeta {
	id := func(service string) string { return identity.Local(service).ID(o.trustDomain, o.datacenter).String() }
	meta := &wire.PeeringServiceMeta{
		SNI:      []string{identity.Local(s.Name).ExportedSNI(o.peer, o.trustDomain)},
		SpiffeID: []string{id(s.Name), identity.GatewayID(o.trustDomain, o.datacenter).String()},
		Protocol: s.Protocol,
	}
	if !strings.HasPrefix(s.Protocol, "http") && s.Protocol != "grpc" {
		for _, target := range s.Targets {
			meta.SpiffeID = append(meta.SpiffeID, id(target))
		}
	}
	return meta
}

// proxies returns the mesh gateways as the proxies of a service, or none if the service is not in the mesh.
func (o origin) proxies(s wire.ExportedService, gateways wire.CheckServiceNodes) (all wire.CheckServiceNodes) {
	if s.Protocol == "" {
		return nil
	}
	meta := o.meta(s)
	for i, g := range gateways {
		instance := "-instance-" + strconv.Itoa(i)
		proxy := &wire.NodeService{
			Kind: wire.ServiceKindConnectProxy, Service: s.Name + proxySuffix, ID: s.Name + proxySuffix + instance,
			Address: g.Service.Address, Port: g.Service.Port, SocketPath: g.Service.SocketPath, TaggedAddresses: withoutVirtual(g.Service.TaggedAddresses),
			Weights: g.Service.Weights,
			Proxy:   wire.ConnectProxyConfig{DestinationServiceName: s.Name, DestinationServiceID: s.Name + instance},
			Connect: wire.ServiceConnect{PeerMeta: meta},
		}
		all = append(all, wire.CheckServiceNode{Node: g.Node, Service: proxy, Checks: overallCheck(g, proxy)})
	}
	return all
}
