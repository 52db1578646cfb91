package client

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/url"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/serverrpc/frame"
	"github.com/actor-consul/consul/messages/wire"
)

// unknownTransfer is the answer of Consul's servers to Operator.TransferLeader. They have that
// method by gRPC only.
const unknownTransfer = RemoteError("rpc: can't find method Operator.TransferLeader")

// transferLeader asks the server at address by gRPC to have the leader transfer its leadership. The
// errors are those of Call.
func (p *Pool) transferLeader(ctx context.Context, address string, args *wire.TransferLeaderRequest) error {
	conn, err := p.dialKind(ctx, address, frame.GRPC)
	if err != nil {
		return &dispatch.Unsent{Err: err}
	}
	defer conn.Close()
	defer context.AfterFunc(p.ctx, func() { _ = conn.Close() })()
	client, err := grpc.NewClient("passthrough:///"+url.PathEscape(address),
		grpc.WithContextDialer(func(context.Context, string) (net.Conn, error) { return conn, nil }),
		grpc.WithTransportCredentials(insecure.NewCredentials())) // conn has TLS already, if there is any
	if err != nil {
		return &dispatch.Unsent{Err: err}
	}
	defer client.Close()

	var trailer metadata.MD // empty if the status is not the server's
	ctx = metadata.AppendToOutgoingContext(ctx, frame.TokenHeader, args.TokenSecret())
	// The request has the ID in field 1, as the wrapper does.
	switch err := client.Invoke(ctx, frame.TransferLeader, wrapperspb.Bytes([]byte(args.ID)), new(emptypb.Empty), grpc.Trailer(&trailer)); {
	case err == nil:
		return nil
	case len(trailer) > 0:
		return RemoteError(status.Convert(err).Message())
	default:
		return fmt.Errorf("%w: leadership transfer on the server at %s: %w", ErrOutcomeUnknown, address, cmp.Or(ctx.Err(), err))
	}
}
