package client

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/memory"
	"github.com/actor-consul/consul/actors/serverrpc/frame"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// ErrOutcomeUnknown is returned if a write was sent and no valid answer came. The write may
// have been executed.
var ErrOutcomeUnknown = messages.ErrOutcomeUnknown

// A RemoteError is the error that a server answered with.
type RemoteError = wire.RemoteError

// Call calls a method of the server at address (host:port). It does not change args. reply is a
// pointer to a zero value; its content is undefined after an error. The package comment
// explains the errors.
//
// If ctx ends first, the call ends, and so does a blocking query on the server. The error then
// wraps the cause of ctx, and it is unknown whether a write took effect.
func (p *Pool) Call(ctx context.Context, address, method string, args wire.Request, reply any) error {
	if wire.IsUnverified(method) && p.cfg.DialUnverified != nil {
		return p.callUnverified(ctx, address, method, args, reply)
	}
	var s *stream
	err := ctx.Err()
	if err == nil {
		s, err = p.checkedStream(ctx, address, method)
	}
	switch {
	case err != nil && ctx.Err() != nil: // not Unsent: the requester gave up, so no other server is asked
		return fmt.Errorf("%s: %w to the server at %s: %w", method, dispatch.ErrNotSent, address, context.Cause(ctx))
	case errors.Is(err, ErrClosed):
		return err
	case err != nil:
		return &dispatch.Unsent{Err: err}
	}
	defer p.release(s.conn)
	dispatch.Connected(ctx)
	if memory.Of(ctx) == nil { // a request of the agent itself, or of DNS
		account := p.cfg.Memory.Open(netip.Addr{})
		defer account.Close()
		ctx = memory.With(ctx, &account)
	}
	err = s.call(ctx, method, args, reply)
	if transfer, ok := args.(*wire.TransferLeaderRequest); ok && errors.Is(err, unknownTransfer) {
		return p.transferLeader(ctx, address, transfer)
	}
	return err
}

// stream is a stream of a connection. It carries one call at a time.
type stream struct {
	conn *serverConn
	nc   *frame.Stream
	in   *frame.Reader
	seq  uint64

	advanced func() // see dispatch.Progress; of the current call
}

// Read implements io.Reader. It reads a part of an answer.
func (s *stream) Read(b []byte) (int, error) {
	n, err := s.nc.Read(b)
	if n > 0 {
		s.advanced()
	}
	return n, err
}

// writePart is how many bytes of a request are sent at a time.
const writePart = 64 << 10

// write sends a part of a request.
func (s *stream) write(b []byte) error {
	for part := range slices.Chunk(b, writePart) {
		if _, err := s.nc.Write(part); err != nil {
			return err
		}
		s.advanced()
	}
	return nil
}

// call sends a request and reads the answer. Afterwards it keeps the stream for later calls. It
// closes the stream if the answer is incomplete or an error: Consul's servers close it after some
// errors, such as that of an unknown method, and a write on it would have an unknown outcome.
func (s *stream) call(ctx context.Context, method string, args wire.Request, reply any) error {
	header := &frame.RequestHeader{ServiceMethod: method, Seq: s.seq + 1, WantsToken: dispatch.TokenReceiver(ctx) != nil}
	request, err := frame.NewMessage(header, args, 0)
	if err != nil {
		s.conn.keepStream(s)
		return fmt.Errorf("%s: %w", method, err)
	}
	s.seq++
	s.advanced = dispatch.Progress(ctx)
	stop := context.AfterFunc(ctx, s.abort)
	sent, err := s.exchange(ctx, request, reply)
	intact := stop() // false: ctx has ended, and abort was called
	s.advanced = nil // an idle stream must not keep the request

	switch {
	case intact && err == nil:
		s.conn.keepStream(s)
	case intact:
		s.abort()
	}
	if _, remote := errors.AsType[RemoteError](err); err == nil || remote {
		return err
	}
	return s.callError(ctx, method, args.IsRead(), sent, err)
}

// abort closes the stream. Reads and writes on it end, and the server cancels the call.
func (s *stream) abort() { _ = s.nc.Close() }

// exchange writes the request and reads the answer. sent is false if the server cannot have
// received the whole request.
func (s *stream) exchange(ctx context.Context, request frame.Message, reply any) (sent bool, err error) {
	err = s.write(request.Bytes())
	request.Free()
	if err != nil {
		return false, err
	}
	defer s.in.Release()
	return true, s.readAnswer(ctx, reply)
}

// readAnswer reads the answer to the current request. A large one takes its memory from the Account of ctx.
func (s *stream) readAnswer(ctx context.Context, reply any) error {
	account := memory.Of(ctx)
	s.in.Grow = func(bytes int) error { return account.Take(ctx, int64(bytes)) }
	defer func() { s.in.Grow = nil }() // an idle stream must not keep the request
	var resp frame.ResponseHeader
	if err := s.in.Header(&resp); err != nil {
		return err
	}
	if !s.conn.answered.Swap(true) {
		s.conn.pool.accepted(s.conn.address)
	}
	if resp.Seq != s.seq {
		return fmt.Errorf("%w: the response belongs to request %d, not to %d", frame.ErrMalformed, resp.Seq, s.seq)
	}
	if receive := dispatch.TokenReceiver(ctx); resp.Token != nil && receive != nil {
		receive(resp.Token)
	}
	body, err := s.in.Body()
	if err != nil {
		return err
	}
	if resp.Error != "" {
		return RemoteError(resp.Error)
	}
	if list, ok := reply.(wire.Reply); ok && resp.TrailerSize > 0 {
		if _, isKV := reply.(*wire.IndexedDirEntries); !isKV { // the body before a KV value also has its entry
			reply = list.Meta()
		}
		if err = s.in.Decode(body, reply); err == nil {
			list.Meta().Trailer, err = s.in.Raw(resp.TrailerSize)
		}
		return err
	}
	size := int64(len(body))
	if err := account.Take(ctx, size); err != nil {
		return err
	}
	defer account.Give(size) // body ends here, and what reply has of it stays
	return s.in.Decode(body, reply)
}

// callError returns the error of a call without a valid answer; see the package comment.
func (s *stream) callError(ctx context.Context, method string, isRead, sent bool, err error) error {
	if ctx.Err() != nil {
		return fmt.Errorf("%s: timed out waiting for the server at %s: %w", method, s.conn.address, context.Cause(ctx))
	}
	if cause := s.conn.mux.Cause(); cause != nil {
		err = cause // err says only that the connection has ended
	}
	err = fmt.Errorf("%s on the server at %s: %w", method, s.conn.address, err)
	switch {
	case isRead && errors.Is(err, messages.ErrOverloaded): // this agent has no memory for the answer, whichever server sends it
		return err
	case !sent, isRead && !errors.Is(err, frame.ErrMalformed) && !errors.Is(err, frame.ErrTooLarge):
		return &dispatch.Unsent{Err: err}
	case isRead: // not Unsent: another server would probably send the same invalid answer
		return err
	default:
		return fmt.Errorf("%w: %w", ErrOutcomeUnknown, err)
	}
}
