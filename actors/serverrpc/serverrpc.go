// Package serverrpc is the listener of port 8300, through which servers and client agents send
// requests to a server.
//
//	servers, client agents ──▶ serverrpc ──RaftConnAccepted──▶ raft
//	                                     ──RemovePeer, GetRaftConfiguration──▶ raft
//	                                     ──dispatch──▶ endpoints, operations
//	leave ──Drain──▶ serverrpc
//
// The first byte of a connection selects the protocol (package frame):
//
//   - raft: the connection is handed to the raft actor, which owns it from then on
//   - WAN gossip that has come through mesh gateways: the same, to the WAN pool (bridge_gateways.go)
//   - a snapshot: one request and an archive (bridge_snapshot.go)
//   - gRPC: client agents of Consul subscribe to changes (bridge_subscribe.go)
//   - RPC, with or without multiplexing: each request runs on a goroutine of its own, in
//     package dispatch, or in this package if it is about the server itself (methods.go). A blocking
//     query has no goroutine while it waits
//
// Nothing of a connection passes through the mailbox.
//
// The actor owns the listening socket. Nothing survives a restart: the connections are
// closed, and the socket is bound again. Only raft's connections stay open.
//
// Where TLS is configured (actors/agent/certs), the certificate identifies the other side. Raft,
// and the methods that only servers need, are then for servers alone. Without TLS, every
// program that reaches the port may send requests, as in Consul. The client side of the
// protocol is the package client.
package serverrpc

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"net"
	"net/netip"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/actorkit/listener"
	"github.com/actor-consul/consul/actors/lib/actorkit/mailbox"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/memory"
	"github.com/actor-consul/consul/actors/lib/request/watch"
	"github.com/actor-consul/consul/messages"
)

// Name is the name the actor is spawned under.
const Name = "serverrpc"

// Purpose describes the actor to operators.
const Purpose = "the RPC listener for other agents"

// The defaults of Config.
const (
	DefaultMaxConnsPerClient = 100      // as rpc_max_conns_per_client in Consul
	DefaultMaxRequest        = 2 << 20  // bytes; more than the largest body of the HTTP API with its default limits
	DefaultMaxRequests       = 40 << 10 // more than actors/http.Limits.MaxRequests: a client agent has one for each client that waits
	DefaultMaxAllRequests    = 1 << 20
	DefaultHandshakeTimeout  = 5 * time.Second
	DefaultStallTimeout      = 30 * time.Second
)

// Config is what the actor needs from the rest of the agent.
type Config struct {
	Logger *zap.Logger // required
	Addr   string      // required: host:port to listen at

	AlsoLoopback bool         // also listen on 127.0.0.1, with the same port
	AlsoBind     []netip.Addr // more addresses with that port

	Raft       ask.Address[messages.Raft]               // required
	Status     *messages.Published[messages.RaftStatus] // required
	Invoker    *dispatch.Invoker                        // required
	Follower   *watch.Manager                           // required: for subscriptions
	Datacenter string                                   // required

	// LAN is the LAN pool, for Peer.AliveMembers. Optional.
	LAN *messages.Published[messages.PoolView]

	// Memory is for large requests and answers. nil: they have no limit.
	Memory *memory.Budget

	// Security has the rules for TLS. Default: no TLS.
	Security Security
	// Revoked reports whether open connections with a client certificate must be closed. Optional.
	Revoked func(*x509.Certificate) bool

	// Gossip is the WAN pool, for what other datacenters send it through mesh gateways. Optional.
	Gossip ask.Address[messages.Gossip]

	// Conditions reports rejected callers. Optional.
	Conditions condition.Reporter

	// NoSubscriptions refuses the subscriptions of Consul's client agents, as if there were none.
	NoSubscriptions bool

	// Zero means the default.
	MaxConnsPerClient int           // open connections from one IP address; further ones are closed
	MaxRequest        int           // maximum length of the arguments of a call, in bytes
	MaxRequests       int           // requests of one connection at the same time, blocking queries included
	MaxAllRequests    int           // those of all connections
	HandshakeTimeout  time.Duration // for the first byte, and for the TLS handshake
	StallTimeout      time.Duration // for each read and write of a snapshot, and for 64 KiB of events

	// Overrides replaces MaxConnsPerClient after a reload. Optional.
	Overrides *messages.Published[messages.Overrides]

	// Bound, if not nil, receives the address of the socket before the actor reports that it is
	// ready.
	Bound *messages.Published[net.Addr]

	// Served counts the requests. Optional.
	Served *listener.Counter
}

// Security has the rules for TLS on incoming connections. The goroutines of connections call its
// methods, once for each connection. The results may change at any time.
type Security interface {
	// Incoming returns the configuration for clients that begin a TLS handshake; nil: TLS is
	// not configured.
	Incoming() *tls.Config
	// IncomingUnverified returns the configuration for clients that want a certificate; nil:
	// this server gives out none.
	IncomingUnverified() *tls.Config
	// AllowsPlain reports whether connections without TLS are accepted.
	AllowsPlain() bool
	// AuthorizeServer returns nil if the client may act as a server, and otherwise the
	// reason why not. The state is nil without TLS.
	AuthorizeServer(*tls.ConnectionState) error
	// AuthorizeAnyServer is like AuthorizeServer, and accepts the servers of other datacenters, too.
	AuthorizeAnyServer(*tls.ConnectionState) error
}

