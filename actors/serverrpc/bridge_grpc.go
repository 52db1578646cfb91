package serverrpc

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/panics"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/util/metric"
	"github.com/actor-consul/consul/actors/serverrpc/frame"
	"github.com/actor-consul/consul/actors/serverrpc/subscribe"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

const (
	// grpcKeepalive is the pause between keep-alives, and grpcPingTimeout the time to answer
	// one. Both are the same as on multiplexed connections; see package frame.
	grpcKeepalive   = 30 * time.Second
	grpcPingTimeout = 10 * time.Second
	// maxGRPCHeaders is the maximum length of the headers of a call, in bytes. This server
	// needs none of their content.
	maxGRPCHeaders = 16 << 10
)

// subscribeMethod is the method for subscriptions. The others are frame.TransferLeader and peeringCalls.
const subscribeMethod = "/subscribe.StateChangeSubscription/Subscribe"

// newHTTP2Server returns the server for gRPC connections. gRPC is HTTP/2 with the status of a
// call in the trailers. The connections come after the TLS handshake, if there is TLS.
func newHTTP2Server(s *server) *http.Server {
	errorLog, err := zap.NewStdLogAt(s.log, zap.DebugLevel) // for errors of clients
	if err != nil {
		panic(err) // only for an unknown level
	}
	srv := &http.Server{
		Handler:           http.HandlerFunc(s.serveCall),
		ErrorLog:          errorLog,
		MaxHeaderBytes:    maxGRPCHeaders,
		ReadHeaderTimeout: s.cfg.HandshakeTimeout, // for the connection preface of HTTP/2
		Protocols:         new(http.Protocols),
		HTTP2: &http.HTTP2Config{
			MaxConcurrentStreams:          s.cfg.MaxRequests,
			MaxReadFrameSize:              16 << 10, // the minimum of HTTP/2
			MaxReceiveBufferPerConnection: 64 << 10, // the minimum of net/http
			MaxReceiveBufferPerStream:     2 * maxMessage,
			SendPingTimeout:               grpcKeepalive,
			PingTimeout:                   grpcPingTimeout,
			WriteByteTimeout:              writeTimeout,
		},
		BaseContext: func(net.Listener) context.Context { return s.ctx },
		ConnContext: func(ctx context.Context, nc net.Conn) context.Context {
			return context.WithValue(ctx, connKey{}, nc)
		},
	}
	srv.Protocols.SetUnencryptedHTTP2(true)
	return srv
}

// connKey is the key of the connection in the context of a call.
type connKey struct{}

// serveGRPC gives a connection to the HTTP/2 server, and waits until it is closed.
func (s *server) serveGRPC(ctx context.Context, nc net.Conn) {
	grpc := &grpcConn{Conn: nc, closed: make(chan struct{})}
	select {
	case s.grpcConns <- grpc:
	case <-s.draining.Done():
		return
	case <-ctx.Done():
		return
	}
	select {
	case <-grpc.closed:
	case <-ctx.Done():
	}
}

// runHTTP2 is the goroutine of the HTTP/2 server. When a drain begins, it shuts the server down,
// which tells the clients to use another server for new calls (GOAWAY).
func (s *server) runHTTP2() {
	srv := newHTTP2Server(s)
	_ = srv.Serve(grpcListener{s}) // returns when a drain begins or s is closed
	_ = srv.Shutdown(s.ctx)
	_ = srv.Close()
}

// grpcListener is the net.Listener of the HTTP/2 server. It returns the connections of grpcConns.
type grpcListener struct{ *server }

var _ net.Listener = grpcListener{}

// Accept implements net.Listener.
func (l grpcListener) Accept() (net.Conn, error) {
	select {
	case nc := <-l.grpcConns:
		return nc, nil
	case <-l.draining.Done():
	case <-l.ctx.Done():
	}
	return nil, net.ErrClosed
}

// Close implements net.Listener.
func (l grpcListener) Close() error { return nil }

// Addr implements net.Listener.
func (l grpcListener) Addr() net.Addr { return &net.TCPAddr{} }

// grpcConn is a connection of the HTTP/2 server. It hides a *tls.Conn, because net/http would do
// the TLS handshake again.
type grpcConn struct {
	net.Conn
	once   sync.Once
	closed chan struct{}
}

// Close implements net.Conn.
func (c *grpcConn) Close() error {
	c.once.Do(func() { close(c.closed) })
	return c.Conn.Close()
}

// serveCall is the HTTP handler of calls. It runs on a goroutine for each call.
func (s *server) serveCall(w http.ResponseWriter, r *http.Request) {
	if r.Method != http.MethodPost || !isGRPC(r.Header.Get("Content-Type")) {
		w.WriteHeader(http.StatusUnsupportedMediaType)
		return
	}
	metric.RPCRequest.Add(1)
	s.cfg.Served.Count()
	resp := &callResponse{w: w, ctl: http.NewResponseController(w), timeout: s.cfg.StallTimeout}
	err := s.executeCall(r, resp)
	if r.Context().Err() != nil {
		return // the client has ended the call, or the server is closed
	}
	if err != nil {
		metric.RPCRequestError.Add(1)
	}
	resp.writeStatus(statusOf(err))
}

