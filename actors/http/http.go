// Package http is the HTTP listener: Consul's API on port 8500.
//
//	clients ──request──▶ net/http ──dispatch.Read, dispatch.Write──▶ state, raft
//	                              ──ask.Do──▶ gossip, leave, logs, raft, supervisor
//	supervisor ──Reconfigure──▶ http ◀──Drain── leave
//
// The actor owns the sockets: it opens them, closes them, and drains them when the agent
// leaves. The package transport has the code for sockets and connections; this package has the
// API.
//
// Requests do not pass through the mailbox. Each is served on the goroutine of its
// connection. The table in routes.go maps its path and method to a handler. Most handlers
// are a query, a command or an operation: a value that says which endpoint to call, where the
// arguments are in the request, and what the answer shows. Checks, headers, blocking queries
// and encoding are the same for all requests (api.go, query.go, command.go, respond.go).
//
// A handler that panics answers its own request with an error, and affects no other one. A
// restart of the actor closes every connection and opens the sockets again; the
// reconfigured settings stay in force.
//
// The listener decides nothing about the cluster and keeps no data. It does not know which
// server answers a request: actors/lib/request/dispatch chooses it.
package http

import (
	"context"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/http/transport"
	"github.com/actor-consul/consul/actors/lib/actorkit/listener"
	"github.com/actor-consul/consul/actors/lib/actorkit/mailbox"
	"github.com/actor-consul/consul/actors/lib/actorkit/work"
	"github.com/actor-consul/consul/messages"
)

// Name is the name of the actor.
const Name = "http"

// Purpose describes the actor to operators.
const Purpose = "the HTTP listener"

// New returns the producer of an HTTP listener.
func New(cfg Config) actor.Producer {
	cfg.Limits.setDefaults()
	s := &sharedState{clientErrors: transport.NewClientErrors(cfg.Logger.Named(Name))}
	s.settings.Publish(&cfg.Settings)
	return func() actor.Actor {
		return &httpActor{cfg: cfg, log: cfg.Logger.Named(Name), shared: s, retry: listener.AfterRestart()}
	}
}

// sharedState is what an instance of the actor takes over from the one before it, after a
// restart.
type sharedState struct {
	settings     messages.Published[messages.HTTPConfig]
	bound        bool // a previous instance has listened, and its sockets may still be closing
	leaving      bool // a drain has begun; after a restart, the actor does not listen again
	clientErrors *transport.ClientErrors
}

// httpActor owns the sockets. Only the mailbox uses its fields, except api, which the goroutines
// of the connections use, too.
type httpActor struct {
	cfg    Config
	log    *zap.Logger
	shared *sharedState

	api            *api
	server         *transport.Server  // nil while not listening
	cancelRequests context.CancelFunc // ends all requests, and finishDrain
	retry          listener.Retry
}

var _ actor.Actor = (*httpActor)(nil)

// The actor's own messages.
type (
	retryListen  struct{} // try again to open the sockets
	socketFailed struct { // a socket accepts no more connections, although the actor has not closed it
		server *transport.Server
		err    error
	}
)

// Receive implements actor.Actor.
func (a *httpActor) Receive(ctx actor.Context) {
	switch msg := ctx.Message().(type) {
	case *actor.Started, *retryListen:
		a.listen(ctx)
	case *messages.Reconfigure:
		a.shared.settings.Publish(&msg.HTTP)
	case *messages.Drain:
		a.drain(ctx, msg)
	case *socketFailed:
		a.socketFailed(msg)
	case *actor.Stopping, *actor.Restarting:
		a.close(ctx)
	default:
		mailbox.Unhandled(a.log, msg)
	}
}

// listen opens the sockets and begins to serve. After a restart, the system may take a
// moment to free the ports. At the first start, a port that is taken is a mistake that a
// person has to correct.
func (a *httpActor) listen(ctx actor.Context) {
	if a.shared.leaving {
		ctx.Request(ctx.Parent(), &messages.Ready{})
		return
	}
	server, err := transport.Listen(a.transport())
	if err != nil {
		a.retry.Failed(ctx, a.log, a.shared.bound, err, &retryListen{})
		return
	}
	a.shared.bound = true
	a.serve(ctx, server)
	ctx.Request(ctx.Parent(), &messages.Ready{})
}

func (a *httpActor) transport() transport.Config {
	settings := &a.shared.settings
	return transport.Config{
		Logger: a.log, Addrs: a.cfg.Addrs, TLSAddrs: a.cfg.TLSAddrs, TLS: a.cfg.TLS, Socket: a.cfg.Socket, Listen: a.cfg.Listen, OwnConns: a.cfg.OwnConns,
		MaxHeaderBytes:    a.cfg.Limits.MaxHeaderBytes,
		ReadHeaderTimeout: a.cfg.Limits.ReadHeaderTimeout,
		HandshakeTimeout:  a.cfg.Limits.HandshakeTimeout,
		IdleTimeout:       a.cfg.Limits.IdleTimeout,
		MaxConnsPerClient: func() int { return settings.Load().MaxConnsPerClient },
		ClientErrors:      a.shared.clientErrors,
	}
}

func (a *httpActor) serve(ctx actor.Context, server *transport.Server) {
	base, cancel := context.WithCancel(context.Background())
	a.cancelRequests = cancel
	a.api = newAPI(base, a.cfg, a.log, &a.shared.settings)
	a.server = server
	for _, addr := range server.Addrs() {
		a.log.Info("listening", zap.Stringer("address", addr))
	}
	self := mailbox.Self(ctx)
	server.Serve(base, a.api, func(err error) { self.Tell(&socketFailed{server, err}) })
}

// drain closes the sockets, answers the blocking queries with the current state, and reports
// when no request is in flight.
func (a *httpActor) drain(ctx actor.Context, msg *messages.Drain) {
	a.shared.leaving = true
	report := listener.ReportOn(ctx, msg)
	if a.server == nil {
		a.retry.Stop()
		report.Done("was not listening", nil)
		return
	}
	a.server.StopAccepting()
	begun, idle := a.api.inFlight.Idle() // before startDraining, to count the blocking queries
	a.api.stopping.Store(true)
	a.api.startDraining()
	go finishDrain(a.server, a.api, begun, idle, msg.Budget, report)
}

// socketFailed panics, so that the supervisor restarts the actor and its sockets are opened
// again. It ignores a late message about the sockets of a previous instance.
func (a *httpActor) socketFailed(msg *socketFailed) {
	if msg.server == a.server {
		panic(msg.err.Error())
	}
}

// close closes the sockets and all connections.
func (a *httpActor) close(ctx actor.Context) {
	if a.server == nil {
		return
	}
	a.api.startDraining()
	a.cancelRequests()
	a.server.Close()
	a.server = nil
	if auditor := a.api.auditor; auditor != nil {
		work.Of(ctx).Go("writing the audit log", func() { auditor.flush(context.Background()) })
	}
}
