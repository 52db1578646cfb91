package endpoint

import (
	"cmp"
	"fmt"
	"net/netip"

	"github.com/actor-consul/consul/actors/lib/mesh/discoverychain"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages/wire"
)

// GatewayServiceDump returns every instance of the services behind a gateway of the mesh.
var GatewayServiceDump = Read[wire.ServiceSpecificRequest, wire.IndexedServiceDump]{"Internal.GatewayServiceDump", AnyDC, gatewayServiceDump}

func gatewayServiceDump(env *Env, args *wire.ServiceSpecificRequest, reply *wire.IndexedServiceDump) error {
	if args.ServiceName == "" {
		return fmt.Errorf("Must provide gateway name")
	}
	if err := env.may(acl.ServiceRead(args.ServiceName)); err != nil {
		return err
	}
	index, services := env.View.GatewayServices(env.Watch, args.ServiceName)
	var dump []*wire.ServiceInfo
	for _, s := range services {
		i, instances := env.View.CheckServiceNodes(env.Watch, s.Service.Name)
		index = max(index, i)
		for _, n := range instances {
			dump = append(dump, &wire.ServiceInfo{Node: n.Node, Service: n.Service, Checks: n.Checks, GatewayService: s})
		}
		if len(instances) == 0 {
			dump = append(dump, &wire.ServiceInfo{GatewayService: s})
		}
	}
	reply.Index = index
	reply.Dump = visible(env, &reply.QueryMeta, dump, func(a acl.Rights, s *wire.ServiceInfo) bool {
		return a.Allows(acl.ServiceRead(s.GatewayService.Service.Name)) && (s.Node == nil || a.Allows(acl.NodeRead(s.Node.Node)))
	})
	return nil
}

// ServiceGateways returns the instances of the gateways of a kind through which a service is reachable. Client agents of
// Consul ask for it.
var ServiceGateways = Read[wire.ServiceSpecificRequest, wire.IndexedCheckServiceNodes]{"Internal.ServiceGateways", AnyDC, serviceGateways}

func serviceGateways(env *Env, args *wire.ServiceSpecificRequest, reply *wire.IndexedCheckServiceNodes) error {
	if args.ServiceName == "" {
		return errNoServiceName
	}
	if err := env.may(acl.ServiceRead(args.ServiceName)); err != nil {
		return err
	}
	reply.Index, reply.Nodes = env.View.ServiceGateways(env.Watch, args.ServiceName, args.ServiceKind)
	reply.Nodes = visible(env, &reply.QueryMeta, reply.Nodes, canReadInstance)
	return nil
}

// maxManualVIPs is how many virtual addresses a user may choose for a service.
const maxManualVIPs = 8

// AssignManualVIPs gives a service further virtual addresses, and takes them from other services.
var AssignManualVIPs = Change[wire.ManualVirtualIPsRequest, wire.ServiceVirtualIP, wire.ManualVirtualIPsResponse]{
	"Internal.AssignManualServiceVIPs", AnyDC, wire.UpdateVirtualIPRequestType, prepareManualVIPs,
	func(_ *Env, result any, reply *wire.ManualVirtualIPsResponse) error {
		if err, ok := result.(error); ok {
			return fmt.Errorf("raft apply failed: %w", err)
		}
		*reply, _ = result.(wire.ManualVirtualIPsResponse)
		return nil
	},
}

func prepareManualVIPs(env *Env, args *wire.ManualVirtualIPsRequest, _ *wire.ManualVirtualIPsResponse) (*wire.ServiceVirtualIP, error) {
	if err := env.may(acl.MeshWrite); err != nil {
		return nil, err
	}
	if len(args.ManualVIPs) > maxManualVIPs {
		return nil, fmt.Errorf("cannot associate more than %d manual virtual IPs with the same service", maxManualVIPs)
	}
	for _, text := range args.ManualVIPs {
		if ip, err := netip.ParseAddr(text); err != nil || !ip.Is4() {
			return nil, fmt.Errorf("%.100q is not a valid IPv4 address", text)
		}
	}
	return &wire.ServiceVirtualIP{
		Service:   wire.PeeredServiceName{ServiceName: wire.ServiceName{Name: args.Service}},
		ManualIPs: args.ManualVIPs,
	}, nil
}

// DiscoveryChainGet returns the discovery chain of a service.
var DiscoveryChainGet = Read[wire.DiscoveryChainRequest, wire.DiscoveryChainResponse]{"DiscoveryChain.Get", AnyDC | Cached, discoveryChainGet}

// ErrInvalidChain means that a service's config entries do not fit together. The text is Consul's.
var ErrInvalidChain = wire.NewError("failed to compile discovery chain")

func discoveryChainGet(env *Env, args *wire.DiscoveryChainRequest, reply *wire.DiscoveryChainResponse) (err error) {
	if err := env.may(acl.ServiceRead(args.Name)); err != nil {
		return err
	}
	if args.Name == "" {
		return errNoServiceName
	}
	_, _, ca := env.View.CARoots(env.Watch)
	if ca == nil || ca.ClusterID == "" {
		return env.noCA()
	}
	reply.Chain, reply.Index, env.LastChange, err = env.View.DiscoveryChain(env.Watch, discoverychain.Request{
		Service: args.Name, Datacenter: cmp.Or(args.EvaluateInDatacenter, args.Datacenter), TrustDomain: ca.TrustDomain(),
		Overrides: discoverychain.Overrides{Protocol: args.OverrideProtocol, ConnectTimeout: args.OverrideConnectTimeout, MeshGateway: args.OverrideMeshGateway.Mode},
	})
	if err != nil {
		return fmt.Errorf("%w: %w", ErrInvalidChain, err)
	}
	return nil
}
