// Package dns is the DNS listener. It answers for the zone of the datacenter on port
// 8600, over UDP and TCP.
//
//	clients ──query──▶ reader: packed answers (UDP only)
//	                     └─▶ miekg/dns ──▶ cached responses
//	                                         ├─▶ zone ──read──▶ the view of the catalog
//	                                         └─▶ recursors, for names outside of the zone
//	supervisor ──Reconfigure──▶ dns ◀──Drain── leave
//
// The actor opens the sockets, closes them, and drains them when the agent leaves. While
// there is no leader, service lookups omit the instances that the router publishes.
// Queries never pass through its mailbox. Each query that has no packed answer runs on
// its own goroutine (bridge.go) and reads the state that the last write has published. An
// election or a lost leader therefore stops no answer. A server that has not restored its
// state yet answers SERVFAIL.
//
// The rules for answers need no socket. question.go parses a name into a lookup.
// answer.go and the files answer_*.go create the records from the lookup, the view and
// the settings. locality.go and weights.go choose and order a service's instances. size.go
// leaves out the records that do not fit. recurse.go forwards queries to recursors.
// reason.go says why a response has no answers, and explain.go and trace.go explain a query to an operator.
//
// A response stays valid until one of the catalog rows changes that it was made from. It
// is cached for both protocols (response_cache.go). In addition, each goroutine that
// reads a UDP socket caches packed answers and sends them itself, with the records in
// changing order (packed.go, reader.go).
//
// A name of another datacenter is looked up at a server there (remote.go). Queries for
// the same name at the same time share one request. The number of waiting queries and the
// time that they wait are limited. An unknown datacenter has no names (NXDOMAIN). The log
// reports a datacenter that does not answer.
//
// A prepared query is executed by a server, and only the client's own query waits for
// that (execute.go). The answer is for this client alone and keeps the order of the
// result.
//
// The last answers of other servers are cached, and used when these servers do not answer
// in time (remote_cache.go). A client gets SERVFAIL only if there is no such answer.
//
// If a handler panics, only its own query fails, with SERVFAIL. After a restart the actor
// listens at the same ports, with the settings of the last Reconfigure.
package dns

import (
	"fmt"
	"net/netip"
	"sync/atomic"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/listener"
	"github.com/actor-consul/consul/actors/lib/actorkit/mailbox"
	"github.com/actor-consul/consul/messages"
)

// Name is the name the actor is spawned under.
const Name = "dns"

// Purpose describes the actor to operators.
const Purpose = "the DNS listener"

// New returns the producer of a DNS listener.
func New(cfg Config) actor.Producer {
	cfg.Limits = cfg.Limits.orDefaults()
	persistent := &persistentState{}
	persistent.settings.Store(newSettings(cfg.DNS))
	return func() actor.Actor {
		return &dnsActor{cfg: cfg, log: cfg.Logger.Named(Name), persistent: persistent, retry: listener.AfterRestart()}
	}
}

// persistentState survives a restart of the actor.
type persistentState struct {
	settings atomic.Pointer[settings] // see server.currentSettings
	bound    []netip.AddrPort         // where the actor listens, to bind the same ports again after a restart
	leaving  bool                     // a drain has begun; the actor does not listen again after a restart
}

// dnsActor owns the sockets. All fields belong to the mailbox.
type dnsActor struct {
	cfg        Config
	log        *zap.Logger
	persistent *persistentState

	server *server // nil while not listening
	retry  listener.Retry
}

var _ actor.Actor = (*dnsActor)(nil)

// The messages that the actor and its goroutines send to the actor.
type (
	retryListen struct{} // opens the sockets again
	serveEnded  struct { // a socket has stopped serving
		server *server
		socket string
		err    error
	}
)

// Receive implements actor.Actor.
func (a *dnsActor) Receive(ctx actor.Context) {
	switch msg := ctx.Message().(type) {
	case *actor.Started:
		a.listen(ctx)
	case *retryListen:
		a.listen(ctx)
	case *messages.Reconfigure:
		a.persistent.settings.Store(newSettings(msg.DNS))
		a.warnIfOpenResolver()
	case *messages.Drain:
		a.drain(ctx, msg)
	case *serveEnded:
		a.serveEnded(msg)
	case *actor.Stopping, *actor.Restarting:
		a.close()
	default:
		mailbox.Unhandled(a.log, msg)
	}
}

// listen opens the sockets and starts to serve. After a restart, the old sockets may
// still hold the ports for a moment, so the actor retries. At the first start, an address
// that is in use is an error that the operator must resolve.
func (a *dnsActor) listen(ctx actor.Context) {
	if a.persistent.leaving {
		ctx.Request(ctx.Parent(), &messages.Ready{})
		return
	}
	sockets, err := openAll(a.cfg.Addrs, a.persistent.bound)
	if err != nil {
		a.retry.Failed(ctx, a.log, a.persistent.bound != nil, err, &retryListen{})
		return
	}
	a.persistent.bound = addresses(sockets)
	if a.cfg.Bound != nil {
		bound := a.persistent.bound
		a.cfg.Bound.Publish(&bound)
	}
	a.server = newServer(a.cfg, a.log, &a.persistent.settings, mailbox.Self(ctx))
	a.server.serve(sockets)
	if a.cfg.Responder != nil {
		a.cfg.Responder.Publish(&messages.DNSResponder{Answer: a.server.answerMessage, Explain: a.server.explain})
	}
	for _, at := range a.persistent.bound {
		a.log.Info("listening", zap.Stringer("address", at), zap.Strings("networks", []string{"udp", "tcp"}))
	}
	a.warnIfOpenResolver()
	ctx.Request(ctx.Parent(), &messages.Ready{})
}

// drain stops taking queries, and reports when the queries in flight are answered.
func (a *dnsActor) drain(ctx actor.Context, msg *messages.Drain) {
	a.persistent.leaving = true
	a.retry.Stop()
	report := listener.ReportOn(ctx, msg)
	if a.server == nil {
		report.Done("was not listening", nil)
		return
	}
	go a.server.drain(msg.Budget, report)
}

// serveEnded makes the actor fail when a socket has stopped serving although the actor
// has not closed it.
func (a *dnsActor) serveEnded(msg *serveEnded) {
	if msg.server != a.server || a.persistent.leaving {
		return
	}
	panic(fmt.Sprintf("%s stopped accepting queries: %v", msg.socket, msg.err))
}

// close closes the sockets and all connections.
func (a *dnsActor) close() {
	if a.server != nil {
		if a.cfg.Responder != nil {
			a.cfg.Responder.Publish(nil)
		}
		a.server.close()
		a.server = nil
	}
}
