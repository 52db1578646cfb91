// Package replica is the catalog actor of a client agent, which has no raft. With its copy of
// the catalog, the agent answers DNS itself, even while it can reach no server. In that case it
// also answers HTTP reads that allow stale results.
//
//	catalog ──Replica.Snapshot, Replica.Changes──▶ a server
//	        ──Copy──▶ the state that dns and dispatch read
//	        ──StateRestored──▶ local
//
// A goroutine of the actor (bridge.go) first requests the catalog page by page. Then it requests the rows that have changed;
// the server blocks such a request until there are some. The mailbox puts both into the copy, and publishes a new copy when
// its digest equals the server's. If the servers cannot continue from the last change, for example after a restore, the
// goroutine requests the catalog again, and the old copy stays in use until that is done. It also notifies the local actor,
// because the catalog may lack the registrations of this agent.
//
// The actor compares the digest after each response, and once a second in between. It drops a copy that differs, so that dns
// and dispatch query the servers, and loads the catalog again after a backoff.
//
// Consul's servers do not have these methods. When all servers are Consul's, the actor
// drops its copy, which nothing would keep up to date, and dns and dispatch ask the servers.
// The actor loads the catalog again when there is a server that has the methods.
//
// If none of the agent's tokens may read all nodes and services, the servers send only the rows that the DNS token may read. That
// copy is reserved for DNS, and its content has no digest to compare. The actor drops a copy when its token's rules change the selection.
//
// Contact says how old the copy is while the actor gets no changes, loads the catalog again, or gets
// changes from a server that has lost the leader.
//
// A restarted actor loads the catalog again. The copy survives, and is not replaced by an older one
// of a server that is behind, unless the leader confirms it.
package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/actorkit/mailbox"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/actors/lib/util/backoff"
	"github.com/actor-consul/consul/actors/lib/util/metric"
	"github.com/actor-consul/consul/actors/lib/util/tick"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

const (
	// checkInterval is the default of Config.CheckInterval.
	checkInterval = time.Second

	// The first backoff before a dropped copy is loaded again is reloadPerNode for each node, and at least reloadMin. Half of it
	// is random, so the agents of a datacenter together start at most 400 copies a second. It doubles up to reloadMax while
	// copies fail within reloadMemory of each other.
	reloadMin     = 2 * time.Second
	reloadPerNode = 5 * time.Millisecond
	reloadMax     = 5 * time.Minute
	reloadMemory  = 2 * reloadMax
)

// Copy is the copy of the catalog. See catalog.Replica, which implements it.
type Copy interface {
	Load(index uint64, pages []*wire.ReplicaSnapshot) error
	Reserve(token string)
	Apply(index uint64, change []byte) error
	Publish()
	Drop()
	Index() uint64
	Digest() uint64
	Nodes() int
}

// Holder says whether a copy is reserved, and for which token. The requests for a reserved copy have Partial and Token set.
type Holder struct {
	Reserved bool
	Token    string
}

// Config is what the actor needs from the rest of the agent.
type Config struct {
	Logger *zap.Logger // required

	// Snapshot and Changes call a server. They run on goroutines and may block.
	Snapshot func(context.Context, *wire.ReplicaSnapshotRequest) (*wire.ReplicaSnapshot, error) // required
	Changes  func(context.Context, *wire.ReplicaChangesRequest) (*wire.ReplicaChanges, error)   // required

	// Holder returns the token for a reserved copy, or the zero value for a complete one. It may block. Optional.
	Holder func() Holder

	Copy Copy // required

	// Contact records how old the copy is. Required.
	Contact *Contact
	// Hold is how long a request that fails was held before.
	Hold time.Duration
	// CheckInterval is how often the actor checks that the copy has not changed since its last write. Default: one second.
	CheckInterval time.Duration

	Local ask.Address[messages.Local] // receives StateRestored

	Conditions condition.Reporter // optional
}

// New returns the producer of a client agent's catalog actor.
func New(cfg Config) actor.Producer {
	cfg.CheckInterval = cmp.Or(cfg.CheckInterval, checkInterval)
	if cfg.Holder == nil {
		cfg.Holder = func() Holder { return Holder{} }
	}
	return func() actor.Actor { return &replicaActor{cfg: cfg, log: cfg.Logger.Named("agent.replica")} }
}

// replicaActor puts the responses of its reader into the copy, and verifies it. All fields belong to the mailbox.
type replicaActor struct {
	cfg    Config
	log    *zap.Logger
	self   ask.Own
	reader *reader
	stop   context.CancelFunc // ends the reader

	index      uint64 // of the last applied change
	newestPage uint64 // before this index, the copy mixes states and has no digest that a server knows
	digest     uint64 // of the copy after the actor's last write; 0: there is no copy

	failures int // of copies, in a row
	failedAt time.Time
}

var _ actor.Actor = (*replicaActor)(nil)

// Update asks the actor to put a server's response into the copy: the whole catalog, or changes of it.
type Update struct {
	messages.ToSelf
	messages.Asked[updated]
	from *reader

	index   uint64                  // of the oldest page, or up to which the changes are complete
	pages   []*wire.ReplicaSnapshot // the whole catalog; none: the copy is dropped
	holder  Holder                  // of the pages
	changes *wire.ReplicaChanges    // nil: there are pages
}

