// Package router publishes the servers that requests can be sent to, in this datacenter
// and in others, and the order in which to try them.
//
//	gossip   ──MembersChanged──▶ router ──Routes (published)──▶ dispatch
//	dispatch ──ServerFailed────▶        ──JoinPool────────────▶ gossip
//	         ──ServerSlow──────▶        ──Omitted (published)─▶ dns
//	         ──FindServer──────▶
//
// A server that could not be reached, or is stopping, moves to the end of the order. The first server of
// each datacenter moves to the end at regular intervals, so that the agents spread over
// all servers again after one of them was down.
//
// Gossip shows only that a server is alive, so the router probes the servers (probe.go):
// periodically, when a call is slow, before a rotation, and when a request needs a current
// result. Every result counts for the order (state_probe.go). The periodic survey also
// reports why running servers cannot be used, as conditions (state_survey.go), and whether the
// agent has lost the leader (state_leader.go).
//
// Without a leader, the catalog cannot change. The router then pings the machines that gossip does not list as alive, and publishes the
// instances that DNS should omit (outage.go). Only that state survives a restart of the actor, which creates a new order from the pools.
package router

import (
	"context"
	"crypto/tls"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/actorkit/logfield"
	"github.com/actor-consul/consul/actors/lib/actorkit/mailbox"
	store "github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/actors/lib/state/omitted"
	"github.com/actor-consul/consul/actors/lib/util/tick"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/statusrpc"
)

// Name is the name the actor is spawned under.
const Name = "router"

// Purpose describes the actor to operators.
const Purpose = "the servers in use, and the machines that respond without a leader"

// floodInterval is how often the router compares the servers in the LAN and WAN pools.
// Consul does it every ten seconds.
const floodInterval = 5 * time.Second

// rebalanceInterval is how often the first server of each datacenter changes. Consul's
// clients change it every two minutes or less often.
const rebalanceInterval = 2 * time.Minute

// Config is what the actor needs from the rest of the agent.
type Config struct {
	Logger     *zap.Logger                            // required
	Datacenter string                                 // required: the datacenter of this agent
	LAN        *messages.Published[messages.PoolView] // required
	WAN        *messages.Published[messages.PoolView] // nil where there is no WAN pool
	Routes     *messages.Published[messages.Routes]   // required: the actor publishes the routes here

	// Client is set on a client agent, which sends its requests to the first server of its own datacenter.
	Client bool
	// Check returns why requests should avoid a server, or nil. The error wraps ErrImpaired if the server has responded. padded also
	// tests full-size packets. It may block. Required, like the next four.
	Check func(ctx context.Context, s messages.Server, padded bool) error
	// KnowsLeader reports whether a server knows a leader. It may block.
	KnowsLeader func(context.Context, messages.Server) bool
	// InUse reports whether a call is waiting for a server.
	InUse func(messages.Server) bool
	// Diagnose returns the condition that explains Check's result, or the zero value. fresh tests a new connection instead. It may block.
	Diagnose func(ctx context.Context, address string, checked error, fresh bool) statusrpc.Condition
	// Certificates returns another pointer whenever the agent has loaded its certificates.
	Certificates func() *tls.Config

	// Omitted receives the instances that DNS should omit. Required, like the next three.
	Omitted *messages.Published[omitted.Set]
	// Raft is empty on a client agent.
	Raft *messages.Published[messages.RaftStatus]
	// Catalog returns the state that DNS uses, or nil. Age returns its possible age.
	Catalog func() *store.View
	Age     func() time.Duration
	// DNS has the settings until the first Reconfigure.
	DNS messages.DNSConfig

	Conditions condition.Reporter // optional
	Secure     bool               // selects the remedies for a secure cluster

	// WANPool receives requests to join the servers of this datacenter that the WAN pool
	// lacks. Optional.
	WANPool ask.Address[messages.Gossip]
	// LANPool receives requests to join the last known servers when no server is alive.
	// Serf itself tries to reconnect to failed members, but not to those that left.
	// It also receives the rejoins of an outage. Optional.
	LANPool ask.Address[messages.Gossip]
}

// New returns the producer of a router actor.
func New(cfg Config) actor.Producer {
	persistent := &persistentState{dns: cfg.DNS}
	return func() actor.Actor {
		p := newProber(newState(cfg.Datacenter), cfg.Client, cfg.InUse, usedInterval-rand.N(usedInterval/4))
		return &routerActor{cfg: cfg, log: cfg.Logger.Named("agent.router"), state: p.state, prober: p, persistent: persistent}
	}
}

// routerActor applies the rules in state.go. All fields belong to the mailbox.
type routerActor struct {
	cfg   Config
	log   *zap.Logger
	state *state

	self         ask.Own
	ctx          context.Context // canceled when the actor stops
	cancel       context.CancelFunc
	prober       *prober
	members      int // in the LAN pool
	certificates *tls.Config
	reported     []statusrpc.Condition

	persistent       *persistentState
	lastPool         *messages.PoolView // of the last update of the outage
	pinging, reading bool               // a machinesPinged or poolRead will arrive
	scanned          uint64             // the index of the catalog whose nodes the outage has
	counted          int                // omitted instances
	countedFor       countedFor
}

