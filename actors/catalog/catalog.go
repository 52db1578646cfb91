// Package catalog holds the replicated state: its tables, and the finite state machine
// (FSM) that applies the raft log to them.
//
//	raft ──Apply, Snapshot, Restore──▶ FSM ──▶ state.Store ──View──▶ all readers
//	                                    └──events──▶ catalog, which logs them
//
// Raft calls the FSM on its own goroutine. The FSM publishes each write before it returns
// the result. Readers use the published view and never the actor. The actor only writes
// log lines, and learns when the state is broken.
//
// If applying an entry panics, the state no longer matches the log. The write is then
// undone, and the FSM refuses all further writes and snapshots. The actor panics, so that
// its supervisor ends the agent. Acknowledged writes are therefore correct, and no wrong
// state is ever served. The state does not survive a restart by itself: raft restores it
// from its snapshot and log.
//
// The package does not decide what may enter the log; actors/lib/request/endpoint does that.
// The rules of the tables are in actors/lib/state.
package catalog

import (
	"fmt"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/actorkit/mailbox"
	"github.com/actor-consul/consul/messages"
)

// Name is the name the actor is spawned under.
const Name = "catalog"

// Purpose and ReplicaPurpose describe the actor to operators, on a server and on a client agent.
const (
	Purpose        = "the replicated state"
	ReplicaPurpose = "a client agent's copy of the catalog"
)

// Config is what the actor needs from the rest of the agent.
type Config struct {
	Logger *zap.Logger // required
	FSM    *FSM        // required; the FSM that raft uses

	Conditions condition.Reporter // optional
}

// New returns the producer of a catalog actor.
func New(cfg Config) actor.Producer {
	return func() actor.Actor {
		return &catalogActor{cfg: cfg, log: cfg.Logger.Named("consul.fsm")}
	}
}

// catalogActor logs the events of the FSM. All fields belong to the mailbox.
type catalogActor struct {
	cfg Config
	log *zap.Logger
}

var _ actor.Actor = (*catalogActor)(nil)

// Receive implements actor.Actor.
func (a *catalogActor) Receive(ctx actor.Context) {
	switch msg := ctx.Message().(type) {
	case *actor.Started:
		a.cfg.FSM.setListener(mailbox.Self(ctx))
		ctx.Request(ctx.Parent(), &messages.Ready{})
	case *actor.Stopping, *actor.Restarting:
		a.cfg.FSM.setListener(ask.Own{})
	case *actor.Stopped:
	case fsmEvent:
		a.handle(msg)
		a.reportMissing(msg)
	default:
		mailbox.Unhandled(a.log, msg)
	}
}

// handle logs an event of the FSM. It panics if the state is broken.
func (a *catalogActor) handle(msg fsmEvent) {
	switch msg := msg.(type) {
	case *entrySkipped:
		a.log.Warn("skipped a log entry of an unknown type; servers that know the type now have a different state",
			zap.Stringer("type", msg.Type), zap.Uint64("index", msg.Index), zap.String("reason", msg.Reason))
	case *entryUnreadable:
		a.log.Error("rejected a log entry that cannot be decoded",
			zap.Stringer("type", msg.Type), zap.Uint64("index", msg.Index), zap.Error(msg.Err))
	case *restored:
		a.log.Info("restored the state from a snapshot", zap.Uint64("index", msg.Index), zap.Int("records", msg.Records))
		if msg.Merged != nil {
			a.log.Error("the snapshot has objects of other namespaces or partitions, which were merged into the default one; restore a snapshot without them", zap.Error(msg.Merged))
		}
		for t, n := range msg.Skipped {
			a.log.Warn("skipped snapshot records of an unknown type", zap.Stringer("type", t), zap.Int("records", n), zap.Error(msg.Reasons[t]))
		}
		for t, n := range msg.Kept {
			a.log.Warn("kept snapshot records that only HashiCorp Consul servers use", zap.Stringer("type", t), zap.Int("records", n))
		}
	case *stateBroken:
		a.log.Error("the state machine failed; stopping the agent to avoid serving incorrect state",
			zap.Uint64("index", msg.Index), zap.Stringer("type", msg.Type), zap.Any("panic", msg.Panic), zap.ByteString("stack", msg.Stack))
		panic(fmt.Sprintf("catalog: applying log entry %d (%s): %v", msg.Index, msg.Type, msg.Panic))
	}
}
