package dispatch

import (
	"context"
	"errors"

	"github.com/actor-consul/consul/actors/lib/acl"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/ask"
	"github.com/actor-consul/consul/messages/wire"
)

const catalogProxiesMethod = "Mesh.CatalogProxies"

// catalogProxies returns the IDs of the proxies in the catalog that the called server configures, by node.
var catalogProxies = &Operation[wire.DCSpecificRequest, map[string][]string]{
	method: catalogProxiesMethod, anywhere: true, needs: needs[wire.DCSpecificRequest](acl.OperatorWrite),
	run: func(ctx context.Context, a Access, _ *wire.DCSpecificRequest, reply *map[string][]string) error {
		if a.cfg.Mesh.PID() == nil {
			return nil
		}
		all, err := ask.Do(ctx, a.cfg.Mesh, &messages.ListProxies{})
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
func (a Access) ProxiesOfOtherServers(ctx context.Context) (all map[string][]string, err error) {
	all = map[string][]string{}
	for _, s := range a.servers(a.cfg.Datacenter) {
		if a.cfg.Client || s.Name == a.cfg.ACL.NodeName {
			continue
		}
		if s.Consul { // it would log the unknown method
			err = errors.Join(err, errors.New(s.Name+" runs HashiCorp Consul"))
			continue
		}
		var found map[string][]string
		args := &wire.DCSpecificRequest{Datacenter: a.cfg.Datacenter}
		args.SetTokenSecret(a.cfg.AgentSecret())
		err = errors.Join(err, a.call(ctx, args.Datacenter, s.Addr.String(), catalogProxiesMethod, args, &found))
		for node, ids := range found {
			all[node] = append(all[node], ids...)
		}
	}
	return all, err
}
