package grpc

import (
	"context"
	"errors"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// peerStreams is the gRPC service for cluster peers. They authenticate with peering secrets, not ACL tokens.
var peerStreams = grpc.ServiceDesc{
	ServiceName: wire.PeerStreamService, HandlerType: (*any)(nil),
	Streams: []grpc.StreamDesc{
		{StreamName: wire.PeerExchangeMethod, Handler: func(srv any, stream grpc.ServerStream) error { return srv.(*services).exchangeSecret(stream) }},
		{
			StreamName: wire.PeerStreamMethod, ServerStreams: true, ClientStreams: true,
			Handler: func(srv any, stream grpc.ServerStream) error { return srv.(*services).servePeer(stream) },
		},
	},
}

// Timeouts for cluster peers.
const (
	firstMessageTimeout = 5 * time.Second
	// subscriptions is how many messages a Consul dialer writes after its first one, before it reads.
	subscriptions       = 4
	subscriptionTimeout = time.Second
)

// receiveWithin reads the next n messages and returns the last. After an error, the stream must not be read again.
func receiveWithin(limit time.Duration, stream wire.OpaqueStream, n int) ([]byte, error) {
	var data []byte
	var err error
	done := make(chan struct{})
	go func() {
		defer close(done)
		for i := 0; i < n && err == nil; i++ {
			data, err = stream.Receive()
		}
	}()
	select {
	case <-done:
		return data, err
	case <-time.After(limit):
		return nil, status.Errorf(codes.DeadlineExceeded, "no message received within %s", limit)
	}
}

// receiveFirst reads the first message of a peer into v.
func receiveFirst(stream wire.OpaqueStream, format wire.ProtoMessage, v any) error {
	data, err := receiveWithin(firstMessageTimeout, stream, 1)
	if err == nil && format.Unmarshal(data, v) != nil {
		return status.Error(codes.InvalidArgument, "the first message cannot be read")
	}
	return err
}

// exchangeSecret exchanges a peering token's establishment secret for a stream secret.
func (s *services) exchangeSecret(call grpc.ServerStream) error {
	stream, args, secret := wire.OpaqueStream{Stream: call}, new(wire.PeeringSecretRequest), ""
	if err := receiveFirst(stream, wire.PeerSecretFormat, args); err != nil {
		return err
	}
	err := s.cfg.Invoker.As(acl.Token("")).Invoke(call.Context(), &endpoint.PeeringExchangeSecret, args, &secret)
	switch {
	case err == nil:
		return stream.Send(wire.PeerTextsFormat.Marshal(&wire.PeerTexts{Texts: []string{secret}}))
	case errors.Is(err, endpoint.ErrPeeringSecret):
		return status.Error(codes.PermissionDenied, endpoint.ErrPeeringSecret.Error())
	default:
		return err
	}
}

// servePeer hands a peer's stream to the peering actor.
//
// A peer knows all server addresses, and immediately tries the next one on FailedPrecondition. A Consul dialer that is rejected
// while still writing its first messages may miss the status and wait a minute, so those messages are read first.
func (s *services) servePeer(call grpc.ServerStream) error {
	stream, first := wire.OpaqueStream{Stream: call}, new(wire.PeerMessage)
	if err := receiveFirst(stream, wire.PeerMessageFormat, first); err != nil {
		return err
	}
	if first.Open == nil {
		return status.Error(codes.InvalidArgument, "first message when initiating a peering must be: Open")
	}
	ctx, cancel := context.WithCancel(call.Context())
	defer cancel()
	go func() {
		select {
		case <-s.leaving:
			cancel()
		case <-ctx.Done():
		}
	}()
	reason := endpoint.ErrPeeringDisabled.Error()
	if s.cfg.Peering.Exists() {
		switch _, err := ask.Do(ctx, s.cfg.Peering, &messages.ServePeer{Open: first.Open, Stream: acceptedStream{stream, callOf(ctx)}, From: callOf(ctx).conn.client.String()}); {
		case ctx.Err() != nil:
			return status.Error(codes.FailedPrecondition, "this server is leaving or stopping")
		case !errors.Is(err, messages.ErrNotLeader):
			return err
		}
		reason = "cannot establish a peering stream on a follower node"
	}
	_, _ = receiveWithin(subscriptionTimeout, stream, subscriptions)
	return status.Error(codes.FailedPrecondition, reason)
}

// acceptedStream is the stream for the peering actor, which reads from it only after it has verified the peer's secret.
type acceptedStream struct {
	wire.OpaqueStream
	call *call
}

// Receive implements messages.PeerStream.
func (s acceptedStream) Receive() ([]byte, error) {
	s.call.authorize()
	return s.OpaqueStream.Receive()
}
