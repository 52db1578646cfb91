package grpc

import (
	"context"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages/wire"
)

// The built-in proxy's request is msgpack inside protobuf. It may contain a service definition, so it has the same limits as an
// HTTP registration.
const (
	maxBuiltInRequest    = 1 << 20 // bytes
	maxBuiltInContainers = 16 << 10
	// Estimates of the decoded size: of each array or map, and of each byte.
	containerCost, msgpackByteCost = 1 << 10, 20
)

var errNoProxyNamed = status.Error(codes.InvalidArgument, "the request does not name a proxy")

// proxyNames is the part of proxy.WatchRequest that authorization needs. Decoding it skips all lists and maps.
type proxyNames struct {
	ID, Node string
	Service  *struct {
		Service string
		Proxy   struct{ DestinationServiceName string }
	}
}

// receiveProxyRequest reads the request of a built-in proxy. It decodes a service definition only if the caller may write the service.
func receiveProxyRequest(stream grpc.ServerStream, access dispatch.Access) (*proxy.WatchRequest, error) {
	var request wrapperspb.BytesValue
	if err := stream.RecvMsg(&request); err != nil {
		return nil, err
	}
	c, data := callOf(stream.Context()), request.GetValue()
	containers, err := wire.Containers(data)
	if containers > maxBuiltInContainers {
		return nil, c.rejectMessage(status.Errorf(codes.InvalidArgument, "the request has %d arrays and maps, the limit is %d", containers, maxBuiltInContainers))
	}
	var names proxyNames
	if err != nil || proxy.Decode(data, &names) != nil || names.ID == "" && names.Service == nil {
		return nil, errNoProxyNamed
	}
	if names.Service == nil {
		return &proxy.WatchRequest{ID: names.ID, Node: names.Node}, nil
	}
	named := &wire.NodeService{Service: names.Service.Service, Proxy: wire.ConnectProxyConfig{DestinationServiceName: names.Service.Proxy.DestinationServiceName}}
	if err := access.May(acl.ServiceWrite(servedBy(named))); err != nil {
		return nil, err
	}
	if err := c.reserve(int64(containers)*containerCost + int64(len(data))*msgpackByteCost); err != nil {
		return nil, err
	}
	wanted := new(proxy.WatchRequest)
	if proxy.Decode(data, wanted) != nil || wanted.Service == nil {
		return nil, errNoProxyNamed
	}
	return wanted, access.May(acl.ServiceWrite(servedBy(wanted.Service))) // msgpack can encode a struct so that the two decodings differ
}

// authorizeProxy returns an error unless the caller may write the service of a proxy.
func authorizeProxy(ctx context.Context, access dispatch.Access, service *wire.NodeService) error {
	err := access.May(acl.ServiceWrite(servedBy(service)))
	if err == nil {
		callOf(ctx).authorize()
	}
	return err
}
