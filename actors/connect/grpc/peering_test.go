package grpc

import (
	"context"
	"errors"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// TestPeerMessageSize checks that only an authenticated peer may exceed maxMessage, and that its stream survives a message above its limit.
func TestPeerMessageSize(t *testing.T) {
	f, sys := newFixture(t), actortest.System(t)
	peering := actortest.NewProbe(t, sys, "peering")
	f.cfg.Peering = peering.Address[messages.Peering](sys)
	f.start()
	actortest.Next[*messages.Ready](t, f.parent)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	conn := f.dial(plain, insecure.NewCredentials())
	send := func(all ...*wire.PeerMessage) wire.OpaqueStream {
		call, err := conn.NewStream(ctx, &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, "/"+wire.PeerStreamService+"/"+wire.PeerStreamMethod)
		if err != nil {
			t.Fatal(err)
		}
		stream := wire.OpaqueStream{Stream: call}
		go func() {
			for _, m := range all {
				_ = stream.Send(wire.PeerMessageFormat.Marshal(m)) // the receiver reports what is missing
			}
		}()
		return stream
	}
	service := func(name string, size int) *wire.PeerMessage {
		return &wire.PeerMessage{Response: &wire.PeerResponse{Nonce: "1", ResourceURL: wire.PeerServiceURL, ResourceID: name, Resource: wire.PeerResource{Value: make([]byte, size)}}}
	}

	if _, err := send(service("first", maxMessage)).Receive(); status.Code(err) != codes.ResourceExhausted {
		t.Errorf("a large first message: %v, want ResourceExhausted", err)
	}

	send(&wire.PeerMessage{Open: &wire.PeerOpen{}}, service("huge", wire.MaxPeerMessage), service("large", 2*maxMessage))
	served := actortest.Next[*messages.ServePeer](t, peering)
	defer served.Answer(messages.Unit{})
	var skipped *wire.PeerMessageSkipped
	if _, err := served.Stream.Receive(); !errors.As(err, &skipped) {
		t.Fatalf("a message above the limit: %v", err)
	}
	if r := skipped.Response(); r == nil || r.ResourceID != "huge" || r.Nonce != "1" || r.Withheld == "" {
		t.Errorf("the skipped message is %+v", r)
	}
	if data, err := served.Stream.Receive(); err != nil || len(data) < 2*maxMessage {
		t.Errorf("the next message has %d bytes: %v", len(data), err)
	}
}
