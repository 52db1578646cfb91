package operations

import (
	"context"
	"errors"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

const catalogProxiesMethod = "Mesh.CatalogProxies"

// catalogProxies returns the IDs of the proxies in the catalog that the called server configures, by node.
var catalogProxies = &dispatch.Operation[wire.DCSpecificRequest, map[string][]string]{
	Method: catalogProxiesMethod, Traits: endpoint.AnyServer, Needs: dispatch.Needs[wire.DCSpecificRequest](acl.OperatorWrite),
	Run: func(ctx context.Context, a dispatch.Access, _ *wire.DCSpecificRequest, reply *map[string][]string) error {
		mesh := dispatch.Feature[Mesh](a).Actor
		if !mesh.Exists() {
			return nil
		}
		all, err := ask.Do(ctx, mesh, &messages.ListProxies{})
		*reply = map[string][]string{}
		for _, p := range all {
			if p.Node != "" && !p.Described.IsZero() {
				(*reply)[p.Node] = append((*reply)[p.Node], p.ID)
			}
		}
		return err
	},
}

// ProxiesOfOtherServers returns the IDs of the proxies in the catalog that the other running servers configure, by node. With an
// error, the result is incomplete. On a client agent it is empty, because a proxy does not move from there to a server by itself.
func ProxiesOfOtherServers(ctx context.Context, a dispatch.Access) (all map[string][]string, err error) {
	all = map[string][]string{}
	servers, _ := a.Servers()
	for _, s := range servers {
		if a.Agent().Client || s.Name == a.Agent().ACL.NodeName {
			continue
		}
		if s.Consul { // it would log the unknown method
			err = errors.Join(err, errors.New(s.Name+" runs HashiCorp Consul"))
			continue
		}
		var found map[string][]string
		args := &wire.DCSpecificRequest{Datacenter: a.Agent().Datacenter}
		err = errors.Join(err, a.Call(ctx, s.Addr.String(), catalogProxiesMethod, args, &found))
		for node, ids := range found {
			all[node] = append(all[node], ids...)
		}
	}
	return all, err
}
