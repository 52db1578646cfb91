package serverrpc

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/listener"
	"github.com/actor-consul/consul/actors/lib/request/fair"
	"github.com/actor-consul/consul/actors/lib/request/limits"
	"github.com/actor-consul/consul/actors/lib/util/metric"
	"github.com/actor-consul/consul/actors/lib/util/throttle"
	"github.com/actor-consul/consul/actors/serverrpc/frame"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// server has the socket of one life of the actor, and its connections. Only the actor calls
// listen, drain and close. The goroutines of connections use the fields that do not change
// or are locked.
type server struct {
	cfg     Config
	log     *zap.Logger
	methods map[string]*method
	limits  *limits.Refusals
	tokens  *limits.UnknownTokens

	ctx        context.Context // ends with the server, and ends all connections but raft's
	cancel     context.CancelFunc
	draining   context.Context // ends when a drain begins, but not with ctx: a restart is no drain
	startDrain context.CancelFunc

	inFlight   listener.InFlight // requests, snapshots and subscriptions
	muxes      listener.InFlight // multiplexed connections
	requests   *fair.Pool        // for those of all connections
	snapshots  listener.Slots
	unverified *fair.Pool     // connections without a certificate
	incoming   listener.Quota // gRPC calls whose request has not arrived
	grpcConns  chan net.Conn  // new connections for the HTTP/2 server

	warnings *throttle.Shared[warning]

	mu         sync.Mutex // guards connCounts, which the goroutines of connections use
	connCounts *connCounts

	listeners []net.Listener // used by the actor only
}

func newServer(cfg Config, log *zap.Logger) *server {
	s := &server{
		cfg: cfg, log: log, methods: methods(cfg),
		limits: limits.New(log).ReportTo(cfg.Conditions), tokens: newUnknownTokens(log), warnings: throttle.Share(newWarnings()),
		requests: fair.NewPool(cfg.MaxAllRequests), snapshots: make(listener.Slots, maxSnapshots), connCounts: newConnCounts(cfg.MaxConnsPerClient),
		grpcConns: make(chan net.Conn), unverified: fair.NewPool(maxUnverifiedConns),
	}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.draining, s.startDrain = context.WithCancel(context.Background())
	go s.runHTTP2()
	return s
}

// listen binds the address and starts to accept connections.
func (s *server) listen(addr string) (net.Addr, error) {
	ln, err := net.Listen("tcp", addr)
	if err != nil {
		return nil, err
	}
	s.listeners = append(s.listeners, ln)
	go listener.Accept(s.ctx, ln, s.log, s.admit)
	return ln.Addr(), nil
}

// drainLinger is how long a drain waits for clients to close their connections. Idle agents of Consul and of earlier releases never do.
const drainLinger = time.Second

// drain closes the socket and rejects new requests. It returns how many requests are in flight, and a channel that is closed when
// there is none and the clients have disconnected. If the server closed a connection, a request could be on its way, and the client
// could not know whether to repeat it.
func (s *server) drain() (requests int, idle <-chan struct{}) {
	s.unbind()
	s.inFlight.Close()
	s.muxes.Close()
	_, disconnected := s.muxes.Idle()
	requests, answered := s.inFlight.Idle() // before startDrain, which ends blocking queries: they count, too
	s.startDrain()
	done := make(chan struct{})
	go func() {
		defer close(done)
		select {
		case <-disconnected:
		case <-time.After(drainLinger):
		}
		<-answered
	}()
	return requests, done
}

// close closes the socket and all connections. It does not wait for their goroutines, which
// hold nothing that the actor needs after a restart.
func (s *server) close() {
	s.unbind()
	s.cancel()
}

func (s *server) unbind() {
	for _, ln := range s.listeners {
		_ = ln.Close()
	}
	s.listeners = nil
}

// admit serves a connection, or closes it if its client has too many.
func (s *server) admit(nc net.Conn) {
	metric.RPCConnection.Add(1)
	client := clientAddr(nc)
	s.mu.Lock()
	s.connCounts.max = s.cfg.maxConns()
	ok := s.connCounts.add(client)
	s.mu.Unlock()
	if !ok {
		s.limits.Drop("limits.rpc_max_conns_per_client", fair.Caller{Address: client})
		_ = nc.Close()
		return
	}
	counted := &countedConn{Conn: nc, onClose: func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.connCounts.remove(client)
	}}
	go s.serveConn(counted)
}

// warn writes a rate-limited log line about a client.
func (s *server) warn(nc net.Conn, text string, fields ...zap.Field) {
	if _, ok := s.warnings.Allow(warning{clientAddr(nc), text}); ok {
		s.log.Warn(text, append(fields, fromField(nc))...)
	}
}

func newUnknownTokens(log *zap.Logger) *limits.UnknownTokens {
	return limits.NewUnknownTokens(log, "an agent sent an unknown ACL token, either its own or a client's; that agent's log identifies the client")
}

// noteToken counts a request that has failed because its token does not exist. It refuses no further ones: an
// agent has many clients, and slows down those with such tokens itself.
func (s *server) noteToken(nc net.Conn, args wire.Request, err error) {
	if status := s.cfg.Status.Load(); status == nil || status.LeaderID == "" { // it may not have received the token yet
		return
	}
	if err != nil && args.TokenSecret() != "" && errors.Is(err, wire.ErrACLNotFound) && callerOf(s.cfg, args).TokenUnknown() {
		s.tokens.Refused(clientAddr(nc))
	}
}

// refuseInsecure counts and logs a connection or a request that is refused for a reason of
// security.
func (s *server) refuseInsecure(nc net.Conn, text string, fields ...zap.Field) {
	metric.RPCRefused.Add(1)
	s.warn(nc, text, fields...)
}

// handToRaft gives a connection to the raft actor.
func (s *server) handToRaft(nc net.Conn) {
	metric.RPCRaft.Add(1)
	s.cfg.Raft.Tell(&messages.RaftConnAccepted{Conn: nc})
}

// countedConn is a connection that is counted until it is closed, by this server or by raft.
type countedConn struct {
	net.Conn
	once    sync.Once
	onClose func()
}

// Close implements net.Conn.
func (c *countedConn) Close() error {
	err := c.Conn.Close()
	c.once.Do(c.onClose)
	return err
}

// CloseWrite is frame.CloseWrite, which does not see through countedConn by itself.
func (c *countedConn) CloseWrite() error { return frame.CloseWrite(c.Conn) }

// clientAddr returns the IP address of the client; the zero value if it is not known.
func clientAddr(nc net.Conn) netip.Addr {
	tcp, ok := nc.RemoteAddr().(*net.TCPAddr)
	if !ok {
		return netip.Addr{}
	}
	return tcp.AddrPort().Addr().Unmap()
}

// fromField returns the log field with the address of the client.
func fromField(nc net.Conn) zap.Field { return zap.Stringer("from", nc.RemoteAddr()) }
