// Package mesh builds a config snapshot for each proxy and pushes updates to its subscribers: xDS streams and built-in proxies.
//
//	grpc ──WatchProxy──▶ mesh ──one child per proxy──▶ watch: local state, servers
//	     ◀──proxy.Update─                     ──GetLeaf──▶ certs
//	local ──published───▶
//
// Each child (proxy.go) holds the results of the watches that its snapshot depends on. buildSnapshot (state*.go) is a pure
// function of those results, and records every dependency that it looks up. The child then starts a watch for each new dependency
// and stops the unused ones, so no dependency list is maintained by hand.
//
// A proxy keeps its configuration through failures: while a watch fails, its last result stays in effect. A snapshot with new
// dependencies is held back until each has a result or an error, for at most watchTimeout. state_unknown.go has the rules.
//
// NACKs and other proxy errors are reported to the leader, where this actor stores them (proxy_errors.go).
//
// The actor tracks the age of each proxy's configuration, and reports a proxy that keeps serving with an old one (stale.go).
//
// Only the list of configured proxies survives a restart: subscribers get an error and subscribe again. A child that fails is
// stopped, with the same effect.
package mesh

import (
	"cmp"
	"context"
	"net"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/actorkit/mailbox"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/watch"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/rules/defaults"
	"github.com/actor-consul/consul/actors/lib/util/metric"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// Name is the name the actor is spawned under.
const Name = "mesh"

// Purpose describes the actor to operators.
const Purpose = "proxy configuration, with one child for each proxy"

// Config is what the actor needs from the rest of the agent.
type Config struct {
	Logger *zap.Logger // required
	Server bool        // this agent is a server; servers balance xDS streams among themselves

	NoBalancing bool // this server accepts any number of xDS streams, and moves none to other servers

	Node        *wire.Node // required: this agent
	Datacenter  string     // required
	DefaultDeny bool       // connections are denied unless an intention allows them
	Domains     string     // the DNS domains, separated by spaces

	Inherited *defaults.Current // replaces DefaultDeny on a client agent that takes it from its servers; optional

	CentralConfig bool // merge config entries into locally registered proxies

	Local   *messages.Published[messages.LocalView]   // required: the services of this agent
	Tokens  *messages.Published[messages.AgentTokens] // required: the default token, for proxies registered without one
	Watches *watch.Manager                            // required
	Invoker *dispatch.Invoker                         // required
	Certs   ask.Address[messages.Certs]               // issues leaf certificates

	Conditions condition.Reporter // optional
	DataDir    string             // "": the list of configured proxies is not saved

	// Report sends this agent's proxy errors to the leader. It runs on its own goroutine and may block. Optional.
	Report func(context.Context, *wire.ProxyErrorsRequest) error

	// Guard wraps a child as the supervisor wraps this actor. Optional.
	Guard func(actor.Producer) actor.Producer

	intentions *intentionCache
	dial       func(ctx context.Context, network, address string) (net.Conn, error) // tests replace it
}

// New returns the producer of the actor.
func New(cfg Config) actor.Producer {
	if cfg.Guard == nil {
		cfg.Guard = func(p actor.Producer) actor.Producer { return p }
	}
	if cfg.dial == nil {
		cfg.dial = new(net.Dialer).DialContext
	}
	cfg.intentions = new(intentionCache)
	return func() actor.Actor {
		return &meshActor{cfg: cfg, log: cfg.Logger.Named("agent").Named(Name), children: map[proxyKey]*child{}, byPID: map[string]*child{}, reports: reports{}}
	}
}

// proxyKey identifies a proxy, and the token that it has connected with.
type proxyKey struct {
	service      string            // its service ID
	node         string            // "" if it is registered with this agent
	token        string            // see proxy.WatchProxy
	unregistered *wire.NodeService // the definition of an unregistered proxy, which has no ID
}

// child is the parent's record of a proxy's actor.
type child struct {
	key         proxyKey
	pid         *actor.PID
	subscribers map[*proxy.WatchProxy]func() bool // each value stops the callback that unsubscribes it
	service     *wire.NodeService                 // the local registration last sent to the child
	token       string
	checks      []*wire.CheckType // the checks that the proxy exposes
	counted     bool              // it holds a slot in streamBalance
}

// Messages that the actor sends to itself.
type (
	// unsubscribe reports that a subscriber's context was canceled.
	unsubscribe struct {
		key        proxyKey
		subscriber *proxy.WatchProxy
	}
	// localChanged reports that this agent's services, checks or tokens have changed.
	localChanged struct{}
)

// meshActor supervises the proxies' actors. All fields belong to the mailbox.
type meshActor struct {
	cfg      Config
	log      *zap.Logger
	children map[proxyKey]*child
	byPID    map[string]*child
	until    context.Context // canceled when the actor stops
	stop     context.CancelFunc
	stopping bool
	streams  int // open xDS streams
	builtIn  int // streams of built-in proxies
	balance  streamBalance
	drain    mailbox.Timer // fires when the next proxy should move to another server
	ages     ageTracker
	reporter reporter
	reports  reports // from all agents, while this server is the leader
}

var (
	_ actor.Actor              = (*meshActor)(nil)
	_ actor.SupervisorStrategy = (*meshActor)(nil)
)

// Receive implements actor.Actor.
func (a *meshActor) Receive(ctx actor.Context) {
	switch msg := ctx.Message().(type) {
	case *actor.Started:
		a.start(ctx)
	case *proxy.WatchProxy:
		a.subscribe(ctx, msg)
		a.scheduleReport(ctx, reportInterval)
		a.scheduleConfirm(ctx)
	case *messages.ListProxies:
		msg.Answer(a.list())
	case *messages.RecordProxyErrors:
		a.reports.record(msg.Agent, msg.Errors, time.Now())
		msg.Answer(struct{}{})
	case *messages.ListProxyErrors:
		msg.Answer(a.reports.list(time.Now()))
	case *reportDue:
		a.report(ctx)
	case *reportSent:
		a.reportSent(ctx, msg)
	case *unsubscribe:
		a.unsubscribe(ctx, msg)
	case *localChanged:
		a.sendRegistrations(ctx)
	case *proxiesCounted:
		a.balance.proxies = msg.proxies
		a.updateShare(ctx)
	case *serversCounted:
		a.balance.servers = msg.servers
		a.updateShare(ctx)
	case *drainNext:
		a.drainOne(ctx)
	case *actor.Terminated:
		a.ended(msg.Who)
	case *actor.Stopping, *actor.Restarting:
		a.release()
	default:
		a.trackAges(ctx)
	}
}

// trackAges handles the messages about the age of each proxy's configuration.
func (a *meshActor) trackAges(ctx actor.Context) {
	switch msg := ctx.Message().(type) {
	case *proxiesLoaded:
		a.addKnown(ctx, msg)
	case *confirmDue:
		a.checkAges(ctx)
	case *proxySeen:
		a.recordSeen(msg)
	case *proxyProbed:
		a.recordProbe(msg)
	case *leaderMissed:
		a.ages.outage = time.Now()
	default:
		mailbox.Unhandled(a.log, msg)
	}
}

func (a *meshActor) start(ctx actor.Context) {
	a.until, a.stop = context.WithCancel(context.Background())
	a.watchLocal(ctx)
	a.countAll(ctx)
	a.loadKnown(ctx)
}

func (a *meshActor) release() {
	a.stopping = true // the framework now stops the children and sends Terminated for each
	a.stop()
	a.saveKnown()
}

// subscribe attaches the requester to the proxy's child, starting one if necessary.
func (a *meshActor) subscribe(ctx actor.Context, msg *proxy.WatchProxy) {
	if a.stopping {
		msg.Deliver(proxy.Update{Err: messages.ErrUnavailable})
		return
	}
	key := proxyKey{service: msg.ID, node: msg.Node, token: msg.Token.Reveal(), unregistered: msg.Service}
	if local := a.cfg.Local.Load(); msg.Service == nil && (msg.Node == "" || msg.Node == a.cfg.Node.Node && local != nil && local.Services.Get(msg.ID) != nil) {
		key.node = ""
	}
	c := a.children[key]
	if takesSlot(msg) && key.node != "" && (c == nil || !c.counted) && a.balance.full() {
		msg.Deliver(proxy.Update{Err: messages.ErrTooManyProxies})
		return
	}
	if c == nil {
		c = &child{key: key, subscribers: map[*proxy.WatchProxy]func() bool{}}
		c.pid = ctx.SpawnPrefix(mailbox.Props(a.cfg.Guard(func() actor.Actor { return newProxyActor(&a.cfg, key) })), url.PathEscape(msg.ID))
		ctx.Watch(c.pid)
		a.children[key], a.byPID[c.pid.Id] = c, c
		a.sendRegistration(ctx, c)
	}
	self := mailbox.Self(ctx)
	c.subscribers[msg] = context.AfterFunc(msg.Until, func() { self.Tell(&unsubscribe{key, msg}) })
	ctx.Request(c.pid, &attach{msg})
	a.count(c, msg, 1)
}

// count adjusts the stream counts when a stream opens or closes.
func (a *meshActor) count(c *child, f *proxy.WatchProxy, more int) {
	if f.BuiltIn != nil {
		a.builtIn += more
	}
	if f.Stream != nil {
		a.streams += more
		metric.XDSStreams.With("v3").Set(float64(a.streams))
		if takesSlot(f) && (more > 0 || !c.hasStream()) {
			a.countProxy(c, more > 0)
		}
	}
}

// list returns the connected proxies.
func (a *meshActor) list() []messages.ConnectedProxy {
	all := []messages.ConnectedProxy{}
	for _, c := range a.children {
		for f := range c.subscribers {
			if f.Stream != nil {
				all = append(all, messages.ConnectedProxy{ID: f.ID, Node: f.Node, ProxyStream: f.Stream.Load()})
			} else if f.BuiltIn != nil {
				all = append(all, messages.ConnectedProxy{ID: f.ID, Node: f.Node, BuiltIn: true, ProxyStream: f.BuiltIn.Load()})
			}
		}
	}
	slices.SortFunc(all, func(a, b messages.ConnectedProxy) int {
		return cmp.Or(strings.Compare(a.ID, b.ID), strings.Compare(a.Node, b.Node), a.Connected.Compare(b.Connected))
	})
	return all
}

func (a *meshActor) unsubscribe(ctx actor.Context, msg *unsubscribe) {
	c := a.children[msg.key]
	if c == nil || c.subscribers[msg.subscriber] == nil {
		return
	}
	delete(c.subscribers, msg.subscriber)
	a.count(c, msg.subscriber, -1)
	ctx.Request(c.pid, &detach{msg.subscriber})
	if len(c.subscribers) == 0 {
		delete(a.children, msg.key)
		ctx.Stop(c.pid)
	}
}

// ended notifies a proxy's subscribers that its actor has stopped. Until then only that actor calls Deliver, so the calls never overlap.
func (a *meshActor) ended(pid *actor.PID) {
	c := a.byPID[pid.Id]
	delete(a.byPID, pid.Id)
	if c != nil && a.children[c.key] == c {
		delete(a.children, c.key)
		err := messages.ErrCrashed
		if a.stopping {
			err = messages.ErrUnavailable
		}
		a.end(c, err)
	}
}

func (a *meshActor) end(c *child, err error) {
	for subscriber, forget := range c.subscribers {
		delete(c.subscribers, subscriber)
		a.count(c, subscriber, -1)
		forget()
		subscriber.Deliver(proxy.Update{Err: err})
	}
}

// HandleFailure implements actor.SupervisorStrategy. A failed child would fail again, so it is stopped.
func (a *meshActor) HandleFailure(_ *actor.ActorSystem, supervisor actor.Supervisor, pid *actor.PID, _ *actor.RestartStatistics, _, _ any) {
	supervisor.StopChildren(pid)
}

// watchLocal notifies the actor whenever this agent's services change.
func (a *meshActor) watchLocal(ctx actor.Context) {
	self, view, until := mailbox.Self(ctx), a.cfg.Local, a.until
	tokens := a.cfg.Tokens
	go func() {
		for seen := view.Load(); seen != nil; seen = view.Load() {
			replaced := tokens.Load().Replaced()
			self.Tell(&localChanged{})
			select {
			case <-seen.Changed:
			case <-replaced:
			case <-until.Done():
				return
			}
		}
	}()
}

// sendRegistrations sends the children of local proxies their current registrations.
func (a *meshActor) sendRegistrations(ctx actor.Context) {
	for _, c := range a.children {
		a.sendRegistration(ctx, c)
	}
}

func (a *meshActor) sendRegistration(ctx actor.Context, c *child) {
	if given := c.key.unregistered; given != nil && c.service == nil {
		c.service = given
		ctx.Request(c.pid, &registered{&localProxy{node: a.cfg.Node, service: given}, acl.Token(c.key.token)})
	}
	view := a.cfg.Local.Load()
	if c.key.node != "" || c.key.unregistered != nil || view == nil {
		return
	}
	service, token := view.Services.Get(c.key.service), cmp.Or(view.Tokens.Get(c.key.service), a.cfg.Tokens.Load().Secret(messages.TokenForRequests))
	if service == nil { // a deregistered proxy keeps its configuration
		return
	}
	var checks []*wire.CheckType
	if of := view.Services.Get(service.Proxy.DestinationServiceID); of != nil && of.Service == service.Proxy.DestinationServiceName {
		checks = view.Exposed.Get(of.ID) // the proxy was authorized for the name, and a different service may have taken the ID since
	}
	if service == c.service && token == c.token && slices.Equal(checks, c.checks) {
		return
	}
	c.service, c.token, c.checks = service, token, checks
	ctx.Request(c.pid, &registered{&localProxy{a.cfg.Node, service, checks}, acl.Token(token)})
}
