package supervisor

import (
	"cmp"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/logfield"
)

// EventKind is what has happened to an actor, or to the agent.
type EventKind string

// The kinds of events, in the order in which they can happen.
const (
	Advanced   EventKind = "advanced" // still starting, but not hanging
	Started    EventKind = "started"
	Running    EventKind = "running" // all actors run
	Hung       EventKind = "hung"    // stuck in one message
	Resumed    EventKind = "resumed" // no longer hung
	Restarting EventKind = "restarting"
	Lost       EventKind = "lost" // failed and not restarted; the agent ends
	Stopping   EventKind = "stopping"
	Stopped    EventKind = "stopped"
	Overdue    EventKind = "overdue" // not stopped within its time limit, and left behind
	Ended      EventKind = "ended"   // all actors have stopped
)

// An Event is a change in the tree. The log and the tests use the same events.
type Event struct {
	Kind  EventKind
	Actor string        // empty: the agent
	Took  time.Duration // the duration of the change; for Restarting, the wait before the restart
	Doing string        // for Advanced: what the actor does, and how far it is; for Hung: where it is stuck; for Overdue: its unfinished work
}

func (e Event) log(log *zap.Logger) {
	log = log.With(logfield.Lifecycle(string(e.Kind)))
	name, took := logfield.Printed(logfield.Actor(e.Actor)), zap.Duration("took", e.Took)
	switch e.Kind {
	case Advanced:
		log.Info("an actor is still starting", name, took, zap.String("doing", e.Doing))
	case Started:
		log.Debug("actor started", name, took)
	case Running:
		log.Debug("all actors are running")
	case Hung:
		log.Error("an actor is hung: "+e.Doing, name, logfield.Reason(e.Doing))
	case Resumed:
		log.Info("a hung actor has resumed", name, took)
	case Restarting:
		log.Warn("restarting a failed actor", name, zap.Duration("after", e.Took))
	case Lost:
		log.Error("an actor failed and will not be restarted; the agent is exiting", name)
	case Stopping:
		log.Debug("stopping", name)
	case Stopped:
		log.Debug("actor stopped", name, took)
	case Overdue:
		log.Error("an actor did not stop in time and was abandoned", name, took, zap.String("unfinished", cmp.Or(e.Doing, "handling a message")))
	case Ended:
		log.Debug("all actors have stopped")
	}
}
