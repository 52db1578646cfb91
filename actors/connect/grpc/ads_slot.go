package grpc

import (
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages/wire"
)

// Servers share the proxies that are registered in the catalog: each server has a limited number of slots. A stream takes a slot
// only once its token is known to have service:write for the proxy. Until then it is provisional and receives no configuration.

// needsSlot reports whether the stream has yet to take a slot on this server.
func (p *envoyStream) needsSlot() bool { return p.cfg.Server && p.node != "" && !p.hasSlot }

// claimSlot authorizes the stream if its proxy is already in the catalog. Otherwise the stream stays provisional and waits, because a
// proxy may start before its registration arrives.
func (p *envoyStream) claimSlot() {
	if !p.needsSlot() {
		return
	}
	args := &wire.ProxyRequest{Datacenter: p.cfg.Datacenter, Node: p.node, ServiceID: p.id, QueryOptions: wire.QueryOptions{AllowStale: true}}
	var found wire.ProxyResponse
	if dispatch.Read(p.stream.Context(), p.access, endpoint.Proxy, args, &found) == nil && p.access.May(acl.ServiceWrite(servedBy(found.Service))) == nil {
		p.takeSlot(found.Node, found.Service)
	}
}

// takeSlot marks the stream as authorized for a proxy. It adopts the catalog's spelling of the names, so that a proxy has only one slot.
func (p *envoyStream) takeSlot(node *wire.Node, service *wire.NodeService) {
	p.node, p.id, p.hasSlot = node.Node, service.ID, true
	callOf(p.stream.Context()).authorize()
}
