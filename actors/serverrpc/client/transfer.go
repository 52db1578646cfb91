package client

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"

	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/util/grpc"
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
	transport := &http.Transport{Protocols: new(http.Protocols), DialContext: func(context.Context, string, string) (net.Conn, error) { return conn, nil }}
	transport.Protocols.SetUnencryptedHTTP2(true) // conn has TLS already, if there is any
	defer transport.CloseIdleConnections()

	header := http.Header{frame.TokenHeader: {args.TokenSecret()}}
	_, err = grpc.Call(ctx, transport, "http://"+address+frame.TransferLeader, header, frame.AppendTransferLeader(nil, args.ID))
	var refused *grpc.Status
	switch {
	case err == nil:
		return nil
	case errors.As(err, &refused):
		return RemoteError(refused.Text)
	default:
		return fmt.Errorf("%w: leadership transfer on the server at %s: %w", ErrOutcomeUnknown, address, err)
	}
}
