// Package federation implements WAN federation through mesh gateways: it lets datacenters find each other's gateways, and servers
// connect through them.
//
//	raft ──LeadershipChanged──▶ federation ──FederationState.Apply, .List──▶ a server in the primary datacenter
//	                                       ──ApplyEntry──▶ raft
//	                                       ──JoinPool────▶ gossip
//	gossip, server RPC ──Dialer──▶ a mesh gateway
//
// A federation state lists one datacenter's mesh gateways. While its server is the leader, the actor reports this datacenter's
// state to the primary and replicates all states from there. In the primary, it prunes the states of datacenters that are gone.
//
// With connect.enable_mesh_gateway_wan_federation, servers reach other datacenters only through gateways. On every server, the
// actor then joins each datacenter that has no known live server to the WAN pool. A Dialer picks the gateway for each connection.
//
// Nothing survives a restart of the actor: it compares everything again, and writes only what differs.
//
// Gateways are configured by actors/connect/mesh, not by this actor.
package federation

import (
	"context"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/actorkit/leading"
	"github.com/actor-consul/consul/actors/lib/actorkit/logfield"
	"github.com/actor-consul/consul/actors/lib/actorkit/mailbox"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// Name is the name the actor is spawned under.
const Name = "federation"

// Purpose describes the actor to operators.
const Purpose = "WAN federation through mesh gateways"

// Config is what the actor needs from the rest of the agent.
type Config struct {
	Logger     *zap.Logger                              // required
	Datacenter string                                   // required
	Primary    string                                   // required: the primary datacenter, which owns all states
	Raft       ask.Address[messages.Raft]               // required
	Status     *messages.Published[messages.RaftStatus] // required
	Routes     *messages.Published[messages.Routes]     // required
	View       func() *state.View                       // required: returns the latest state

	// Call sends a request to a server in the primary datacenter, with the replication token. It runs on goroutines and may block. Required.
	Call func(ctx context.Context, m endpoint.Method, args wire.Request, reply any) error

	// With ThroughGateways, Pool and Seeds are required.
	messages.FederationConfig
	Pool  ask.Address[messages.Gossip]  // the WAN pool
	Seeds *messages.Published[[]string] // the actor publishes the addresses of PrimaryGateways

	Conditions condition.Reporter // optional
}

// New returns the producer of a federation actor.
func New(cfg Config) actor.Producer {
	return func() actor.Actor {
		a := &federationActor{cfg: cfg, log: cfg.Logger.Named("consul." + Name), problems: problems{}}
		a.terms = leading.Tracker{Raft: cfg.Raft, Status: cfg.Status, WriteTimeout: writeTimeout, Begin: a.becomeLeader}
		return a
	}
}

// federationActor starts and stops the goroutines in bridge.go and bridge_join.go, and logs their results. All fields belong to
// the mailbox.
type federationActor struct {
	cfg      Config
	log      *zap.Logger
	problems problems

	bridge *bridge
	terms  leading.Tracker
	stop   context.CancelFunc // stops the goroutines that run on followers too
}

// Receive implements actor.Actor.
func (a *federationActor) Receive(ctx actor.Context) {
	switch msg := ctx.Message().(type) {
	case *actor.Started:
		a.start(ctx)
	case *messages.LeadershipChanged:
		a.terms.Sync()
	case *messages.NewLeader:
	case *outcome:
		a.logOutcome(msg)
	case *actor.Stopping, *actor.Restarting:
		a.terms.Stop()
		if a.stop != nil {
			a.stop()
		}
	default:
		mailbox.Unhandled(a.log, msg)
	}
}

func (a *federationActor) start(ctx actor.Context) {
	self := mailbox.Self(ctx)
	life, stop := context.WithCancel(context.Background())
	a.stop = stop
	a.bridge = &bridge{Config: &a.cfg, send: func(o *outcome) { self.Tell(o) }}
	if a.cfg.ThroughGateways {
		a.cfg.Seeds.Publish(&a.cfg.PrimaryGateways.Addresses)
		go a.bridge.findSeeds(life)
		go a.bridge.joinDatacenters(life)
	}
	ctx.Request(ctx.Parent(), &messages.Ready{})
	a.terms.Sync()
}

func (a *federationActor) becomeLeader(term *leading.Term) {
	b := &leaderBridge{a.bridge, term}
	term.Go(b.reportGateways)
	if a.cfg.Datacenter == a.cfg.Primary {
		term.Go(b.prune)
	} else {
		term.Go(b.replicateStates)
	}
}

// logOutcome logs an outcome if it differs from its task's previous one.
func (a *federationActor) logOutcome(o *outcome) {
	switch changed := a.problems.record(o); {
	case !changed:
	case o.err == nil:
		a.log.Info("recovered: can again "+o.task, logfield.Step(o.task), logfield.Datacenter(a.cfg.Primary))
	case o.harmless:
		a.log.Debug("cannot "+o.task+"; retrying", zap.Error(o.err), logfield.Step(o.task), logfield.Datacenter(a.cfg.Primary))
	default:
		a.log.Warn("cannot "+o.task+"; retrying", zap.Error(o.err), logfield.Step(o.task), logfield.Datacenter(a.cfg.Primary))
	}
}
