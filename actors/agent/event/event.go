// Package event fires user events, and keeps the newest events that the datacenter's
// agents have fired.
//
//	http ──FireEvent──▶ event ──FireUserEvent──▶ gossip (LAN)
//	                    event ◀──UserEventReceived── gossip (LAN)
//	                    event ──EventView (published)──▶ http
//	                    event ──RunJob──▶ job
//	                    event ──ReadOrders──▶ local
//
// The actor owns a ring of the last 256 events that match this agent. An event selects
// its agents by regular expressions on node, service and tag.
//
// The ring survives a restart of the actor, because the actor reads it back from what it
// has published. Events that arrive during the restart are lost. Nothing survives the
// process. The actor runs no programs for events; a watch (consul watch) can, and the job actor
// does for those of `consul exec`.
package event

import (
	"context"
	"fmt"
	"strings"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/hashicorp/go-uuid"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/actorkit/mailbox"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// Name is the name the actor is spawned under.
const Name = "event"

// Purpose describes the actor to operators.
const Purpose = "recent user events"

// remoteExec is the event that "consul exec" fires to run a program on other agents.
const remoteExec = "_rexec"

// Config is what the actor needs from the rest of the agent.
type Config struct {
	Logger   *zap.Logger                             // required
	NodeName string                                  // required: the name of this agent's node
	LAN      ask.Address[messages.Gossip]            // required: the gossip pool that distributes events
	Local    *messages.Published[messages.LocalView] // required: the services of this agent
	Events   *messages.Published[messages.EventView] // required: the actor publishes the events here

	// Jobs receives the events of `consul exec`. Optional: without it they are ignored.
	Jobs ask.Address[messages.Job]
	// Orders is told when the catalog has an order for this agent. Optional.
	Orders ask.Address[messages.Local]

	// Datacenter is the datacenter of this agent. Required if FireRemote is set.
	Datacenter string
	// FireRemote sends an encoded event to a server of another datacenter, which fires it
	// there if the token in the request may do that. It may block. Optional: without it, events for
	// other datacenters fail.
	FireRemote func(context.Context, *wire.EventFireRequest) error
}

// New returns the producer of an event actor.
func New(cfg Config) actor.Producer {
	b := &publisher{view: cfg.Events}
	return func() actor.Actor {
		return &eventActor{cfg: cfg, log: cfg.Logger.Named("agent"), publisher: b}
	}
}

// publisher publishes the events. All instances of the actor share it, so that a new
// instance can close the Changed channel of the view that the old one published.
type publisher struct {
	view    *messages.Published[messages.EventView]
	changed chan struct{} // the Changed channel of the published view
}

func (b *publisher) publish(r ring) {
	old := b.changed
	b.changed = make(chan struct{})
	b.view.Publish(&messages.EventView{Events: r.events, Changed: b.changed})
	if old != nil {
		close(old)
	}
}

// eventActor receives and fires events. All fields belong to the mailbox.
type eventActor struct {
	cfg       Config
	log       *zap.Logger
	ring      ring
	publisher *publisher
	bridge    *bridge
}

var _ actor.Actor = (*eventActor)(nil)

// Receive implements actor.Actor.
func (a *eventActor) Receive(ctx actor.Context) {
	switch ctx.Message().(type) {
	case *actor.Started:
		a.start()
		ctx.Request(ctx.Parent(), &messages.Ready{})
	case *actor.Stopping, *actor.Restarting:
		if a.bridge != nil {
			a.bridge.close()
		}
	case *actor.Stopped:
	default:
		a.handle(ctx)
	}
}

func (a *eventActor) handle(ctx actor.Context) {
	switch msg := ctx.Message().(type) {
	case *messages.UserEventReceived:
		a.receive(msg)
	case *messages.FireEvent:
		a.fire(msg)
	default:
		mailbox.Unhandled(a.log, msg)
	}
}

// start takes over the events that an earlier instance published, if there was one.
func (a *eventActor) start() {
	a.bridge = newBridge(a.cfg)
	if view := a.cfg.Events.Load(); view != nil {
		a.ring.events = view.Events
	}
	a.publisher.publish(a.ring)
}

// receive adds an event to the ring if it matches this agent.
func (a *eventActor) receive(msg *messages.UserEventReceived) {
	name, ours := strings.CutPrefix(msg.Name, messages.EventPrefix)
	if !ours {
		return // not a user event; servers of Consul announce leaders this way
	}
	e, err := decode(msg.Payload)
	if err != nil {
		a.log.Warn("dropped a malformed user event", zap.String("event", name), zap.Error(err))
		return
	}
	e.LTime = msg.LTime
	if e.Version > version {
		a.log.Warn("received a user event of a newer version; this agent may not support everything in it",
			zap.String("event", e.Name), zap.Int("version", e.Version))
	}
	mine, err := matches(&e, a.cfg.NodeName, a.cfg.Local.Load())
	switch {
	case err != nil:
		a.log.Warn("dropped a user event", zap.String("event", e.Name), zap.Error(err))
	case !mine:
	case e.Name == messages.OrderEvent:
		a.cfg.Orders.Tell(&messages.ReadOrders{})
	case e.Name == remoteExec && a.cfg.Jobs.Exists():
		a.cfg.Jobs.Tell(&messages.RunJob{EventID: e.ID, Payload: e.Payload})
	case e.Name == remoteExec:
		a.log.Info("ignoring remote exec event, disabled.", zap.String("event_id", e.ID))
	default:
		a.log.Debug("new event", zap.String("event_name", e.Name), zap.String("event_id", e.ID))
		a.ring = a.ring.add(e)
		a.publisher.publish(a.ring)
	}
}

// fire validates an event and distributes it.
func (a *eventActor) fire(msg *messages.FireEvent) {
	e := msg.Event
	if err := check(&e); err != nil {
		msg.Refuse(err)
		return
	}
	var err error
	if e.ID, err = uuid.GenerateUUID(); err != nil {
		msg.Refuse(fmt.Errorf("generate an ID for the event: %w", err))
		return
	}
	e.Version, e.LTime = version, 0
	payload, err := encode(&e)
	if err != nil {
		msg.Refuse(fmt.Errorf("encode event %.64q: %w", e.Name, err))
		return
	}
	a.bridge.fire(msg, e, payload)
}
