// Package authority manages the service mesh CA while its server is the leader.
//
//	raft ─────LeadershipChanged──────────────────▶ authority ──ApplyEntry───────────────────────────────────▶ raft
//	dispatch ─ConfigureCA, SignInVault, CheckCA──▶           ──ConnectCA.Roots, ConnectCA.SignIntermediate──▶ the primary datacenter
//	                                                         ──HTTP─────────────────────────────────────────▶ Vault
//
// In a secondary datacenter it watches the primary's roots, and asks the primary to sign an intermediate certificate. In the
// primary it rotates the root, and creates one after a promotion. In both it renews intermediate certificates and prunes retired
// roots. The rules are in actors/lib/pki/connectca.
//
// All CA changes are serialized through the actor. Each runs on a goroutine, because it waits for Raft and for remote calls.
//
// Nothing survives a restart of the actor or a change of leader; the CA itself is in the replicated state. With the built-in
// provider, certificates are signed on the request's goroutine, not by this actor (dispatch.ConnectCASign).
package authority

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/actorkit/leading"
	"github.com/actor-consul/consul/actors/lib/actorkit/mailbox"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/actors/lib/util/backoff"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// Name is the name the actor is spawned under.
const Name = "authority"

// Purpose describes the actor to operators.
const Purpose = "the mesh CA"

const (
	// The backoff after a failure doubles from minBackoff to maxBackoff.
	minBackoff, maxBackoff = 500 * time.Millisecond, 15 * time.Second
	// quietTime is how long a failure must last before it is logged, because datacenters that start together need a moment to find
	// each other.
	quietTime = 5 * time.Second
	// maxQueued limits the queue of configuration changes.
	maxQueued = 16
)

// Config is what the actor needs from the rest of the agent.
type Config struct {
	Logger      *zap.Logger                              // required
	Datacenter  string                                   // required
	Primary     string                                   // the primary datacenter; empty: this one
	Raft        ask.Address[messages.Raft]               // required
	Status      *messages.Published[messages.RaftStatus] // required
	View        func() *state.View                       // required: returns the latest state
	Published   *messages.Published[messages.CAHealth]   // required: the actor publishes it
	Datacenters func() []string                          // required: lists the datacenters in the WAN pool
	Conditions  condition.Reporter                       // optional

	ThroughGateways bool // servers reach other datacenters through mesh gateways; default: directly

	// Initial is the CA configuration in this server's files, which only a new datacenter uses. Optional.
	Initial wire.CAConfiguration

	// VaultSecretDirs lists the directories that a Vault login may read, in addition to the usual secret directories.
	VaultSecretDirs []string

	// Invoke calls another datacenter with the replication token. It runs on goroutines and may block. Required.
	Invoke func(ctx context.Context, m endpoint.Method, args wire.Request, reply any) error
}

func (c *Config) secondary() bool { return c.Primary != "" && c.Primary != c.Datacenter }

// New returns the producer of an authority actor.
func New(cfg Config) actor.Producer {
	return func() actor.Actor {
		a := &authorityActor{cfg: cfg, log: cfg.Logger.Named("consul." + Name)}
		a.terms = leading.Tracker{Raft: cfg.Raft, Status: cfg.Status, Begin: a.becomeLeader, End: a.becomeFollower}
		return a
	}
}

// authorityActor schedules the work of its caManager. All fields belong to the mailbox.
type authorityActor struct {
	cfg        Config
	log        *zap.Logger
	self       ask.Own
	terms      leading.Tracker
	leadership *leadership // nil unless this server is the leader
}

// leadership is the state of one leadership term.
type leadership struct {
	ctx     context.Context
	manager *caManager

	health   health
	primary  primaryRoots
	busy     bool // the manager is running a task
	due      bool // the CA needs another check
	queued   []*messages.ConfigureCA
	timer    mailbox.Timer
	failures int       // consecutive
	failing  time.Time // when the failures began
	logged   string    // the last failure logged; empty after a success
}

// Messages that the actor sends to itself. Those from an earlier term are ignored.
type (
	// checkDue reports that the CA has changed, or that a scheduled check is due.
	checkDue struct{ leadership *leadership }
	// primaryRead carries the primary datacenter's latest roots.
	primaryRead struct {
		leadership *leadership
		primary    primaryRoots
	}
	// reconciled carries the result of a check, and the time of the next one.
	reconciled struct {
		leadership *leadership
		again      time.Time
		err        error
	}
	// configured reports that a configuration change has finished.
	configured struct{ leadership *leadership }
)

