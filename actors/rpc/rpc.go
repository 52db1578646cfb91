// Package rpc is the listener of port 8400, through which the commands of this program, and those
// of Consul 0.1 to 0.7, send requests to the agent.
//
//	consul members, join, ... ──▶ rpc ──JoinPool, ForceLeave──▶ gossip, ──KeyringOperation──▶ dispatch
//	                                  ──BeginLeave──▶ leave
//	                                  ──SubscribeLogs──▶ logs
//	                                  ──Reload, ListActors──▶ supervisor
//	leave ──Drain──▶ rpc ◀──Reconfigure── supervisor
//
// The actor owns the listening sockets: it binds them, tries again, drains them and closes
// them. Each connection is served on goroutines of its own (the bridge files), which ask
// the other actors and read what these have published. Nothing of a connection passes
// through the mailbox.
//
// Nothing survives a restart: the connections are closed, and the sockets are bound again.
//
// It knows the protocol from messages/agentrpc and has no rules of its own about
// members, keys or logs. The protocol has no tokens. As in Consul, every client that can
// connect has the rights of the agent itself, which is why the default address is that of
// the loopback (rights.go).
package rpc

import (
	"context"
	"net"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/actorkit/listener"
	"github.com/actor-consul/consul/actors/lib/actorkit/mailbox"
	"github.com/actor-consul/consul/actors/lib/actorkit/msgtrace"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/memory"
	"github.com/actor-consul/consul/messages"
)

// Name is the name the actor is spawned under.
const Name = "rpc"

// Purpose describes the actor to operators.
const Purpose = "the RPC listener for the CLI"

// The defaults of Config.
const (
	DefaultMaxConns         = 512
	DefaultHandshakeTimeout = 5 * time.Second
	DefaultRetryInterval    = 10 * time.Second
)

// maxConnsPerClient limits the connections from one address, unless the limit of HTTP is lower.
const maxConnsPerClient = 128

// Config is what the actor needs from the rest of the agent.
type Config struct {
	Logger    *zap.Logger         // required
	Listeners []messages.Listener // required

	// Socket has the owner and the permissions of the files of unix sockets.
	Socket listener.SocketFile

	// Explicit is true if the user has set these addresses. Then the agent does not start
	// when one of them is taken. Otherwise the actor tries again until it is free.
	Explicit bool

	HTTPAddrs []string  // where this agent serves plain HTTP
	HTTPRules HTTPRules // restrict the commands
	// HTTPMaxConnsPerClient is limits.http_max_conns_per_client until the first Reconfigure; 0: no limit.
	HTTPMaxConnsPerClient int

	// Memory is the budget for large responses. nil: they have no limit.
	Memory *memory.Budget

	// Tokens holds the default token, which applies to all commands: the protocol has no tokens. Optional.
	Tokens *messages.Published[messages.AgentTokens]

	NodeName   string // required
	Server     bool   // this agent is a server
	Datacenter string // required

	Invoker    *dispatch.Invoker            // required
	LAN, WAN   ask.Address[messages.Gossip] // WAN has no PID where there is no WAN pool
	Leave      ask.Address[messages.Leave]
	Supervisor ask.Address[messages.Supervisor] // required
	Logs       ask.Address[messages.Logs]       // required
	Audit      ask.Address[messages.Audit]      // records restarts of actors; optional

	LANView *messages.Published[messages.PoolView] // required
	WANView *messages.Published[messages.PoolView] // nil where there is no WAN pool

	// Stats returns what `consul info` prints, by group and name. Required; see NewStats. It
	// is called on the goroutines of connections, and may block.
	Stats func(context.Context) map[string]map[string]string

	// ParseLogFilter compiles a filter for the log stream. Required.
	ParseLogFilter func(context.Context, string) (messages.LogFilter, error)

	// Zero means the default.
	MaxConns         int           // open connections; further ones are closed
	HandshakeTimeout time.Duration // for the handshake command on a new connection
	RetryInterval    time.Duration // between attempts to bind an address that is taken

	// Bound, if not nil, receives the addresses of the sockets, first before the actor reports
	// that it is ready.
	Bound *messages.Published[[]net.Addr]

	// Served counts the requests. Optional.
	Served *listener.Counter
	// Tracer is the source of message traces. Required for them.
	Tracer *msgtrace.Tracer

	httpConns *atomic.Int64 // the current HTTPMaxConnsPerClient; it survives a restart
}

