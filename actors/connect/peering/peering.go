// Package peering exchanges services with cluster peers.
//
//	raft ──LeadershipChanged────▶ peering ──AwaitEntries, ApplyEntry──▶ raft
//	dispatch ──EstablishPeering─▶         ──watch──▶ the state: the exported services
//	grpc ──ServePeer────────────▶         ◀──gRPC stream──▶ the peer's leader
//	                                      ──PeerStream──▶ dispatch (published)
//
// The actor works while its server is the leader. It runs one job per peering on a goroutine (the bridge files), which dials the
// peer, serves the stream that the peer has opened, or removes an ended peering's imports. A job starts only after the previous
// one has finished, so two never write the same peer's data.
//
// A peering from a snapshot of other servers is not dialed until the snapshot is activated (state.Isolation).
//
// Imported services are deleted only when the peer says so or the peering ends, never because a connection is lost.
//
// Nothing survives a restart of the actor, a change of leader or a snapshot restore: the streams are reopened, both sides send
// everything, and each writes only what differs.
//
// Generating tokens and marking peerings for deletion are endpoints, not part of this actor. It carries no service traffic.
package peering

import (
	"context"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/actorkit/leading"
	"github.com/actor-consul/consul/actors/lib/actorkit/mailbox"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/memory"
	"github.com/actor-consul/consul/actors/lib/request/watch"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/actors/lib/util/metric"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// Name is the name the actor is spawned under.
const Name = "peering"

// Purpose describes the actor to operators.
const Purpose = "streams to cluster peers"

// Config is what the actor needs from the rest of the agent.
type Config struct {
	Logger     *zap.Logger                              // required
	Datacenter string                                   // required
	Raft       ask.Address[messages.Raft]               // required
	Status     *messages.Published[messages.RaftStatus] // required
	View       func() *state.View                       // required: returns the latest state
	Watches    *watch.Manager                           // required
	Memory     *memory.Budget                           // counts large imports; nil: no limit

	// Reserve applies the storage quota to imports. Unless release is nil, the caller calls it after the writes. Required.
	Reserve func(ctx context.Context, bytes int64) (release func(), err error)
	// Streams receives the stream statuses, by peering ID. Required.
	Streams *messages.Published[map[string]wire.PeerStream]
	// Dial connects to a server of a peer. Default: gRPC with TLS.
	Dial func(ctx context.Context, address string, p *wire.Peering) (Conn, error)

	Conditions condition.Reporter // optional
}

// New returns the producer of a peering actor.
func New(cfg Config) actor.Producer {
	if cfg.Dial == nil {
		cfg.Dial = dialTLS
	}
	return func() actor.Actor {
		a := &peeringActor{cfg: cfg, log: cfg.Logger.Named("consul." + Name)}
		a.terms = leading.Tracker{Raft: cfg.Raft, Status: cfg.Status, Begin: a.becomeLeader, End: a.becomeFollower}
		return a
	}
}

// peeringActor schedules the jobs and records what they report. All fields belong to the mailbox.
type peeringActor struct {
	cfg        Config
	log        *zap.Logger
	tell       func(any) // sends the actor a message, from any goroutine
	terms      leading.Tracker
	leadership *leadership // nil unless this server is the leader
}

// leadership is one leadership term, or the part of it since the last snapshot restore.
type leadership struct {
	term   *leading.Term
	ctx    context.Context
	cancel context.CancelCauseFunc
	links  map[string]*link // by peering ID; nil until the state includes everything that earlier leaders committed
}

// link is a peering with its job.
type link struct {
	peering *wire.Peering
	task    task
	job     *job // the latest; nil if there was none
	stream  wire.PeerStream
}

// job is a goroutine that works for a link.
type job struct {
	cancel context.CancelCauseFunc
	done   chan struct{}
	live   *liveness // nil unless the job serves a stream
	// challenged is set once a second stream was rejected because this one is alive.
	challenged bool
}

// Messages that the actor sends to itself. Those from an earlier term or job are ignored.
type (
	// changed reports that the state is ready, or that its peerings may have changed.
	changed struct{ of *leadership }
	// restored reports that a snapshot has replaced the state.
	restored struct{ of *leadership }
	// reported carries an event from a job.
	reported struct {
		id    string
		job   *job
		event event
	}
	// probed reports the state of the job's stream after another stream has arrived.
	probed struct {
		request *messages.ServePeer
		job     *job
		verdict verdict
		retry   bool // the job had been challenged before the stream arrived
	}
)

// Refuse is called by the dead-letter office when the actor no longer runs.
func (p *probed) Refuse(err error) { p.request.Refuse(err) }

// Receive implements actor.Actor.
func (a *peeringActor) Receive(ctx actor.Context) {
	switch msg := ctx.Message().(type) {
	case *actor.Started:
		a.tell = mailbox.Self(ctx).Tell
		ctx.Request(ctx.Parent(), &messages.Ready{})
		a.terms.Sync()
	case *messages.LeadershipChanged:
		a.terms.Sync()
	case *messages.EstablishPeering:
		a.establish(msg)
	case *messages.ServePeer:
		a.serve(msg, nil)
	case *probed:
		a.probed(msg)
	case *changed:
		if msg.of == a.leadership {
			a.reconcile()
		}
	case *restored:
		if msg.of == a.leadership {
			a.terms.Stop()
			a.terms.Sync()
		}
	case *reported:
		a.reported(msg)
	case *actor.Stopping, *actor.Restarting:
		a.terms.Stop()
	case *messages.NewLeader:
	default:
		mailbox.Unhandled(a.log, msg)
	}
}

func (a *peeringActor) becomeLeader(term *leading.Term) {
	l := &leadership{term: term}
	l.ctx, l.cancel = context.WithCancelCause(term.Context())
	a.leadership = l
	term.Go(func(ctx context.Context) { watchPeerings(ctx, a.cfg.View, l, a.tell) })
}

func (a *peeringActor) becomeFollower() {
	a.leadership.cancel(errDeposed)
	for _, l := range a.leadership.links {
		l.withdrawMetrics()
	}
	a.leadership = nil
	a.cfg.Streams.Publish(nil)
}

func (a *peeringActor) ready() bool {
	return a.leadership != nil && a.leadership.links != nil && !a.cfg.View().AwaitsRestore()
}

// reconcile gives each peering in the state the job that it needs.
func (a *peeringActor) reconcile() {
	lead, view := a.leadership, a.cfg.View()
	_, all := view.Peerings(nil)
	links := map[string]*link{}
	for _, p := range all {
		l := lead.links[p.ID]
		if delete(lead.links, p.ID); l == nil {
			l = &link{stream: newStream(view.Imported(p.Name).ServiceNames(), time.Now())}
		}
		l.peering, links[p.ID] = p, l
		if next := taskOf(p, view.PeeringSecrets(p.ID), view.Isolation(nil).BlocksPeering(p)); next != l.task {
			a.assign(l, next)
		}
	}
	for _, gone := range lead.links {
		gone.cancelJob(errReplaced)
		gone.withdrawMetrics()
	}
	lead.links = links
	a.publish()
}

// assign replaces a link's job with the one for a task.
func (a *peeringActor) assign(l *link, next task) {
	if next.ended == wire.PeeringDeleting {
		l.cancelJob(errDeleted)
	}
	l.cancelJob(errReplaced)
	l.task = next
	event{lost: true}.applyTo(&l.stream, time.Now())
	switch {
	case next.ended != 0:
		l.stream.ImportedServices, l.stream.ExportedServices = nil, nil
		a.start(l, func(ctx context.Context, w *worker) { w.removeImports(ctx) })
	case next.isolated:
		a.log.Warn("not dialing the peer", zap.String("peer", l.peering.Name), zap.Error(endpoint.ErrIsolated))
	case next.secret != "":
		a.start(l, func(ctx context.Context, w *worker) { w.dial(ctx, next.secret) })
	}
}

// start starts a job once the previous one has finished. work is always called, if necessary with a canceled context.
func (a *peeringActor) start(l *link, work func(context.Context, *worker)) {
	ctx, end := context.WithCancelCause(a.leadership.ctx)
	before, next := l.job, &job{cancel: end, done: make(chan struct{})}
	l.job = next
	w := a.worker(l.peering)
	w.report = func(e event) { a.tell(&reported{w.peering.ID, next, e}) }
	go func() {
		defer close(next.done)
		defer end(nil)
		if before != nil {
			<-before.done
		}
		w.awaitEntries(ctx) // an earlier job, even from before a restart of the actor, may have an entry in flight
		work(ctx, w)
	}()
}

func (a *peeringActor) worker(p *wire.Peering) *worker {
	return &worker{Config: a.cfg, term: a.leadership.term, log: a.log.With(zap.String("peer", p.Name)), peering: p}
}

func (l *link) cancelJob(why error) {
	if l.job != nil {
		l.job.cancel(why)
	}
}

func (a *peeringActor) establish(msg *messages.EstablishPeering) {
	if !a.ready() {
		msg.Refuse(messages.ErrNotLeader)
		return
	}
	ctx, w := a.leadership.ctx, a.worker(msg.Peering)
	go func() { msg.Settle(messages.Unit{}, w.establish(ctx, msg.Secret.Reveal())) }()
}

// serve makes the stream of a peer the job of its peering. It replaces an older stream only if that is known to be dead, or if the
// new one has the secret from a new token. dead is a job that has failed a probe, or nil.
func (a *peeringActor) serve(msg *messages.ServePeer, dead *job) {
	if !a.ready() {
		msg.Refuse(messages.ErrNotLeader)
		return
	}
	view, id := a.cfg.View(), msg.Open.PeerID
	if err := admit(view.Peering(id), view.PeeringSecrets(id), msg.Open); err != nil {
		msg.Refuse(err)
		return
	}
	a.reconcile() // the notification about a new peering may still be queued
	l := a.leadership.links[id]
	if l == nil || l.peering.Ended() {
		msg.Refuse(errEnded)
		return
	}
	renewed := endpoint.SameSecret(view.PeeringSecrets(id).PendingStreamSecret, msg.Open.StreamSecretID)
	if old := l.job; old != nil && old.live != nil && old != dead && !renewed {
		contested, retry := l.stream.Duplicate != nil, old.challenged
		go func() { a.tell(&probed{msg, old, old.live.probe(old.done, contested), retry}) }()
		return
	}
	if renewed {
		l.stream.Duplicate = nil
	}
	l.cancelJob(errReplaced)
	live := newLiveness()
	a.start(l, func(ctx context.Context, w *worker) {
		msg.Settle(messages.Unit{}, w.serve(ctx, msg.Open, msg.Stream, live))
	})
	l.job.live = live
}

// probed accepts a second stream if the first one is dead, and rejects it otherwise.
func (a *peeringActor) probed(msg *probed) {
	if msg.verdict == streamDead {
		a.serve(msg.request, msg.job)
		return
	}
	var l *link
	if a.ready() {
		l = a.leadership.links[msg.request.Open.PeerID]
	}
	if msg.verdict == streamBusy || l == nil || l.job != msg.job {
		msg.Refuse(errBusy)
		return
	}
	defer msg.Refuse(errDuplicate)
	if msg.job.challenged = true; !msg.retry {
		return // it may be a late stream of the peer's previous leader, which will not dial again
	}
	why := explainDuplicate(msg.request.From)
	if l.stream.Duplicate == nil {
		a.log.Warn("two clusters dial with the identity of one peer", zap.String("peer", l.peering.Name), zap.String("reason", why.Reason), zap.String("remedy", why.Remedy))
	}
	l.stream.Duplicate, l.stream.DuplicateSeen = why, time.Now()
	metric.PeeringDuplicates.With(l.peering.Name, l.peering.ID).Add(1)
	a.publish()
}

func (a *peeringActor) reported(msg *reported) {
	if !a.ready() {
		return
	}
	l := a.leadership.links[msg.id]
	if l == nil || l.job != msg.job {
		return
	}
	was := l.stream
	msg.event.applyTo(&l.stream, time.Now())
	switch now, peer := l.stream, zap.String("peer", l.peering.Name); {
	case now.Connected && !was.Connected:
		a.log.Info("connected to the peer", peer)
	case now.Trouble != nil && (was.Trouble == nil || was.Trouble.Remedy != now.Trouble.Remedy):
		a.log.Warn("a peering is failing", peer, zap.String("reason", now.Trouble.Reason), zap.String("remedy", now.Trouble.Remedy))
	case now.ExportTrouble != nil && (was.ExportTrouble == nil || was.ExportTrouble.Remedy != now.ExportTrouble.Remedy):
		a.log.Warn("the peer rejected an exported resource", peer,
			zap.String("reason", now.ExportTrouble.Reason), zap.String("remedy", now.ExportTrouble.Remedy))
	}
	a.publish()
}

// publish publishes a copy of all stream statuses.
func (a *peeringActor) publish() {
	streams := make(map[string]wire.PeerStream, len(a.leadership.links))
	for id, l := range a.leadership.links {
		streams[id] = l.stream
	}
	a.cfg.Streams.Publish(&streams)
}

func (l *link) withdrawMetrics() {
	metric.PeeringHealthy.With(l.peering.Name, l.peering.ID).Withdraw()
	metric.PeeringExported.With(l.peering.Name, l.peering.ID).Withdraw()
}

// ReportMetrics reports the gauges of the peerings. streams is what the actor has published.
func ReportMetrics(view *state.View, streams *map[string]wire.PeerStream) {
	if streams == nil {
		return
	}
	for id, s := range *streams {
		if p := view.Peering(id); p != nil {
			metric.PeeringHealthy.With(p.Name, id).SetBool(s.Connected && s.Problem() == nil)
			metric.PeeringExported.With(p.Name, id).Set(float64(len(s.ExportedServices)))
		}
	}
}
