package logs

import (
	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/actorkit/logformat"
	"github.com/actor-consul/consul/actors/lib/actorkit/mailbox"
	"github.com/actor-consul/consul/messages"
)

// Name is the actor's name in the tree.
const Name = "logs"

// Purpose describes the actor to operators.
const Purpose = "recent log lines and their subscribers"

// subscriberBuffer is the number of entries that can wait for a subscriber.
const subscriberBuffer = 512

// Config is what the actor needs.
type Config struct {
	Logger  *zap.Logger // the root logger; required
	Control *Control    // returned with the root logger; required

	Conditions condition.Reporter // optional
}

// New returns a producer of the actor.
func New(cfg Config) actor.Producer {
	return func() actor.Actor {
		return &logsActor{
			cfg:         cfg,
			log:         cfg.Logger.Named("agent"),
			state:       newState(),
			subscribers: map[uint64]subscription{},
		}
	}
}

// logsActor connects the rules in state to the queue and to the channels of the
// subscribers.
type logsActor struct {
	cfg         Config
	log         *zap.Logger
	state       *state
	subscribers map[uint64]subscription // by subscription ID; the same IDs as in state
	batch       []messages.LogEntry     // reused between calls
}

// subscription is a subscriber's channel, and the request that created it.
type subscription struct {
	request *messages.SubscribeLogs
	entries chan messages.LogUpdate
}

var _ actor.Actor = (*logsActor)(nil)

// Receive implements actor.Actor. It handles the life cycle; handle does the rest.
func (a *logsActor) Receive(ctx actor.Context) {
	switch msg := ctx.Message().(type) {
	case *actor.Started:
		a.cfg.Control.attach(mailbox.Self(ctx))
		ctx.Request(ctx.Parent(), &messages.Ready{})
		a.inspect(ctx)
	case *inspectionDue:
		a.inspect(ctx)
	case *actor.Restarting, *actor.Stopping:
		a.release()
	case *actor.Stopped:
	default:
		a.handle(msg)
	}
}

// handle has one case for each message that the actor accepts.
func (a *logsActor) handle(msg any) {
	switch msg := msg.(type) {
	case *entriesWaiting:
		a.takeEntries()
	case *messages.SubscribeLogs:
		msg.Settle(a.subscribe(msg))
	case *messages.CancelSubscribeLogs:
		a.cancel(msg.Request)
	case *messages.UnsubscribeLogs:
		a.takeEntries() // the subscriber still receives what was logged before this message
		a.end(msg.ID)
		a.updateLevel()
	case *messages.Reconfigure:
		a.setLevel(msg.LogLevel)
	default:
		mailbox.Unhandled(a.log, msg)
	}
}

// subscribe first reads the queue, so that the recent entries include everything
// logged so far.
func (a *logsActor) subscribe(request *messages.SubscribeLogs) (*messages.LogSubscription, error) {
	a.takeEntries()
	id := a.cfg.Control.ids.Add(1)
	recent, err := a.state.subscribe(id, request.Level)
	if err != nil {
		return nil, err
	}
	entries := make(chan messages.LogUpdate, subscriberBuffer)
	a.subscribers[id] = subscription{request, entries}
	a.updateLevel()
	return &messages.LogSubscription{ID: id, Recent: recent, Entries: entries}, nil
}

// cancel ends the subscription that a request has created, if there is one.
func (a *logsActor) cancel(request *messages.SubscribeLogs) {
	for id, s := range a.subscribers {
		if s.request == request {
			a.end(id)
		}
	}
	a.updateLevel()
}

// takeEntries reads the queue and sends the entries to the subscribers.
func (a *logsActor) takeEntries() {
	batch, lost := a.cfg.Control.queue.take(a.batch[:0])
	a.state.addLost(lost)
	ended := false
	for _, e := range batch {
		for _, id := range a.state.add(e, a.offer) {
			a.end(id)
			ended = true
		}
	}
	clear(batch)
	a.batch = batch
	if ended {
		a.updateLevel()
	}
}

// offer sends an entry to a subscriber if its channel has room, and reports whether it
// did.
func (a *logsActor) offer(id uint64, u messages.LogUpdate) bool {
	select {
	case a.subscribers[id].entries <- u:
		return true
	default:
		return false
	}
}

// end ends a subscription and closes its channel. It does nothing for an unknown ID.
func (a *logsActor) end(id uint64) {
	if s, ok := a.subscribers[id]; ok {
		delete(a.subscribers, id)
		close(s.entries)
	}
	a.state.unsubscribe(id)
}

// updateLevel makes the zap core accept entries from the lowest level that a subscriber
// has asked for.
func (a *logsActor) updateLevel() { a.cfg.Control.setSubscriberLevel(a.state.lowest()) }

// setLevel changes the log level of the sinks. It does nothing if name is empty. The
// configuration has already checked the name.
func (a *logsActor) setLevel(name string) {
	if name == "" {
		return
	}
	level, err := logformat.ParseLevel(name)
	if err != nil {
		a.log.Warn("did not change the log level", zap.Error(err))
		return
	}
	if was := a.cfg.Control.Level(); level != was {
		a.cfg.Control.SetLevel(level)
		a.log.Info("log level changed", zap.String("from", logformat.TextLevel(was)), zap.String("to", logformat.TextLevel(level)))
	}
}

// release sends the remaining entries and ends all subscriptions. Later entries wait
// in the queue for the next instance of the actor.
func (a *logsActor) release() {
	a.cfg.Control.attach(ask.Own{})
	a.takeEntries()
	for id := range a.subscribers {
		a.end(id)
	}
	a.updateLevel()
}
