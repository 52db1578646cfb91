// Package credentials keeps the certificate, trusted CAs, gossip keys and ACL tokens of a secure agent up to date.
//
//	the leader ◀──Credentials.Sync── credentials ──Apply, SyncGossipKeys──▶ certs, tokens, gossip
//	                                             ──writes──▶ DATA_DIR/secure
//
// The actor polls the leader and publishes the result. It applies and saves new credentials independently, so a full or hung disk delays
// no renewal. It confirms them to the leader once both have succeeded. The published credentials survive a restart of the actor. The first
// join happens before any actor starts.
package credentials

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/actorkit/mailbox"
	"github.com/actor-consul/consul/actors/lib/actorkit/work"
	"github.com/actor-consul/consul/actors/lib/pki/enroll"
	"github.com/actor-consul/consul/actors/lib/util/backoff"
	"github.com/actor-consul/consul/actors/lib/util/tick"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/credentialrpc"
)

// Name is the name the actor is spawned under.
const Name = "credentials"

// Purpose describes the actor to operators.
const Purpose = "the renewal of a secure agent's credentials"

const (
	firstRetry = 250 * time.Millisecond
	// rotationSpeedup divides the polling interval during a rotation.
	rotationSpeedup = 5
	// quietFailures is how many consecutive failures are not logged, because an election or a start explains them.
	quietFailures = 3
)

// Config is what the actor needs from the rest of the agent. All fields are required unless noted.
type Config struct {
	Logger  *zap.Logger
	Agent   enroll.Agent
	Current *messages.Published[enroll.Credentials] // holds the initial credentials; the actor publishes later ones
	Save    func(*enroll.Credentials) error         // may block

	Call     enroll.Call          // over the agent's ordinary connections
	Servers  func() []string      // the RPC addresses of the other servers in gossip or the peer set
	Interval func() time.Duration // between polls

	Certs      ask.Address[messages.Certs]
	Tokens     ask.Address[messages.Tokens]
	Gossip     ask.Address[messages.Gossip]
	Leave      ask.Address[messages.Leave]
	Conditions condition.Reporter // optional
}

// New returns the producer of a credentials actor.
func New(cfg Config) actor.Producer {
	return func() actor.Actor {
		return &credentialsActor{cfg: cfg, log: cfg.Logger.Named("agent").Named(Name)}
	}
}

type credentialsActor struct {
	cfg  Config
	log  *zap.Logger
	work *work.Group

	self   ask.Own
	ctx    context.Context // ends with this instance
	cancel context.CancelFunc
	timer  mailbox.Timer

	apply, save task
	saving      *enroll.Credentials // of the latest save
	polling     bool
	failures    int
	failure     error  // of the last poll
	confirmed   string // the last version that the leader was told about
	rejoin      bool   // a poll had to bypass the ordinary connections, or brought a gossip key that is already in use

	token        *enroll.Token // from the last read of its file
	readingToken bool
	tokenMissing bool // that read found none
}

// task tracks work that is done once for each version of the credentials.
type task struct {
	done    *enroll.Credentials
	running bool
	err     error
}

// The messages from the actor's timer and goroutines.
type (
	pollDue struct{}
	polled  struct {
		instance *credentialsActor
		result
	}
	taskEnded struct {
		task *task
		of   *enroll.Credentials
		err  error
	}
	tokenRead struct{ token *enroll.Token }
)

// Receive implements actor.Actor.
func (a *credentialsActor) Receive(ctx actor.Context) {
	switch msg := ctx.Message().(type) {
	case *actor.Started:
		a.work = work.Of(ctx)
		a.self = mailbox.Self(ctx)
		a.timer.Set(ctx, 0, &pollDue{})
		a.ctx, a.cancel = context.WithCancel(context.Background())
		ctx.Request(ctx.Parent(), &messages.Ready{})
	case *pollDue:
		a.poll(ctx)
	case *polled:
		if msg.instance == a {
			a.polled(ctx, msg.result)
		}
	case *taskEnded:
		a.taskEnded(ctx, msg)
	case *tokenRead:
		a.token, a.readingToken, a.tokenMissing = msg.token, false, msg.token == nil
	case *actor.Stopping, *actor.Restarting:
		if a.cancel != nil {
			a.cancel()
			a.saveRemaining()
		}
	default:
		mailbox.Unhandled(a.log, msg)
	}
}

func (a *credentialsActor) poll(ctx actor.Context) {
	c := a.cfg.Current.Load()
	if c.Removed { // the removal is saved by now, unless the disk hangs
		a.cfg.Leave.Tell(&messages.BeginLeave{Why: "removed from the cluster", Force: true})
		a.timer.Set(ctx, a.cfg.Interval(), &pollDue{})
		return
	}
	if a.polling {
		return
	}
	if now := time.Now(); c.Server && a.cfg.Agent.Due(c, now) {
		if renewed, err := a.cfg.Agent.SelfSign(c, now); err == nil { // otherwise the poll returns the error
			a.publish(renewed)
			c = renewed
		}
	}
	a.startTasks()
	a.readToken()
	a.polling = true
	p := poll{cfg: a.cfg, current: c, applied: a.settled(), token: a.token, tokenMissing: a.tokenMissing || a.cfg.Agent.TokenFile == ""}
	go func() { a.self.Tell(&polled{a, p.run(a.ctx)}) }()
}

// readToken reads the join token for later polls, which must not wait for its disk.
func (a *credentialsActor) readToken() {
	if a.cfg.Agent.TokenFile == "" || a.readingToken {
		return
	}
	a.readingToken = true
	go func() {
		token, _ := enroll.ReadToken(a.cfg.Agent.TokenFile) // an enrolled agent needs none
		a.self.Tell(&tokenRead{token})
	}()
}

