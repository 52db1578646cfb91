package client

import (
	"context"
	"errors"
	"fmt"

	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/serverrpc/frame"
	"github.com/actor-consul/consul/messages/wire"
)

// callUnverified calls a method that needs no certificate, on a connection of its own. A request that
// got no answer can be repeated: an unused certificate or token does no harm.
func (p *Pool) callUnverified(ctx context.Context, address, method string, args wire.Request, reply any) error {
	err := p.exchangeUnverified(ctx, address, method, args, reply)
	switch {
	case err == nil || errors.As(err, new(RemoteError)):
		return err
	case ctx.Err() != nil:
		return fmt.Errorf("%s: timed out waiting for the server at %s: %w", method, address, context.Cause(ctx))
	default:
		return &dispatch.Unsent{Err: fmt.Errorf("%s on the server at %s: %w", method, address, err)}
	}
}

func (p *Pool) exchangeUnverified(ctx context.Context, address, method string, args wire.Request, reply any) error {
	dialing, cancel := context.WithTimeout(ctx, p.cfg.DialTimeout)
	defer cancel()
	conn, err := p.cfg.DialUnverified(dialing, address)
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	defer context.AfterFunc(p.ctx, func() { _ = conn.Close() })()
	request, err := frame.Marshal(&frame.RequestHeader{ServiceMethod: method, Seq: 1}, args)
	if err != nil {
		return err
	}
	if _, err := conn.Write(request); err != nil {
		return err
	}
	in := frame.NewReader(conn, frame.ReplyLimits(p.cfg.MaxReply))
	var resp frame.ResponseHeader
	if err := in.Header(&resp); err != nil {
		return err
	}
	body, err := in.Body()
	switch {
	case err != nil:
		return err
	case resp.Error != "":
		return RemoteError(resp.Error)
	default:
		return in.Decode(body, reply)
	}
}
