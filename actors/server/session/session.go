// Package session ends the sessions that their clients no longer renew. While this server
// leads, the actor keeps the deadline of each session; the sessions themselves are in the
// replicated state.
//
//	raft   ──LeadershipChanged, NewLeader──▶ session ──ApplyEntry (destroy)──▶ raft
//	dispatch ──RenewSession────────────────▶         ◀──sessions come and go── the published state
//
// The deadline of a session is twice its TTL, as in Consul: the TTL is the guaranteed
// minimum. A renewal moves the deadline in memory and writes no log entry. A new leader
// therefore knows of no renewals, and gives every session its full time from the start of
// its term. A session may end late because of that, but never early.
//
// This holds across leader changes, for two reasons. A renewal is acknowledged only by a
// server that a quorum has confirmed as leader after the request arrived, so the next
// leader starts counting later. And a leader proposes the end of a session through its
// own raft node and never forwards it, so a deposed leader cannot have it written.
//
// Once a session has expired, its end is final: the leader proposes it until it is
// written or the server is deposed, and a later renewal is answered as if the session did
// not exist. Sessions that expire together are proposed in limited numbers, so that they
// share disk writes of the log and leave room for other writes.
//
// Nothing survives a restart of the actor: every session gets its full time again. The
// actor does not end sessions whose node or check has failed; the state does that when it
// applies the failure.
package session

import (
	"cmp"
	"errors"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/hashicorp/go-memdb"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/actorkit/leading"
	"github.com/actor-consul/consul/actors/lib/actorkit/mailbox"
	"github.com/actor-consul/consul/actors/lib/request/watch"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/actors/lib/util/metric"
	"github.com/actor-consul/consul/messages"
)

// Name is the name the actor is spawned under.
const Name = "session"

// Purpose describes the actor to operators.
const Purpose = "session deadlines, on the leader"

const (
	// batchSize is how many expired sessions are ended before the actor looks for more.
	batchSize = 512
	// maxInFlight is how many of them are proposed at the same time.
	maxInFlight = 64
	// writeTimeout bounds each proposal.
	writeTimeout = 30 * time.Second
	// pause is the minimum time between two looks at the sessions in the state.
	pause = 250 * time.Millisecond
)

// Config is what the actor needs from the rest of the agent.
type Config struct {
	Logger     *zap.Logger                              // required
	Datacenter string                                   // required
	Raft       ask.Address[messages.Raft]               // required
	Status     *messages.Published[messages.RaftStatus] // required
	View       func() *state.View                       // required: the newest state

	Conditions condition.Reporter // optional
}

// New returns the producer of a session actor.
func New(cfg Config) actor.Producer {
	return func() actor.Actor {
		a := &sessionActor{cfg: cfg, log: cfg.Logger.Named("consul." + Name)}
		a.terms = leading.Tracker{Raft: cfg.Raft, Status: cfg.Status, WriteTimeout: writeTimeout, Begin: a.becomeLeader, End: a.becomeFollower}
		return a
	}
}

// sessionActor applies the rules in state.go. All fields belong to the mailbox.
type sessionActor struct {
	cfg        Config
	log        *zap.Logger
	self       ask.Own
	owner      mailbox.Owner
	terms      leading.Tracker
	leadership *leadership // nil while this server does not lead
	timer      mailbox.Timer
	timerAt    time.Time
}

// leadership is the state of one period in which this server leads.
type leadership struct {
	*leading.Term
	leases *leases
	busy   bool // a goroutine is ending sessions
}

// Messages that the actor sends to itself. It ignores those of an earlier leadership.
type (
	sessionsChanged struct{ leadership *leadership } // a session was created or has ended
	leaseDue        struct{}                         // the first deadline has passed
	destroyed       struct {
		leadership *leadership
		ids        []string
		errs       []error // one for each ID, nil if the session has ended
	}
)

// Receive implements actor.Actor.
func (a *sessionActor) Receive(ctx actor.Context) {
	switch msg := ctx.Message().(type) {
	case *actor.Started:
		a.self, a.owner = mailbox.Self(ctx), ctx
		ctx.Request(ctx.Parent(), &messages.Ready{})
		a.terms.Sync()
	case *messages.LeadershipChanged:
		a.terms.Sync()
	case *messages.NewLeader:
	case *messages.RenewSession:
		a.renew(msg)
	case *sessionsChanged:
		a.sessionsChanged(msg)
	case *leaseDue:
		a.expire()
	case *destroyed:
		a.destroyed(msg)
	case *actor.Stopping, *actor.Restarting:
		a.terms.Stop()
	default:
		mailbox.Unhandled(a.log, msg)
	}
}

func (a *sessionActor) becomeLeader(term *leading.Term) {
	l := &leadership{Term: term, leases: newLeases()}
	a.leadership = l
	go watch.State(term.Context(), a.cfg.View, pause, func(view *state.View, ws memdb.WatchSet) watch.Rerun {
		view.EachSession(ws)
		a.self.Tell(&sessionsChanged{l})
		return watch.OnChange()
	})
}

func (a *sessionActor) becomeFollower() {
	a.timer.Stop()
	a.leadership = nil
	metric.SessionsActive.Set(0)
}

func (a *sessionActor) renew(msg *messages.RenewSession) {
	// A client can learn that this server leads before raft notifies this actor.
	if a.terms.Sync(); a.leadership == nil {
		msg.Refuse(messages.ErrNotLeader)
		return
	}
	msg.Answer(a.leadership.leases.renew(msg.ID, msg.TTL, time.Now()))
	a.arm()
}

func (a *sessionActor) sessionsChanged(msg *sessionsChanged) {
	if msg.leadership != a.leadership {
		return
	}
	a.leadership.leases.sync(a.cfg.View().EachSession(nil), time.Now())
	metric.SessionsActive.Set(float64(len(a.leadership.leases.byID)))
	a.arm()
}

// expire ends the sessions whose deadline has passed, on a goroutine.
func (a *sessionActor) expire() {
	l := a.leadership
	if l.busy {
		return
	}
	ids := l.leases.expire(time.Now(), batchSize)
	if len(ids) == 0 {
		a.arm()
		return
	}
	l.busy = true
	go func() { a.self.Tell(&destroyed{l, ids, destroy(l.Term, a.cfg.Datacenter, ids)}) }()
}

func (a *sessionActor) destroyed(msg *destroyed) {
	if msg.leadership != a.leadership {
		return
	}
	a.leadership.busy = false
	var failures []error
	for i, id := range msg.ids {
		if err := msg.errs[i]; err != nil {
			a.leadership.leases.failed(id, time.Now())
			failures = append(failures, err)
			continue
		}
		a.leadership.leases.remove(id)
		a.log.Debug("Session TTL expired", zap.String("session", id))
	}
	a.cfg.Conditions.Attempted(msg.leadership.Context(), "invalidate expired sessions", cmp.Or(failures...))
	if len(failures) > 0 && !errors.Is(failures[0], messages.ErrNotLeader) {
		a.log.Warn("could not invalidate expired sessions; retrying", zap.Int("sessions", len(failures)), zap.Error(failures[0]))
	}
	a.expire()
}

// arm makes sure that the timer fires by the next deadline. Setting it after each renewal would keep canceling a leaseDue in the mailbox.
func (a *sessionActor) arm() {
	if at, ok := a.leadership.leases.next(); ok && !a.leadership.busy && (!a.timer.Pending() || at.Before(a.timerAt)) {
		a.timerAt = at
		a.timer.Set(a.owner, time.Until(at), &leaseDue{})
	}
}