// executeCall executes a call. A panic becomes an error, and affects no other call.
func (s *server) executeCall(r *http.Request, resp *callResponse) (err error) {
	nc := r.Context().Value(connKey{}).(net.Conn)
	defer func() {
		if reason := recover(); reason != nil {
			panics.Log(s.log, "a request failed", reason, zap.String("method", r.URL.Path), fromField(nc))
			err = messages.ErrCrashed
		}
	}()
	aboutPeering := peeringCalls[r.URL.Path] != nil
	if !aboutPeering && r.URL.Path != frame.TransferLeader && (r.URL.Path != subscribeMethod || s.cfg.NoSubscriptions) {
		return &status{codeUnimplemented, "unknown method " + r.URL.Path}
	}
	b, release, err := s.receiveCall(nc, r, resp)
	defer release()
	if err != nil {
		return err
	}
	if !s.inFlight.Enter() {
		return messages.ErrLeaving
	}
	defer s.inFlight.Leave()
	if aboutPeering {
		return s.servePeeringCall(r, b, resp)
	}
	if r.URL.Path == frame.TransferLeader {
		return s.transferLeader(r, b, resp)
	}
	return s.serveSubscription(r, b, resp)
}

// transferLeader has the leader transfer its leadership. Consul's agents ask for that by gRPC only.
func (s *server) transferLeader(r *http.Request, message []byte, resp *callResponse) error {
	id, err := frame.ReadTransferLeader(message)
	if err != nil {
		return &status{codeInvalidArgument, err.Error()}
	}
	args := &wire.TransferLeaderRequest{ID: id}
	args.SetTokenSecret(r.Header.Get(frame.TokenHeader))
	if err := callerOf(s.cfg, args).InvokeForAgent(r.Context(), dispatch.TransferLeader, args, &struct{}{}); err != nil {
		return err
	}
	if err := resp.send(frame.LeaderTransferred); err != nil {
		return err
	}
	return resp.flush()
}

// serveSubscription sends events until the client or this server ends the subscription. It always
// returns an error, because a subscription has no regular end.
func (s *server) serveSubscription(r *http.Request, message []byte, resp *callResponse) error {
	req, err := subscribe.ReadRequest(message)
	if err != nil {
		return &status{codeInvalidArgument, err.Error()}
	}
	ctx, cancel := context.WithCancelCause(r.Context())
	defer cancel(nil)
	defer context.AfterFunc(s.draining, func() { cancel(messages.ErrLeaving) })()
	if err = s.subscribe(ctx, req, resp); resp.timedOut() {
		nc := r.Context().Value(connKey{}).(net.Conn)
		s.warn(nc, "closed a subscription: the client is not reading", zap.Stringer("topic", req.Topic))
	}
	return err
}

// deadlineBytes is how many bytes the client has to read within StallTimeout.
const deadlineBytes = 64 << 10

// callResponse writes the messages and the status of a call. A client that reads too slowly
// exceeds the write deadline, which ends the call.
type callResponse struct {
	w       http.ResponseWriter
	ctl     *http.ResponseController
	timeout time.Duration // for each deadlineBytes

	started  bool      // a message was sent
	budget   int       // how many bytes may be written before the deadline is extended
	deadline time.Time // zero: nothing was written since the last flush
}

// send writes a message. It may stay in a buffer until flush.
func (r *callResponse) send(message []byte) error {
	if !r.started {
		r.w.Header().Set("Content-Type", "application/grpc")
		r.started = true
	}
	for _, data := range [][]byte{messagePrefix(message), message} {
		for chunk := range slices.Chunk(data, deadlineBytes) {
			if r.budget -= len(chunk); r.budget < 0 {
				r.extendDeadline(deadlineBytes)
			}
			if _, err := r.w.Write(chunk); err != nil {
				return fmt.Errorf("send an event to the client: %w", err)
			}
		}
	}
	return nil
}

// extendDeadline gives the client the full timeout for the next bytes.
func (r *callResponse) extendDeadline(bytes int) {
	r.budget, r.deadline = bytes, time.Now().Add(r.timeout)
	_ = r.ctl.SetWriteDeadline(r.deadline)
}

// flush sends the buffered messages, and removes the deadline until the next message.
func (r *callResponse) flush() error {
	if r.deadline.IsZero() {
		return nil
	}
	if err := r.ctl.Flush(); err != nil {
		return err
	}
	r.budget, r.deadline = 0, time.Time{}
	return r.ctl.SetWriteDeadline(time.Time{})
}

// timedOut reports whether the client has exceeded the deadline.
func (r *callResponse) timedOut() bool { return !r.deadline.IsZero() && !time.Now().Before(r.deadline) }

// writeStatus sends the status of the call in the trailers. If no message was sent, the status is
// in the headers: that tells the client that it may repeat the call.
func (r *callResponse) writeStatus(s *status) {
	prefix := http.TrailerPrefix
	if !r.started {
		prefix = ""
		r.w.Header().Set("Content-Type", "application/grpc")
	}
	r.w.Header().Set(prefix+"Grpc-Status", strconv.Itoa(int(s.code)))
	r.w.Header().Set(prefix+"Grpc-Message", percentEncode(s.text))
}
