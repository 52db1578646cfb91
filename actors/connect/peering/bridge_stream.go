package peering

import (
	"context"
	"errors"
	"io"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// A connection that the network has dropped looks like an idle one, and TCP is slow to recover it. The dialer therefore
// reconnects when heartbeats stop. This implementation sends a heartbeat as its first message and then every second. Consul
// starts with another message, and sends one every 15 s.
const (
	heartbeatInterval        = time.Second
	shortHeartbeatTimeout    = 4 * time.Second  // at the dialer, if the peer runs this implementation
	longHeartbeatTimeout     = 35 * time.Second // at the dialer, if the peer runs Consul
	acceptorHeartbeatTimeout = 2 * time.Minute  // as in Consul
	// terminateTimeout is how long the side that deleted a peering waits for the other to close the stream.
	terminateTimeout = 2 * time.Second
	// maxReplies is how many ACKs may be queued. Further ones are dropped, because blocking would stop the reads and deadlock with a
	// peer that does the same.
	maxReplies = 1024
)

// session is one stream. run receives on the job's goroutine, and export sends on another.
type session struct {
	*worker
	stream messages.PeerStream
	dialed Stream // the same stream at the dialer; nil at the acceptor

	replies       chan *wire.PeerRequest // to be sent
	subscriptions chan string            // of the peer
	subscribed    map[string]bool
	nacks         chan *wire.PeerRequest // from the peer, for the exporter
	rejected      problems               // imports
	lacking       int64                  // the smallest growth, in bytes, that the storage quota has rejected; 0: none
	heard         bool                   // a message has arrived
	swept         bool                   // see removeEmptyNodes
	remote        remote                 // set by the first message, before any subscription reaches the exporter
	liveness      *liveness
}

func (w *worker) newSession(stream messages.PeerStream, dialed Stream) *session {
	return &session{
		worker: w, stream: stream, dialed: dialed, replies: make(chan *wire.PeerRequest, maxReplies), subscriptions: make(chan string, len(importers)),
		subscribed: map[string]bool{}, nacks: make(chan *wire.PeerRequest, maxProblems), rejected: problems{}, liveness: newLiveness(),
	}
}

// serve runs a stream that the peer has opened, and returns its status. The first stream with a pending secret promotes it to the
// active one.
func (w *worker) serve(ctx context.Context, open *wire.PeerOpen, stream messages.PeerStream, live *liveness) error {
	p, err := w.current()
	if err != nil {
		return err
	}
	if endpoint.SameSecret(w.View().PeeringSecrets(p.ID).PendingStreamSecret, open.StreamSecretID) {
		p.Remote = open.Remote
		promotion := &wire.SecretsWrite{PeerID: p.ID, PromotePending: &wire.SecretsStep{ActiveStreamSecret: open.StreamSecretID}}
		if err := w.writePeering(ctx, p, promotion); err != nil {
			return status.Errorf(codes.FailedPrecondition, "failed to persist peering: %v", err)
		}
	}
	w.report(event{connected: true})
	s := w.newSession(stream, nil)
	s.liveness = live
	err = s.run(ctx)
	if errors.Is(err, errDeleted) || errors.Is(err, errTerminated) {
		return nil
	}
	w.report(event{lost: true, problem: explainLoss(err)})
	return err
}

// arrival is a message, or the end of the stream.
type arrival struct {
	data []byte
	err  error
}

// listen forwards received messages until ctx is canceled.
func (s *session) listen(ctx context.Context) <-chan arrival {
	arrivals := make(chan arrival)
	go func() {
		for {
			data, err := s.stream.Receive()
			if errors.Is(err, io.EOF) {
				err = status.Error(codes.Unavailable, "stream ended unexpectedly")
			}
			select {
			case arrivals <- arrival{data, err}:
			case <-ctx.Done():
				return
			}
			if err != nil && !errors.As(err, new(*wire.PeerMessageSkipped)) {
				return
			}
		}
	}()
	return arrivals
}

// run exchanges resources until ctx is canceled or the stream ends, and returns the cause.
func (s *session) run(ctx context.Context) error {
	listening, stopListening := context.WithCancel(context.WithoutCancel(ctx))
	defer stopListening()
	arrivals := s.listen(listening)
	sending, stopSending := context.WithCancel(ctx)
	defer stopSending()
	go s.export(sending)

	timeout, bytes := acceptorHeartbeatTimeout, uint64(0)
	if s.dialed != nil {
		timeout = handshakeTimeout
	}
	silence := time.NewTimer(timeout)
	defer silence.Stop()
	for received := uint64(0); ; {
		s.liveness.latest.Store(&activity{received: received, idleSince: time.Now(), beats: s.heard && !s.remote.consul})
		select {
		case <-ctx.Done():
		case <-silence.C:
			if s.dialed == nil || s.dialed.BytesReceived() == bytes { // otherwise a large message is still arriving
				return errHeartbeatTimeout
			}
		case in := <-arrivals:
			message, err := decode(in)
			if err == nil {
				received++
				s.liveness.latest.Store(&activity{received: received, beats: s.heard && !s.remote.consul})
				timeout = s.timeoutAfter(message, timeout)
				err = s.handle(ctx, message)
			}
			if err != nil && ctx.Err() == nil {
				return err
			}
		}
		if err := context.Cause(ctx); err != nil {
			if errors.Is(err, errDeleted) {
				awaitEnd(arrivals)
			}
			return err
		}
		if silence.Reset(timeout); s.dialed != nil {
			bytes = s.dialed.BytesReceived()
		}
	}
}

func decode(in arrival) (*wire.PeerMessage, error) {
	if skipped := new(wire.PeerMessageSkipped); errors.As(in.err, &skipped) && skipped.Response() != nil {
		return &wire.PeerMessage{Response: skipped.Response()}, nil
	}
	if in.err != nil {
		return nil, in.err
	}
	message := new(wire.PeerMessage)
	if err := wire.PeerMessageFormat.Unmarshal(in.data, message); err != nil {
		return nil, status.Errorf(codes.InvalidArgument, "cannot decode a stream message: %v", err)
	}
	return message, nil
}

// timeoutAfter returns the heartbeat timeout. The first message tells the dialer that it is connected, and to which implementation.
func (s *session) timeoutAfter(message *wire.PeerMessage, before time.Duration) time.Duration {
	if s.heard {
		return before
	}
	s.heard, s.remote = true, remoteOf(message, s.dialed == nil)
	if s.dialed == nil {
		return before
	}
	s.report(event{connected: true})
	if s.remote.consul {
		return longHeartbeatTimeout
	}
	return shortHeartbeatTimeout
}

// awaitEnd gives the peer time to read the termination message.
func awaitEnd(arrivals <-chan arrival) {
	for limit := time.After(terminateTimeout); ; {
		select {
		case in := <-arrivals:
			if in.err != nil {
				return
			}
		case <-limit:
			return
		}
	}
}

// handle handles a message. An error ends the stream.
func (s *session) handle(ctx context.Context, m *wire.PeerMessage) error {
	switch {
	case m.Heartbeat != nil:
		s.report(event{heartbeat: true})
		return s.retryImports(ctx)
	case m.Response != nil:
		return s.importResource(ctx, m.Response)
	case m.Request != nil:
		s.requested(m.Request)
	case m.Terminated != nil:
		s.log.Info("the peer has deleted the peering; removing its services")
		if err := s.writeName(ctx, wire.PeeringTerminateByIDType, s.peering.ID); err != nil {
			return err
		}
		return errTerminated
	}
	return nil
}

// requested handles a subscription, ACK or NACK. It ignores resource types that only a newer peer knows.
func (s *session) requested(r *wire.PeerRequest) {
	if _, known := importers[r.ResourceURL]; known && !s.subscribed[r.ResourceURL] {
		s.subscribed[r.ResourceURL] = true
		s.subscriptions <- r.ResourceURL
	}
	if r.Error != nil {
		select {
		case s.nacks <- r:
		default: // the exporter remembers no more than that
		}
	}
}
