package health

import (
	"context"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/watch"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages/wire"
)

// WatchNode implements Config.WatchNode with the catalog of a datacenter.
func WatchNode(ctx context.Context, f *watch.Manager, caller acl.Caller, datacenter, node string, deliver func(NodeChecks, error)) {
	args := &wire.NodeSpecificRequest{Datacenter: datacenter, Node: node}
	watch.Read(ctx, f, caller, endpoint.NodeInfo, args, func(u watch.Update[wire.IndexedNodeDump]) {
		if u.Err != nil {
			deliver(NodeChecks{}, u.Err)
			return
		}
		seen := NodeChecks{Services: map[string]*wire.NodeService{}}
		for _, n := range u.Reply.Dump {
			seen.Known, seen.Checks = true, n.Checks
			for _, s := range n.Services {
				seen.Services[s.ID] = s
			}
		}
		deliver(seen, nil)
	})
}