// Receive implements actor.Actor.
func (a *authorityActor) Receive(ctx actor.Context) {
	switch msg := ctx.Message().(type) {
	case *actor.Started:
		a.self = mailbox.Self(ctx)
		ctx.Request(ctx.Parent(), &messages.Ready{})
		a.terms.Sync()
	case *messages.LeadershipChanged:
		a.terms.Sync()
	case *messages.NewLeader:
	case *messages.ConfigureCA:
		a.configure(msg)
	case *messages.SignInVault:
		a.signInVault(msg)
	case *messages.CheckCA:
		a.checkCA(msg)
	case *signed:
		a.signed(msg)
	case *checkDue:
		msg.leadership.due = true
	case *primaryRead:
		msg.leadership.primary, msg.leadership.due = msg.primary, true
	case *reconciled:
		a.reconciled(ctx, msg)
	case *configured:
		msg.leadership.busy, msg.leadership.due = false, true
	case *actor.Stopping, *actor.Restarting:
		a.terms.Stop()
	default:
		mailbox.Unhandled(a.log, msg)
	}
	a.work()
}

func (a *authorityActor) becomeLeader(term *leading.Term) {
	l := &leadership{ctx: term.Context(), manager: newCAManager(a.cfg, a.log, term)}
	a.leadership = l
	term.Go(func(ctx context.Context) { watchRoots(ctx, a.cfg.View, func() { a.self.Tell(&checkDue{l}) }) })
	if a.cfg.secondary() {
		term.Go(func(ctx context.Context) {
			watchPrimary(ctx, a.cfg, func(p primaryRoots) { a.self.Tell(&primaryRead{l, p}) })
		})
	}
}

func (a *authorityActor) becomeFollower() {
	a.leadership.timer.Stop()
	for _, request := range a.leadership.queued {
		request.Refuse(messages.ErrNotLeader)
	}
	for _, request := range slices.Concat(a.leadership.health.awaitCheck, a.leadership.health.awaitResult) {
		request.Refuse(messages.ErrNotLeader)
	}
	a.leadership = nil
	a.cfg.Published.Publish(nil)
	a.cfg.Conditions.Set("ca")
}

var errQueueFull = fmt.Errorf("%d other CA configuration changes are queued; try again later", maxQueued)

func (a *authorityActor) configure(msg *messages.ConfigureCA) {
	a.terms.Sync()
	switch l := a.leadership; {
	case l == nil:
		msg.Refuse(messages.ErrNotLeader)
	case len(l.queued) == maxQueued:
		msg.Refuse(errQueueFull)
	default:
		l.queued = append(l.queued, msg)
	}
}

// signInVault bypasses the queue, because signing changes nothing.
func (a *authorityActor) signInVault(msg *messages.SignInVault) {
	a.terms.Sync()
	l := a.leadership
	if l == nil {
		msg.Refuse(messages.ErrNotLeader)
		return
	}
	go func() {
		cert, err := l.manager.signInVault(l.ctx, msg)
		a.self.Tell(&signed{l, err})
		switch {
		case err == nil:
			msg.Answer(cert)
		case l.ctx.Err() != nil:
			msg.Refuse(messages.ErrNotLeader)
		default:
			msg.Refuse(err)
		}
	}()
}

// work starts the manager's next task if it is idle.
func (a *authorityActor) work() {
	l := a.leadership
	if l == nil || l.busy {
		return
	}
	primary := l.primary
	switch {
	case len(l.queued) > 0:
		request := l.queued[0]
		l.busy, l.queued = true, l.queued[1:]
		go func() {
			var err error
			if request.Config == nil {
				err = l.manager.rotate(l.ctx)
			} else {
				err = l.manager.configure(l.ctx, request.Config, primary)
			}
			a.self.Tell(&configured{l})
			request.Settle(messages.Unit{}, err)
		}()
	case l.due:
		l.busy, l.due = true, false
		l.health.awaitResult, l.health.awaitCheck = l.health.awaitCheck, nil
		probe := l.health.suspect || l.health.checkErr != nil || len(l.health.awaitResult) > 0
		l.health.suspect = false
		go func() {
			again, err := l.manager.reconcile(l.ctx, primary)
			if err == nil {
				err = l.manager.checkVault(l.ctx, probe)
			}
			a.self.Tell(&reconciled{l, again, err})
		}()
	}
}

func (a *authorityActor) reconciled(ctx actor.Context, msg *reconciled) {
	l := msg.leadership
	if l != a.leadership {
		return
	}
	l.busy = false
	delay := minBackoff
	if msg.err == nil {
		if l.logged != "" {
			a.log.Info("the mesh CA has recovered")
		}
		l.failures, l.logged = 0, ""
	} else {
		if l.failures++; l.failures == 1 {
			l.failing = time.Now()
		}
		msg.again, delay = time.Time{}, backoff.Random(l.failures, minBackoff, maxBackoff)
		a.logFailure(l, msg.err)
	}
	a.publish(msg.err)
	again := a.reportConditions(msg.again)
	l.timer.SetDate(ctx, again, delay, &checkDue{l})
}

// logFailure logs a persistent failure, once per cause.
func (a *authorityActor) logFailure(l *leadership, err error) {
	if time.Since(l.failing) < quietTime || causeOf(err) == l.logged {
		return
	}
	l.logged = causeOf(err)
	a.log.Warn(failureLine(endpoint.CAState(a.cfg.View()), err, a.cfg.ThroughGateways), zap.Error(err))
}
