package endpoint

import (
	"cmp"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages/wire"
)

// The errors of Proxy, with Consul's messages.
var (
	ErrNoNodeNamed     = wire.NewError("Node ID or name required to lookup the service")
	ErrNodeNotFound    = wire.NewError("node not found")
	ErrServiceNotFound = wire.NewError("Service not found")
)

// Proxy returns a proxy's registration, merged with the settings from config entries. Consul has no such method, because its
// servers resolve this locally for gRPC.
var Proxy = Read[wire.ProxyRequest, wire.ProxyResponse]{"Catalog.Proxy", AnyDC, proxy}

func proxy(env *Env, args *wire.ProxyRequest, reply *wire.ProxyResponse) error {
	var node *wire.Node
	switch {
	case args.NodeID != "":
		reply.Index, node = env.View.NodeByID(env.Watch, args.NodeID)
	case args.Node != "":
		reply.Index, node = env.View.Node(env.Watch, args.Node)
	default:
		return ErrNoNodeNamed
	}
	if node == nil {
		return ErrNodeNotFound
	}
	index, service := env.View.NodeService(env.Watch, node.Node, args.ServiceID)
	if service == nil {
		return ErrServiceNotFound
	}
	if err := env.may(acl.ServiceRead(service.Service)); err != nil {
		return err
	}
	reply.Node = proxyNode(env, node, service)
	reply.Index = max(reply.Index, index)
	reply.Service, reply.RateLimits = mergeCentralConfig(env, &reply.QueryMeta, service)
	return nil
}

// proxyNode returns the node of a proxy. As in Consul, a proxy starts without node:read, and then gets only the fields that it needs.
func proxyNode(env *Env, node *wire.Node, s *wire.NodeService) *wire.Node {
	if canReadNode(env.rights(), node) {
		return node
	}
	reduced := &wire.Node{ID: node.ID, Node: node.Node, Datacenter: node.Datacenter}
	if env.allows(acl.ServiceWrite(cmp.Or(s.Proxy.DestinationServiceName, s.Service))) {
		reduced.Locality = node.Locality
		reduced.Address, reduced.Meta = node.Address, map[string]string{wire.MetaConsulVersion: node.Meta[wire.MetaConsulVersion]}
	}
	return reduced
}

// ProxyCount returns the number of proxies and gateways. Consul servers have no such method.
var ProxyCount = Read[wire.DCSpecificRequest, wire.ProxyCount]{"Catalog.ProxyCount", AnyDC, proxyCount}

func proxyCount(env *Env, _ *wire.DCSpecificRequest, reply *wire.ProxyCount) error {
	if err := env.may(acl.OperatorRead); err != nil {
		return err
	}
	reply.Index, reply.Proxies = env.View.ProxyCount(env.Watch)
	return nil
}
