package serverrpc

import (
	"context"
	"net"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/listener"
	"github.com/actor-consul/consul/actors/lib/request/fair"
	"github.com/actor-consul/consul/actors/serverrpc/frame"
)

// serveMux serves the streams of a multiplexed connection.
func (s *server) serveMux(ctx context.Context, nc net.Conn, client *clientInfo) {
	if !s.muxes.Enter() {
		return // a client sends no request before its greeting is answered
	}
	defer s.muxes.Leave()
	streams := make(listener.Slots, fair.Capacity(s.cfg.MaxRequests)) // each carries one request at a time
	err := frame.Serve(s.draining, nc, func(stream *frame.Stream) bool {
		if !streams.Take() {
			s.warn(nc, "closed a stream: the connection has too many", zap.Int("limit", cap(streams)))
			return false
		}
		m := &muxStream{callStream: s.newCallStream(ctx, stream, client), stream: stream, streams: streams}
		stream.WhenReadable(m.serveNext)
		return true
	})
	if !isDisconnect(err) && s.ctx.Err() == nil {
		s.warn(nc, "closed a multiplexed connection", zap.Error(err))
	}
}

// muxStream is a stream of a multiplexed connection. It has no goroutine between two requests.
type muxStream struct {
	*callStream
	stream  *frame.Stream
	streams listener.Slots // of the connection; the stream has one
	checked bool           // its first byte
}

// serveNext reads a request and executes it. Meanwhile another goroutine takes what follows: the next request, or the end of the
// stream, which cancels the requests in flight.
func (s *muxStream) serveNext() {
	listener.GrowStack[listener.Stack8KiB]()
	next, open := s.read()
	if !open {
		s.cancel()
		_ = s.stream.Close()
		s.streams.Release()
		return
	}
	if s.in.Release() {
		s.stream.WhenReadable(s.serveNext)
	} else {
		go s.serveNext()
	}
	if next != nil {
		s.start(next)
	}
}

// read returns the next request, or nil if there is none to execute. open is false when the stream has ended.
func (s *muxStream) read() (next *call, open bool) {
	defer s.srv.recoverPanic(s.nc)
	if !s.checked {
		s.checked = true
		switch first, err := s.in.Await(); {
		case err != nil:
			return nil, false
		case first == byte(frame.RPC): // some clients send the first byte on each stream, too
			s.in.SkipByte()
			return nil, true
		case !frame.BeginsRequest(first):
			s.srv.warn(s.nc, "closed a stream: unsupported protocol", zap.Stringer("kind", frame.Kind(first)))
			return nil, false
		}
	}
	return s.readRequest()
}