var _ actor.Actor = (*routerActor)(nil)

// Messages from the actor's own timers.
type (
	rotateDue struct{} // move the first server of each datacenter to the end
	flood     struct{} // compare the pools
)

// Receive implements actor.Actor.
func (a *routerActor) Receive(ctx actor.Context) {
	switch msg := ctx.Message().(type) {
	case *actor.Started:
		a.start(ctx)
	case *messages.MembersChanged:
		a.updateRoutes()
		if a.cfg.LAN.Load() != a.lastPool { // each update reads the whole pool
			a.updateOutage()
		}
	case *messages.Reconfigure:
		a.persistent.dns = msg.DNS
		a.updateOutage()
	case *machinesPinged:
		a.machinesPinged(msg)
	case *poolRead:
		a.poolRead(msg)
	case *messages.ServerFailed:
		a.prober.callFailed(msg.Datacenter, msg.Address)
		if a.state.demote(msg.Datacenter, msg.Address) {
			a.log.Debug("moved a failed server to the end of the server list", zap.String("address", msg.Address))
			a.cfg.Routes.Publish(a.state.routes())
		}
	case *messages.ServerSlow:
		a.probe(a.prober.extra(msg.Datacenter, a.prober.matters, time.Now()))
	case *messages.FindServer:
		a.probe(a.prober.forRequest(msg))
	case *probeDue:
		mailbox.After(ctx, tick.Align(retryInterval), &probeDue{})
		a.probeDatacenters()
		a.checkOutage()
	case *probed:
		a.probed(msg)
	case *flood:
		a.flood(ctx)
	case *rotateDue:
		a.rotate()
		a.arm(ctx)
	case *actor.Stopping, *actor.Restarting:
		a.cancel()
	default:
		mailbox.Unhandled(a.log, msg)
	}
}

func (a *routerActor) start(ctx actor.Context) {
	a.self = mailbox.Self(ctx)
	a.ctx, a.cancel = context.WithCancel(context.Background())
	mailbox.After(ctx, retryInterval, &probeDue{})
	a.updateRoutes()
	a.cfg.Routes.Publish(a.state.routes())
	a.updateOutage()
	a.arm(ctx)
	a.flood(ctx)
	ctx.Request(ctx.Parent(), &messages.Ready{})
}

// updateRoutes updates the order from the pools, and publishes it if it has changed.
func (a *routerActor) updateRoutes() {
	var wan *messages.PoolView
	if a.cfg.WAN != nil {
		wan = a.cfg.WAN.Load()
	}
	lan := a.cfg.LAN.Load()
	if lan != nil {
		a.prober.self, a.members = lan.Local, len(lan.Members)
	}
	if a.state.update(lan, wan, rand.N[int]) {
		a.cfg.Routes.Publish(a.state.routes())
	}
}

// flood joins the servers of this datacenter that the WAN pool lacks, so that joining one
// server over the WAN is enough. An agent that has lost all servers tries their last
// known addresses. flood also logs servers of another datacenter that use the name of
// this one.
func (a *routerActor) flood(ctx actor.Context) {
	lan := a.cfg.LAN.Load()
	if a.cfg.WAN != nil {
		if addresses := missingFromWAN(lan, a.cfg.WAN.Load()); len(addresses) > 0 {
			a.cfg.WANPool.Tell(&messages.JoinPool{Addresses: addresses, Automatic: true})
		}
		for _, s := range a.state.datacenterConflicts(lan, a.cfg.WAN.Load()) {
			a.log.Error(fmt.Sprintf("server %q (%s) is in the WAN pool as a server of datacenter %q, but not in the LAN pool. "+
				"If there are two datacenters of this name, requests reach either of them: rename one with -datacenter. If there is only one, join its servers with -join",
				s.Name, s.Addr, s.Datacenter), logfield.Node(s.Name), logfield.Address(s.Addr.String()), logfield.Datacenter(s.Datacenter))
		}
	}
	if addresses := lastKnownServers(lan); len(addresses) > 0 {
		a.cfg.LANPool.Tell(&messages.JoinPool{Addresses: addresses, Automatic: true})
	}
	mailbox.After(ctx, tick.Align(floodInterval), &flood{})
}

// rotate moves on to the next server. A client agent probes that server first.
func (a *routerActor) rotate() {
	if a.cfg.Client {
		a.probe(a.prober.rotation())
		return
	}
	a.state.rotate()
	a.cfg.Routes.Publish(a.state.routes())
}

func (a *routerActor) arm(ctx actor.Context) {
	mailbox.After(ctx, rebalanceInterval+rand.N(rebalanceInterval/4), &rotateDue{})
}