// insecure is the Security of a port without TLS.
type insecure struct{}

var _ Security = insecure{}

// Incoming implements Security.
func (insecure) Incoming() *tls.Config { return nil }

// IncomingUnverified implements Security.
func (insecure) IncomingUnverified() *tls.Config { return nil }

// AllowsPlain implements Security.
func (insecure) AllowsPlain() bool { return true }

// AuthorizeServer implements Security.
func (insecure) AuthorizeServer(*tls.ConnectionState) error { return nil }

// AuthorizeAnyServer implements Security.
func (insecure) AuthorizeAnyServer(*tls.ConnectionState) error { return nil }

// New returns the producer of a listener on port 8300.
func New(cfg Config) actor.Producer {
	cfg.MaxConnsPerClient = cmp.Or(cfg.MaxConnsPerClient, DefaultMaxConnsPerClient)
	cfg.MaxRequest = cmp.Or(cfg.MaxRequest, DefaultMaxRequest)
	cfg.MaxRequests = cmp.Or(cfg.MaxRequests, DefaultMaxRequests)
	cfg.MaxAllRequests = cmp.Or(cfg.MaxAllRequests, DefaultMaxAllRequests)
	cfg.HandshakeTimeout = cmp.Or(cfg.HandshakeTimeout, DefaultHandshakeTimeout)
	cfg.StallTimeout = cmp.Or(cfg.StallTimeout, DefaultStallTimeout)
	if cfg.Security == nil {
		cfg.Security = insecure{}
	}
	log := cfg.Logger.Named("consul").Named("rpc")
	return func() actor.Actor {
		return &serverrpcActor{cfg: cfg, log: log, retry: listener.Retry{Every: 100 * time.Millisecond, Max: 10}}
	}
}

// serverrpcActor owns the socket. Only the mailbox uses its fields.
type serverrpcActor struct {
	cfg Config
	log *zap.Logger

	srv   *server
	retry listener.Retry
}

var _ actor.Actor = (*serverrpcActor)(nil)

// retryListen is the actor's own message: try again to bind the address.
type retryListen struct{}

// Receive implements actor.Actor.
func (a *serverrpcActor) Receive(ctx actor.Context) {
	switch msg := ctx.Message().(type) {
	case *actor.Started:
		a.start(ctx)
	case *actor.Stopping, *actor.Restarting:
		a.release()
	case *messages.Drain:
		a.drain(ctx, msg)
	case *retryListen:
		a.listenUnlessDraining(ctx)
	default:
		mailbox.Unhandled(a.log, msg)
	}
}

func (a *serverrpcActor) start(ctx actor.Context) {
	a.srv = newServer(a.cfg, a.log)
	a.listen(ctx)
}

// bindCauses tells the user what to do when the address cannot be bound.
var bindCauses = listener.Causes{
	Taken:  "the port is in use by another process, perhaps another agent: stop it, or choose another port with ports.server or -server-port",
	Absent: "this machine does not have that address: choose a local address with -bind",
	Denied: "ports below 1024 require privileges: choose another with ports.server",
	Other:  "choose another with -bind or ports.server",
}

// listen binds the address. While the address is taken, it tries again, for about a second: a process, or this actor before a
// restart, may still be closing it.
func (a *serverrpcActor) listen(ctx actor.Context) {
	addr := a.cfg.Addr
	bound, err := a.srv.listen(addr)
	if err == nil {
		for _, addr = range listener.Addrs(bound.String(), a.cfg.AlsoLoopback, a.cfg.AlsoBind)[1:] {
			if _, err = a.srv.listen(addr); err != nil {
				break
			}
		}
	}
	if err != nil {
		a.srv.unbind()
		a.retry.Failed(ctx, a.log, true, listener.CannotListen("the server RPC", addr, err, bindCauses), &retryListen{})
		return
	}
	if a.cfg.Bound != nil {
		a.cfg.Bound.Publish(&bound)
	}
	ctx.Request(ctx.Parent(), &messages.Ready{})
}

// listenUnlessDraining binds the address again, unless the agent is leaving.
func (a *serverrpcActor) listenUnlessDraining(ctx actor.Context) {
	if a.srv.draining.Err() == nil {
		a.listen(ctx)
	}
}

// drain closes the socket and reports when no request is in flight. Blocking queries are
// answered with the present state, subscriptions end, and new requests are refused.
func (a *serverrpcActor) drain(ctx actor.Context, msg *messages.Drain) {
	a.retry.Stop()
	requests, idle := a.srv.drain()
	listener.ReportOn(ctx, msg).WhenIdle(requests, "request", idle) // at the latest when the server is closed, which ends all requests
}

func (a *serverrpcActor) release() {
	if a.srv != nil {
		a.srv.close()
	}
}

// maxConns returns the current limit of connections per client.
func (c *Config) maxConns() int {
	if c.Overrides == nil || c.Overrides.Load() == nil {
		return c.MaxConnsPerClient
	}
	return cmp.Or(c.Overrides.Load().RPCMaxConnsPerClient, DefaultMaxConnsPerClient)
}
