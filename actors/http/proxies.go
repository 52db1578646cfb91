package http

import (
	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/request/operations"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// agentProxies lists the proxies that get their configuration from this agent. Consul has no such route.
func agentProxies(r *request) (*answer, error) {
	if !r.api.cfg.HasMesh {
		return jsonAnswer([]messages.ConnectedProxy{}), nil
	}
	proxies, err := ask.Do(r.Context(), r.api.cfg.Mesh, &messages.ListProxies{})
	if err != nil {
		return nil, err
	}
	return jsonAnswer(proxies), nil
}

// agentLeaves lists the expiry and renewal times of the leaf certificates that this agent maintains. Consul has no such route.
func agentLeaves(r *request) (*answer, error) {
	leaves, err := ask.Do(r.Context(), r.api.cfg.Certs, &messages.ListLeaves{})
	if err != nil {
		return nil, err
	}
	return jsonAnswer(leaves), nil
}

// proxyErrors lists the proxy errors, such as NACKs, that all agents have reported. Consul has no such route.
var proxyErrors = operation[wire.DCSpecificRequest, wire.ProxyErrors]{
	do: operations.ProxyErrors, args: leaderArgs,
	show: func(_ *request, reply *wire.ProxyErrors) (*answer, error) {
		return jsonAnswer(orEmpty(reply.Troubles)), nil
	},
}.handle