// New returns the producer of an RPC listener.
func New(cfg Config) actor.Producer {
	if cfg.MaxConns <= 0 {
		cfg.MaxConns = DefaultMaxConns
	}
	if cfg.HandshakeTimeout <= 0 {
		cfg.HandshakeTimeout = DefaultHandshakeTimeout
	}
	if cfg.RetryInterval <= 0 {
		cfg.RetryInterval = DefaultRetryInterval
	}
	cfg.httpConns = new(atomic.Int64)
	cfg.httpConns.Store(int64(cfg.HTTPMaxConnsPerClient))
	started := new(bool)
	return func() actor.Actor {
		return &rpcActor{
			cfg: cfg, log: cfg.Logger.Named("agent").Named(Name), started: started,
			retry: listener.Retry{Every: cfg.RetryInterval}, rebind: listener.AfterRestart(),
		}
	}
}

// rpcActor owns the sockets. Only the mailbox uses its fields.
type rpcActor struct {
	cfg Config
	log *zap.Logger

	srv     *server
	unbound []messages.Listener // addresses that could not be bound yet
	retry   listener.Retry
	warned  bool // the log has a warning about unbound addresses

	started *bool // shared with the next instance
	rebind  listener.Retry
}

var _ actor.Actor = (*rpcActor)(nil)

// retryListen is the actor's own message: try again to bind the unbound addresses.
type retryListen struct{}

// retryStart does the same before the actor is ready.
type retryStart struct{}

// Receive implements actor.Actor.
func (a *rpcActor) Receive(ctx actor.Context) {
	switch msg := ctx.Message().(type) {
	case *actor.Started:
		a.start(ctx)
	case *actor.Stopping, *actor.Restarting:
		a.release()
	case *messages.Reconfigure:
		a.cfg.httpConns.Store(int64(msg.HTTP.MaxConnsPerClient))
	case *messages.Drain:
		a.drain(ctx, msg)
	case *retryStart:
		a.finishStart(ctx)
	case *retryListen:
		a.listen(ctx)
	default:
		mailbox.Unhandled(a.log, msg)
	}
}

func (a *rpcActor) start(ctx actor.Context) {
	a.srv = newServer(a.cfg, a.log)
	a.unbound = a.cfg.Listeners
	a.finishStart(ctx)
}

// finishStart retries after a restart, because a script that is just starting can hold the old socket for a moment.
func (a *rpcActor) finishStart(ctx actor.Context) {
	if err := a.listen(ctx); err != nil && a.cfg.Explicit {
		a.rebind.Failed(ctx, a.log, *a.started, err, &retryStart{})
		return
	}
	*a.started = true
	ctx.Request(ctx.Parent(), &messages.Ready{})
}

// listen binds the unbound addresses, and returns the first error. Unless the user has set the
// addresses, it tries again later.
func (a *rpcActor) listen(ctx actor.Context) (first error) {
	wanted := a.unbound
	a.unbound = nil
	for _, l := range wanted {
		err := a.srv.listen(l)
		switch {
		case err == nil && a.warned:
			a.log.Info("listening, after a retry", zap.String("address", l.Address))
		case err != nil:
			a.unbound = append(a.unbound, l)
			if first == nil {
				first = cannotListen(l, err)
			}
		}
	}
	if a.cfg.Bound != nil {
		bound := a.srv.addrs()
		a.cfg.Bound.Publish(&bound)
	}
	if first != nil && !a.cfg.Explicit {
		a.retryLater(ctx, first)
	}
	return first
}

// retryLater schedules the next attempt. It logs only the first error.
func (a *rpcActor) retryLater(ctx actor.Context, why error) {
	if !a.warned {
		a.warned = true
		a.log.Warn("could not bind an RPC address; continuing without it and retrying",
			zap.Duration("every", a.retry.Every), zap.Error(why))
	}
	a.retry.Schedule(ctx, &retryListen{})
}

// drain closes the sockets and reports when no command is in flight. It does not wait for
// a monitor, which lasts as long as the agent, nor for a leave, which waits for this very
// step.
func (a *rpcActor) drain(ctx actor.Context, msg *messages.Drain) {
	a.retry.Stop()
	a.unbound = nil
	a.srv.drain()
	commands, idle := a.srv.inFlight.Idle()
	monitors, report := &a.srv.monitors, listener.ReportOn(ctx, msg)
	go func() {
		monitors.AwaitIdle(listener.MonitorGrace)
		report.WhenIdle(commands, "command", idle) // at the latest when the server is closed, which ends all commands
	}()
}

func (a *rpcActor) release() {
	if a.srv != nil {
		a.srv.close()
	}
}
