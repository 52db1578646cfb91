package grpc

import (
	"cmp"
	"slices"
	"time"

	"github.com/hashicorp/consul/proto-public/pbserverdiscovery"
	"google.golang.org/grpc"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/watch"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages/wire"
)

// WatchServers streams this datacenter's healthy servers: immediately, and after each change. When this server leaves, it sends
// the remaining ones and ends the stream.
func (s *services) WatchServers(req *pbserverdiscovery.WatchServersRequest, stream pbserverdiscovery.ServerDiscoveryService_WatchServersServer) error {
	args := &wire.ServiceSpecificRequest{Datacenter: s.cfg.Datacenter, ServiceName: wire.ConsulServiceName, HealthFilterType: wire.HealthFilterNotCritical}
	var last []*pbserverdiscovery.Server
	send := func(reply *wire.IndexedCheckServiceNodes) error {
		servers := serversOf(reply.Nodes, req.GetWan())
		if len(servers) == 0 || slices.EqualFunc(servers, last, sameServer) {
			return nil // there is no list yet, or only checks have changed
		}
		last = servers
		return stream.Send(&pbserverdiscovery.WatchServersResponse{Servers: servers})
	}
	err := streamUpdates(s, stream, acl.Agent(Name), endpoint.HealthServiceNodes, args, send)
	if err == errLeaving { //nolint:errorlint // it is never wrapped
		last = slices.DeleteFunc(last, func(server *pbserverdiscovery.Server) bool { return server.GetId() == s.cfg.NodeID })
		if len(last) > 0 {
			_ = stream.Send(&pbserverdiscovery.WatchServersResponse{Servers: last}) // the stream ends anyway
		}
	}
	return err
}

func serversOf(nodes wire.CheckServiceNodes, wan bool) []*pbserverdiscovery.Server {
	var servers []*pbserverdiscovery.Server
	for _, n := range nodes {
		address := cmp.Or(n.Service.Address, n.Node.Address)
		if wan {
			address = cmp.Or(n.Node.TaggedAddresses["wan"], address)
		}
		servers = append(servers, &pbserverdiscovery.Server{Id: n.Node.ID, Version: n.Service.Meta["version"], Address: address})
	}
	slices.SortFunc(servers, func(a, b *pbserverdiscovery.Server) int { return cmp.Compare(a.GetId(), b.GetId()) })
	return servers
}

func sameServer(a, b *pbserverdiscovery.Server) bool {
	return a.GetId() == b.GetId() && a.GetVersion() == b.GetVersion() && a.GetAddress() == b.GetAddress()
}

// tokenCheckInterval is how often an idle stream's token is checked.
const tokenCheckInterval = time.Minute

// streamUpdates watches a read as caller and sends each reply, until the client cancels, its token is deleted or this server
// leaves. Any valid token may watch.
func streamUpdates[A, R any](s *services, stream grpc.ServerStream, caller acl.Caller, read endpoint.Read[A, R], args *A, send func(*R) error) error {
	ctx := stream.Context()
	access := s.access(ctx)
	if err := needsToken(access); err != nil {
		return err
	}
	callOf(ctx).authorize()
	latest := make(watch.Latest[watch.Update[R]], 1)
	watch.Read(ctx, s.cfg.Watches, caller, read, args, deliverTo(latest))
	check := time.NewTicker(tokenCheckInterval)
	defer check.Stop()
	for {
		select {
		case u := <-latest:
			if err := needsToken(access); err != nil {
				return err
			}
			if u.Err != nil {
				return u.Err
			}
			if err := send(u.Reply); err != nil {
				return err
			}
		case <-check.C:
			if err := needsToken(access); err != nil {
				return err
			}
		case <-s.leaving:
			return errLeaving
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// deliverTo returns the watch.Read callback for a stream. It drops transient errors: the client does not need them, and they must
// not replace an unsent reply, which is delivered only once.
func deliverTo[R any](latest watch.Latest[watch.Update[R]]) func(watch.Update[R]) {
	return func(u watch.Update[R]) {
		if u.Err == nil || !isTransient(u.Err) {
			latest.Put(u)
		}
	}
}
