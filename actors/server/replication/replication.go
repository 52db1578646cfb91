// Package replication keeps a secondary datacenter's config entries, ACL policies, roles and global tokens equal to the primary's.
//
//	raft ──LeadershipChanged──▶ replication ──ConfigEntry.ListAll, ACL.PolicyList, …──▶ a server of the primary datacenter
//	                                        ──ApplyEntry, SaveSnapshot───────────────▶ raft
//	                                        ──ACLReplicationStatus──▶ http, serverrpc (published)
//
// The actor works while its server leads a secondary datacenter. One goroutine replicates config entries, and one replicates ACLs. Each
// reads the primary's data, compares it with the local state by content, and plans the writes (state_entries.go, state_acl.go). A plan
// uses only ordinary log entries, so servers of Consul and of earlier releases apply it too. Clients' writes go to the primary
// datacenter (actors/lib/request/dispatch).
//
// Nothing is deleted because of a response that lacks what the replication token may not read. Before the first comparison deletes or
// replaces anything, a snapshot is saved (bridge_backup.go).
//
// No state survives a restart of the actor, a change of leader or a restore. The actor then compares everything again.
//
// Exported services, auth methods, binding rules and local tokens belong to each datacenter, and are not replicated.
package replication

import (
	"context"
	"errors"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/actorkit/leading"
	"github.com/actor-consul/consul/actors/lib/actorkit/logfield"
	"github.com/actor-consul/consul/actors/lib/actorkit/mailbox"
	"github.com/actor-consul/consul/actors/lib/actorkit/work"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/actors/lib/util/metric"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// Name is the name the actor is spawned under.
const Name = "replication"

// Purpose describes the actor to operators.
const Purpose = "replication from the primary datacenter"

// Config is what the actor needs from the rest of the agent.
type Config struct {
	Logger     *zap.Logger                                    // required
	Datacenter string                                         // required
	Primary    string                                         // the datacenter to copy from; empty or the own one: nothing is copied
	Raft       ask.Address[messages.Raft]                     // required
	Status     *messages.Published[messages.RaftStatus]       // required
	View       func() *state.View                             // required: the newest state
	Tokens     *messages.Published[messages.AgentTokens]      // required: one of them is for replication
	LAN        *messages.Published[messages.PoolView]         // required: it has the versions of the servers
	DataDir    string                                         // for the snapshots that are saved before local data is replaced; empty: none are saved
	Progress   *messages.Published[wire.ACLReplicationStatus] // required: the actor publishes it
	Conditions condition.Reporter                             // optional

	// Read has a server of the primary datacenter answer a read, with the replication token. It is
	// called on goroutines and may block. Required.
	Read func(ctx context.Context, m endpoint.ReadMethod, args wire.Request, reply any) error

	ACL          bool // copy policies and roles
	ACLTokens    bool // and global tokens
	DefaultAllow bool // the anonymous token may read what no rule covers
}

// New returns the producer of a replication actor.
func New(cfg Config) actor.Producer {
	return func() actor.Actor {
		a := &replicationActor{cfg: cfg, log: cfg.Logger.Named("consul." + Name)}
		a.terms = leading.Tracker{Raft: cfg.Raft, Status: cfg.Status, WriteTimeout: writeTimeout, Begin: a.becomeLeader, End: a.becomeFollower}
		return a
	}
}

// replicationActor keeps the progress of the goroutines in bridge.go. All fields belong to the mailbox.
type replicationActor struct {
	cfg        Config
	log        *zap.Logger
	self       ask.Own
	work       *work.Group
	terms      leading.Tracker
	leadership *leadership // nil while this server does not lead
}

// leadership is the state of one period in which this server leads.
type leadership struct {
	progress *progress
}

// attempted is sent to the actor after each attempt. It ignores those of an earlier leadership.
type attempted struct {
	leadership *leadership
	outcome    outcome
}

// Receive implements actor.Actor.
func (a *replicationActor) Receive(ctx actor.Context) {
	switch msg := ctx.Message().(type) {
	case *actor.Started:
		a.self, a.work = mailbox.Self(ctx), work.Of(ctx)
		ctx.Request(ctx.Parent(), &messages.Ready{})
		a.syncTerm()
	case *messages.LeadershipChanged:
		a.syncTerm()
	case *messages.NewLeader:
	case *attempted:
		a.attempted(msg)
	case *actor.Stopping, *actor.Restarting:
		a.terms.Stop()
	default:
		mailbox.Unhandled(a.log, msg)
	}
}

// syncTerm starts or stops replication according to the Raft status. The primary datacenter replicates nothing.
func (a *replicationActor) syncTerm() {
	if a.cfg.Primary != "" && a.cfg.Primary != a.cfg.Datacenter {
		a.terms.Sync()
	}
}

func (a *replicationActor) becomeLeader(term *leading.Term) {
	l := &leadership{progress: newProgress(a.cfg.Primary, a.cfg.ACL, a.cfg.ACLTokens)}
	a.leadership = l
	a.publish()
	r := &replicator{Config: a.cfg, log: a.log, term: term, work: a.work, report: func(o outcome) { a.self.Tell(&attempted{l, o}) }}
	term.Go(r.run)
}

func (a *replicationActor) becomeFollower() {
	a.leadership.progress.status.Running = false
	a.publish()
	for _, s := range a.leadership.progress.subjects {
		metric.ReplicationIndex(s.metric()).Withdraw()
		metric.ReplicationStatus(s.metric()).Withdraw()
	}
	a.leadership = nil
	a.cfg.Conditions.Set("progress")
}

func (a *replicationActor) attempted(msg *attempted) {
	if msg.leadership != a.leadership {
		return
	}
	o := msg.outcome
	line := a.leadership.progress.note(o, a.cfg.Primary, time.Now())
	switch {
	case line == "":
	case o.err == nil || errors.Is(o.err, errNoToken):
		a.log.Info(line, logfield.Datacenter(a.cfg.Primary))
	default:
		a.log.Warn(line, zap.Error(o.err), logfield.Datacenter(a.cfg.Primary))
	}
	a.publish()
	a.cfg.Conditions.Set("progress", a.leadership.progress.conditions(a.cfg.Primary)...)
	if o.err == nil {
		metric.ReplicationIndex(o.subject.metric()).Set(float64(o.index))
	}
	metric.ReplicationStatus(o.subject.metric()).SetBool(o.err == nil)
}

// publish publishes a copy of the status: the actor changes its own.
func (a *replicationActor) publish() {
	status := a.leadership.progress.status
	a.cfg.Progress.Publish(&status)
}