func (a *credentialsActor) polled(ctx actor.Context, r result) {
	a.polling, a.failure = false, r.err
	delay := tick.Align(a.cfg.Interval())
	if r.err != nil {
		if a.failures++; a.failures == quietFailures+1 {
			a.log.Warn("cannot fetch this agent's credentials from the leader; retrying", zap.Error(r.err))
		}
		delay = backoff.Random(a.failures, firstRetry, min(delay, a.cfg.Agent.CertTTL/10))
	} else {
		missedKey := !slices.Contains(a.cfg.Current.Load().GossipKeys, r.next.GossipKeys[0])
		a.failures, a.rejoin, a.confirmed = 0, a.rejoin || r.direct || missedKey, r.confirmed
		if a.token != nil {
			r.next.SeenToken = a.token.ID
		}
		a.publish(r.next)
		a.startTasks()
		a.joinServers()
	}
	c := a.cfg.Current.Load()
	if c.Rotating && r.err == nil {
		delay /= rotationSpeedup
	}
	if !a.cfg.Agent.Due(c, time.Now()) {
		delay = min(delay, time.Until(c.RenewAt))
	} else if !r.renewing && !c.Removed {
		delay = 0
	}
	a.timer.Set(ctx, delay, &pollDue{})
	a.cfg.Conditions.Set(Name, conditions(c, a.cfg.Agent.Names.Configured, a.failure, a.unsaved(), time.Now())...)
}

func (a *credentialsActor) publish(next *enroll.Credentials) {
	last := a.cfg.Current.Load()
	if reflect.DeepEqual(last, next) {
		return
	}
	a.cfg.Current.Publish(next)
	switch {
	case next.Lapsed != "":
		a.log.Error("this node is no longer enrolled; leaving", zap.String("reason", next.Lapsed))
	case next.Removed:
		a.log.Error("an operator has removed this node from the cluster; leaving")
	case next.Cert != last.Cert:
		a.log.Info("renewed this agent's certificate", zap.Time("next_renewal", next.RenewAt))
	}
}

// settled reports whether the current credentials are in use and saved.
func (a *credentialsActor) settled() bool {
	c := a.cfg.Current.Load()
	return a.apply.done == c && a.save.done == c
}

var errSlowDisk = errors.New("the disk does not respond")

// unsaved returns why the current credentials are not on disk, or nil.
func (a *credentialsActor) unsaved() error {
	if a.save.err == nil && a.save.running {
		return errSlowDisk
	}
	return a.save.err
}

func (a *credentialsActor) startTasks() {
	c := a.cfg.Current.Load()
	if t := &a.apply; !t.running && t.done != c {
		t.running = true
		go func() { a.self.Tell(&taskEnded{t, c, apply(a.ctx, a.cfg)}) }()
	}
	if t := &a.save; !t.running && t.done != c {
		t.running, a.saving = true, c
		a.work.Queue(savingCredentials, func() { a.self.Tell(&taskEnded{t, c, a.cfg.Save(c)}) })
	}
}

const savingCredentials = "saving this agent's credentials"

// saveRemaining saves credentials that arrived during the latest save, or whose save has failed.
func (a *credentialsActor) saveRemaining() {
	c := a.cfg.Current.Load()
	if a.saving == c && a.save.err == nil {
		return
	}
	a.work.Queue(savingCredentials, func() {
		if err := a.cfg.Save(c); err != nil {
			a.log.Error("the next start will use older credentials", zap.Error(err))
		}
	})
}

// apply makes the other actors use the published credentials.
func apply(ctx context.Context, cfg Config) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	_, certs := ask.Do(ctx, cfg.Certs, &credentialrpc.ApplyCertificate{})
	_, tokens := ask.Do(ctx, cfg.Tokens, &credentialrpc.ApplyTokens{})
	_, gossip := ask.Do(ctx, cfg.Gossip, &messages.SyncGossipKeys{})
	return errors.Join(certs, tokens, gossip)
}

// taskEnded records a task's result. The next poll retries a failed task.
func (a *credentialsActor) taskEnded(ctx actor.Context, msg *taskEnded) {
	t, c := msg.task, a.cfg.Current.Load()
	if t == &a.apply { // a failed save has a specific cause
		a.cfg.Conditions.Attempted(a.ctx, "install new credentials", msg.err)
	}
	if msg.err != nil && t.err == nil && !c.Removed && !errors.Is(msg.err, context.Canceled) {
		a.log.Warn("cannot install new credentials; retrying", zap.Error(msg.err))
	}
	if t.running, t.err = false, msg.err; msg.err == nil {
		t.done = msg.of
	}
	if msg.of != c {
		a.startTasks()
	}
	a.joinServers()
	if a.settled() && (c.Removed || c.Version != a.confirmed && a.failure == nil) {
		a.timer.Set(ctx, firstRetry, &pollDue{})
	}
	a.cfg.Conditions.Set(Name, conditions(c, a.cfg.Agent.Names.Configured, a.failure, a.unsaved(), time.Now())...)
}

// joinServers reconnects an agent that had lost its servers, once it uses their gossip key.
func (a *credentialsActor) joinServers() {
	c := a.cfg.Current.Load()
	if !a.rejoin || a.apply.done != c || c.Removed {
		return
	}
	a.rejoin = false
	join := &messages.JoinPool{Automatic: true} // while its old servers seem alive, it is rejected, and a later poll repeats it
	for _, s := range c.Servers {
		join.Addresses = append(join.Addresses, s.Gossip)
	}
	a.cfg.Gossip.Tell(join)
}