// updated is the reply to Update.
type updated struct {
	published bool   // readers use the copy
	digest    uint64 // on which the copy and the server agree; 0: not compared
}

// checkDue tells the actor to compare the digest of the copy.
type checkDue struct{}

// The reasons to drop a copy.
var (
	errAltered      = errors.New("the replica changed without an update from a server")
	errDigest       = errors.New("the replica's digest differs from the server's")
	errOtherHistory = errors.New("the servers' history differs from the replica's; they may have been rebuilt or recovered")
)

// Receive implements actor.Actor.
func (a *replicaActor) Receive(ctx actor.Context) {
	switch msg := ctx.Message().(type) {
	case *actor.Started:
		a.self = mailbox.Self(ctx)
		mailbox.After(ctx, a.cfg.CheckInterval, &checkDue{})
		a.startReader(a.cfg.Copy.Index(), 0)
		ctx.Request(ctx.Parent(), &messages.Ready{})
	case *Update:
		a.update(msg)
	case *checkDue:
		if a.altered() {
			a.discard(errAltered, a.index)
		}
		mailbox.After(ctx, tick.Align(a.cfg.CheckInterval), &checkDue{})
	case *actor.Stopping, *actor.Restarting:
		if a.stop != nil {
			a.stop()
		}
	default:
		mailbox.Unhandled(a.log, msg)
	}
}

// startReader starts a reader that loads the catalog after a delay. See reader.floor.
func (a *replicaActor) startReader(floor uint64, delay time.Duration) {
	reading, stop := context.WithCancel(context.Background())
	a.reader, a.stop = &reader{Config: a.cfg, log: a.log, self: a.self, floor: floor}, stop
	a.cfg.Contact.Lost(time.Now())
	go a.reader.run(reading, delay)
}

func (a *replicaActor) update(msg *Update) {
	if msg.from != a.reader { // an earlier reader, which is ending
		msg.Refuse(messages.ErrUnavailable)
		return
	}
	var result updated
	var err error
	floor := a.index
	switch {
	case msg.changes == nil:
		err = a.load(msg)
	case a.altered():
		err = errAltered
	case msg.changes.Differs:
		err, floor = errOtherHistory, msg.changes.Latest
	default:
		result, err = a.apply(msg)
	}
	if err != nil {
		a.discard(err, floor)
		msg.Refuse(err)
		return
	}
	msg.Answer(result)
}

func (a *replicaActor) altered() bool { return a.digest != 0 && a.digest != a.cfg.Copy.Digest() }

func (a *replicaActor) load(msg *Update) error {
	if len(msg.pages) == 0 {
		a.drop()
		return nil
	}
	if err := a.cfg.Copy.Load(msg.index, msg.pages); err != nil {
		return err
	}
	if msg.holder.Reserved {
		a.cfg.Copy.Reserve(msg.holder.Token)
	}
	a.index, a.newestPage, a.digest = msg.index, 0, a.cfg.Copy.Digest()
	for _, page := range msg.pages {
		a.newestPage = max(a.newestPage, page.Index)
	}
	return nil
}

// apply applies changes, and publishes the copy if it then equals the server's catalog.
func (a *replicaActor) apply(msg *Update) (updated, error) {
	want := msg.changes.Digest
	for i, index := range msg.changes.Indexes {
		if index <= a.index {
			continue
		}
		if err := a.cfg.Copy.Apply(index, msg.changes.Entries[i]); err != nil {
			return updated{}, fmt.Errorf("change %d: %w", index, err)
		}
		a.index = index
	}
	a.digest = a.cfg.Copy.Digest()
	switch {
	case msg.index < a.newestPage:
		return updated{}, nil
	case want != 0 && want != a.digest && msg.changes.Scope == 0:
		return updated{}, errDigest
	}
	a.cfg.Copy.Publish()
	return updated{published: true, digest: want}, nil
}

func (a *replicaActor) drop() {
	a.cfg.Copy.Drop()
	a.digest = 0
}

// discard drops a copy that is wrong, and loads the catalog again after a backoff.
func (a *replicaActor) discard(reason error, floor uint64) {
	if time.Since(a.failedAt) > reloadMemory || errors.Is(reason, errOtherHistory) { // the previous copy was not at fault
		a.failures = 0
	}
	a.failures, a.failedAt = a.failures+1, time.Now()
	delay := backoff.Random(a.failures, max(reloadMin, time.Duration(a.cfg.Copy.Nodes())*reloadPerNode), reloadMax)
	a.drop()
	fields := []zap.Field{zap.Error(reason), zap.Uint64("index", a.index), zap.Duration("retry", delay.Round(time.Millisecond))}
	if errors.Is(reason, state.ErrRenamed) { // expected
		a.log.Info("reloading the catalog; DNS queries go to the servers until it is loaded", fields...)
	} else {
		metric.ReplicaMismatch.Add(1)
		a.log.Warn("dropped the catalog replica because it differs from the servers; DNS queries go to the servers until it is reloaded", fields...)
	}
	a.stop()
	a.startReader(floor, delay)
}
