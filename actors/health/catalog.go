package health

import (
	"context"

	"github.com/actor-consul/consul/actors/catalog/acl"
	"github.com/actor-consul/consul/actors/catalog/endpoint"
	"github.com/actor-consul/consul/actors/catalog/follow"
	"github.com/actor-consul/consul/messages/wire"
)

// WatchNode implements Config.WatchNode with the catalog of a datacenter.
func WatchNode(ctx context.Context, f *follow.Follower, caller acl.Caller, datacenter, node string, deliver func(NodeChecks, error)) {
	args := &wire.NodeSpecificRequest{Datacenter: datacenter, Node: node}
	follow.Read(ctx, f, caller, endpoint.NodeInfo, args, func(u follow.Update[wire.IndexedNodeDump]) {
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
