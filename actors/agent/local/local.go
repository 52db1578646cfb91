// Package local keeps the services and checks that are registered at this agent, and
// keeps the catalog in sync with them (anti-entropy).
//
//	http, health ──RegisterService, SetCheckStatus──▶ local ──register, deregister──▶ the catalog
//	raft, catalog ─NewLeader, StateRestored───────▶        ◀──services and checks of this node──
//	gossip       ──PoolRejoined───────────────────▶
//	leave        ──Withdraw───────────────────────▶        ──RegistrationsChanged──▶ health
//	event        ──ReadOrders─────────────────────▶        ──PrepareLeaf────▶ certs
//	tokens       ──TokensChanged──────────────────▶
//
// The agent is authoritative for its own node, the catalog for the cluster. The actor
// compares the two when a registration changes, when a new leader is known, when a
// snapshot is restored, after an absence from the pool, and once a minute. Then it writes what differs in
// separate requests, so one that is refused does not delay the others. If only the
// output of a check changes, the write may be delayed for some minutes.
//
// Registrations survive a restart of the actor and of the agent. Each is a file in
// DIR/services or DIR/checks, and a request is answered when its file is on disk.
// Definitions from configuration files are not persisted. They replace a registration
// with the same ID. If one cannot be registered, the agent does not start: a service
// without one of its checks would count as healthy. Updates to their tags and metadata
// are persisted in DIR/updates, and the order of claims to contested ports in DIR/claims.
//
// The results of checks survive a restart of the actor. Results of TTL checks also
// survive a restart of the agent, until their deadline: they are files in
// DIR/checks/state. After such a restart, all other checks are critical until their
// first result. The catalog keeps the status that they had before for some seconds:
// a restart of an agent must not take its services away from their clients.
//
// If a status cannot be written with its registration's token, the actor reports it with the agent token, or else in a gossip tag;
// see docs/design/stale-health.md.
//
// Once the leave plan has withdrawn the node, the actor writes nothing to the catalog
// any more, even after a restart of the actor.
//
// The actor does not run checks.
package local

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/actorkit/logfield"
	"github.com/actor-consul/consul/actors/lib/actorkit/mailbox"
	"github.com/actor-consul/consul/actors/lib/actorkit/work"
	"github.com/actor-consul/consul/actors/lib/request/aclresolver"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/statusrpc"
	"github.com/actor-consul/consul/messages/wire"
)

// Name is the name the actor is spawned under.
const Name = "local"

// Purpose describes the actor to operators.
const Purpose = "this agent's services, and their sync to the catalog"

// Config is what the actor needs from the rest of the agent.
type Config struct {
	Logger *zap.Logger // required

	// Node describes this node. Required. Its address must be the one in the LAN pool:
	// the leader writes that address, and the two would overwrite each other for ever.
	Node   *wire.Node
	Server bool // the agent is a server
	Secure bool // the cluster manages the agent token

	// Services and Checks are the definitions from configuration files.
	Services []*messages.RegisterService
	Checks   []*messages.RegisterCheck
	// SkippedFiles lists the invalid files in service_dirs. Optional.
	SkippedFiles []string

	// Restarted is true if the agent has joined the LAN pool with the tag healthtag.Starting; see HasRun.
	Restarted  bool
	LAN        ask.Address[messages.Gossip] // receives SetTags; default: no receiver
	Conditions condition.Reporter           // optional

	messages.RegistrationConfig

	DataDir string // for persisted registrations; empty: they are in memory only

	View   *messages.Published[messages.LocalView] // required: the actor publishes its registrations here
	Health ask.Address[messages.Health]            // receives RegistrationsChanged and ChecksChanged; default: no receiver
	Certs  ask.Address[messages.Certs]             // receives PrepareLeaf; default: no receiver

	// Pool is the LAN pool. In large clusters, an agent compares less often. nil: the cluster is small.
	Pool *messages.Published[messages.PoolView]

	// Tokens holds the ACL token for definitions of configuration files that have none. Optional.
	Tokens *messages.Published[messages.AgentTokens]

	// HidesServices reports whether ACLs may hide some services from Read. It may block. nil: they hide none.
	HidesServices func() bool

	// InspectToken reads a token from any server if stale is set, and otherwise from the leader. It may block. nil: ACLs are off.
	InspectToken  func(ctx context.Context, secret string, stale bool) (aclresolver.Inspection, error)
	TokenInterval func() time.Duration // between two rounds of inspections; required with InspectToken

	// FollowCentral delivers what config entries add to the registration of a proxy or a gateway, and each change of that until ctx
	// ends. It may deliver on any goroutine. Optional.
	FollowCentral func(ctx context.Context, token string, args *wire.ServiceConfigRequest, deliver func(*wire.ServiceConfigResponse, error))

	// Read returns the services and checks that the catalog has of this node; nil
	// services if the node is not there. The actor does not change them. Register and
	// Deregister write to the catalog and may change their arguments. All three are
	// called on goroutines, may block, and return when the context ends. Deregister
	// uses the agent token, and the request's token if that is denied.
	Read       func(context.Context) (*wire.NodeServices, wire.HealthChecks, error) // required
	Register   func(context.Context, *wire.RegisterRequest) error                   // required
	Deregister func(context.Context, *wire.DeregisterRequest) error                 // required
	// Report calls endpoint.ReportCheck with the agent token. It is called like Register. Optional.
	Report func(context.Context, *wire.RegisterRequest) error
}

// New returns the producer of a local actor.
func New(cfg Config) actor.Producer {
	return produce(cfg, newShared(&cfg))
}

func newShared(cfg *Config) *shared {
	s := &shared{
		persister:    newPersister(cfg.DataDir, configRecords(cfg.Services, cfg.Checks)),
		writer:       newCatalogWriter(cfg),
		node:         cfg.Node,
		skippedFiles: cfg.SkippedFiles,

		discardOutput: cfg.DiscardCheckOutput,
	}
	s.persister.skipsFiles = len(cfg.SkippedFiles) > 0
	return s
}

func produce(cfg Config, s *shared) actor.Producer {
	return func() actor.Actor {
		return &localActor{
			cfg: cfg, log: cfg.Logger.Named("agent"), central: map[string]*centralWatch{}, rejections: rejections{},
			shared: s, state: newState(s.node, cfg.Server, rules{
				scripts: cfg.EnableScriptChecks, localScripts: cfg.EnableScriptChecks || cfg.EnableLocalScriptChecks,
				ports: portRange{cfg.SidecarMinPort, cfg.SidecarMaxPort}, exposed: portRange{cfg.ExposeMinPort, cfg.ExposeMaxPort},
				maxMeta: cfg.ServiceMaxMeta, tlsDir: cfg.CheckTLSDir, dataDir: cfg.DataDir,
			}),
		}
	}
}

// shared is what the instances of the actor have in common: after a restart, the next
// instance continues with it.
type shared struct {
	persister *persister
	writer    *catalogWriter
	node      *wire.Node // with the newest metadata
	delivery  *delivery  // nil until the registrations are loaded

	skippedFiles  []string
	discardOutput bool // discard_check_output, as last reloaded

	viewChanged chan struct{} // the latest view's Changed
}

// localActor connects the state to messages, the disk and the catalog. All fields
// belong to the mailbox.
type localActor struct {
	cfg    Config
	log    *zap.Logger
	shared *shared
	state  *state

	ctx    context.Context // ends with this instance
	cancel context.CancelFunc

	ready  bool
	early  []messages.Refuser // requests from before ready
	queue  []*change          // changes that wait until the one in saving is done
	saving *change            // the change that is being written to disk; nil: none

	savingSince  time.Time
	claimsQueued bool // queue or saving holds a change from saveClaims, or the pause after it lasts
	results      ttlResults

	nextWaiters    []*messages.AwaitSync // wait for the next comparison and its writes
	currentWaiters []*messages.AwaitSync // wait for the writes of the current sync

	central        map[string]*centralWatch // by service ID
	centralOpen    int                      // watches without an answer
	centralWaiters []*messages.AwaitSync    // wait for these answers, and then for the writes that follow
	publishDue     bool                     // a publishLater is in the mailbox

	syncing     bool
	syncAgain   bool               // something has changed since the current sync began
	inSync      bool               // the catalog has everything but what is due, and perhaps the node's own description
	due         map[recordKey]bool // what has changed since the current sync began
	failures    int                // of syncs, in a row
	refused     int                // syncs in a row in which the ACLs have refused a write
	postponed   bool               // see syncPlan
	needsNode   bool               // the last sync has held back writes if it could not update the node
	rewrites    bool               // the last sync could not update the node, and wrote services that ACLs may hide from the next one
	serverFound bool               // the catalog could be read at least once
	timer       mailbox.Timer
	timerAt     time.Time // when the timer fires; zero: it is not set

	rejoinTimer mailbox.Timer // pending if a sync is scheduled after a rejoin
	rechecks    int           // remaining early syncs; see recheckWithin

	tagTimer    mailbox.Timer
	reportsFrom time.Time // see reportBackoff
	rejections  rejections
	conditions  []statusrpc.Condition // as last reported

	tokens      tokenStates
	tokenFaults rejections
}

// A selfMessage is a message from a goroutine of an instance. After a
// restart the next instance may receive it, and ignores it.
type selfMessage struct {
	instance *localActor
	msg      any
}

// The contents of a selfMessage.
type (
	loaded struct {
		records  []record
		problems []error
		err      error
	}
	saved struct {
		records []record
		err     error
	}
	fetched struct {
		has remoteState
		err error
	}
	synced         struct{ done []outcome }
	changesWritten struct{ done []outcome }
	unreadWritten  struct{ done []outcome }
)

// syncDue is the message of the timer for the next sync.
type syncDue struct{}

// Receive implements actor.Actor.
func (a *localActor) Receive(ctx actor.Context) {
	switch msg := ctx.Message().(type) {
	case *actor.Started:
		a.started(ctx)
	case *actor.Stopping, *actor.Restarting:
		a.release()
		a.saveRemaining(ctx)
	case *actor.Stopped, *actor.DeadLetterResponse:
	case *syncDue:
		a.timerAt = time.Time{}
		a.sync(ctx)
	case *resultsOverdue:
		a.results.late = true
		msg.batch.respond()
	case *claimsDue:
		a.claimsQueued = false
		a.startNextChange(ctx)
	case *tokensDue:
		a.checkTokens(ctx)
	case *tagDue:
		a.tagDue(ctx)
	case *rejoinDue:
		a.rejoinDue(ctx)
	case *selfMessage:
		if msg.instance == a {
			a.handleSelfMessage(ctx, msg.msg)
		}
	default:
		a.handle(ctx, msg)
	}
}

// handleSelfMessage has one case for each selfMessage.
func (a *localActor) handleSelfMessage(ctx actor.Context, msg any) {
	switch msg := msg.(type) {
	case *loaded:
		a.loaded(ctx, msg)
	case *saved:
		a.saved(ctx, msg)
	case *resultsReceived:
		a.applyReceivedResults(ctx)
	case *fetched:
		a.fetched(ctx, msg)
	case *synced:
		a.synced(ctx, msg)
	case *changesWritten:
		a.changesWritten(ctx, msg)
	case *centralChanged:
		a.centralChanged(ctx, msg)
	case *publishLater:
		a.publish()
	case *unreadWritten:
		a.unreadWritten(ctx, msg)
	case *tokensChecked:
		a.tokensChecked(ctx, msg)
	}
}

// handle has one case for each message of the protocol.
func (a *localActor) handle(ctx actor.Context, msg any) {
	if r, ok := msg.(messages.Refuser); ok && !a.ready {
		a.early = append(a.early, r)
		return
	}
	switch msg := msg.(type) {
	case *messages.RegisterService:
		a.registerService(ctx, msg)
	case *messages.UpdateService:
		a.updateService(ctx, msg)
	case *messages.DeregisterService:
		a.deregisterService(ctx, msg)
	case *messages.RegisterCheck:
		a.registerCheck(ctx, msg)
	case *messages.DeregisterCheck:
		a.deregisterCheck(ctx, msg)
	case *messages.ReplaceDefinitions:
		a.replaceDefinitions(ctx, msg)
	case *messages.SetCheckStatus:
		a.setCheckStatus(ctx, msg)
	case *messages.CheckUpdateDenied:
		a.checkUpdateDenied(ctx, msg)
	case *messages.AwaitSync:
		a.awaitSync(msg)
	case *messages.NewLeader:
		a.newLeader(ctx, msg)
	case *messages.StateRestored:
		a.failures = 0 // the leader may still have to free this node's name
		a.sync(ctx)
	case *messages.ReadOrders, *messages.TokensChanged:
		a.sync(ctx)
	case *messages.PoolRejoined:
		a.poolRejoined(ctx)
	case *messages.Reconfigure:
		a.reconfigure(ctx, msg)
	case *messages.Withdraw:
		a.withdraw(ctx, msg)
	default:
		mailbox.Unhandled(a.log, msg)
	}
}

// started loads the persisted registrations on a goroutine. The actor is ready when
// they are in the state.
func (a *localActor) started(ctx actor.Context) {
	a.ctx, a.cancel = context.WithCancel(context.Background())
	send, persister := a.selfSender(ctx), a.shared.persister
	work.Of(ctx).Queue(savingState, func() {
		records, problems, err := persister.load()
		send(&loaded{records, problems, err})
	})
}

func (a *localActor) loaded(ctx actor.Context, msg *loaded) {
	problems, err := msg.problems, msg.err
	if err == nil {
		problems = append(problems, a.state.restore(msg.records)...)
	}
	firstStart := a.cfg.View.Load() == nil
	for _, p := range problems {
		if firstStart && errors.As(p, new(definitionError)) {
			err = errors.Join(err, p)
			continue
		}
		a.log.Warn(p.Error(), logfield.Error(p))
	}
	if err != nil {
		ctx.Request(ctx.Parent(), &messages.StartFailed{Err: err})
		return
	}
	a.logOddNames(msg.records)
	if firstStart {
		a.state.holdStatus(time.Now())
	}
	if a.shared.delivery == nil {
		a.shared.delivery = newDelivery(a.cfg.Restarted, time.Now())
	}
	a.reportConditions()
	a.scheduleTokenCheck(ctx)
	a.state.restoreTTLResults(msg.records, time.Now())
	a.state.restoreResults(a.cfg.View.Load())
	a.publish()
	for id := range a.state.services {
		a.followCentral(ctx, id)
	}
	a.ready = true
	ctx.Request(ctx.Parent(), &messages.Ready{})
	a.cfg.Health.Tell(&messages.ChecksChanged{LocalRestarted: true})
	a.startNextChange(ctx) // saves the claims
	early := a.early
	a.early = nil
	for _, msg := range early {
		a.handle(ctx, msg)
	}
	if a.members() > 1 { // the agent joined before this actor could receive PoolRejoined
		a.rechecks = maxRechecks
	}
	a.sync(ctx)
}

// release ends all running work and refuses all requests that wait.
func (a *localActor) release() {
	if a.cancel != nil {
		a.cancel()
	}
	for _, r := range a.early {
		r.Refuse(messages.ErrUnavailable)
	}
	for _, r := range a.results.received {
		r.Refuse(messages.ErrUnavailable)
	}
	a.results.received = nil
	for _, c := range a.queue {
		c.answer(messages.Unit{}, messages.ErrUnavailable)
	}
	if a.saving != nil {
		a.saving.answer(messages.Unit{}, fmt.Errorf("the local state actor restarted while saving the change; it may or may not have been saved: %w", messages.ErrUnavailable))
	}
	for _, w := range slices.Concat(a.nextWaiters, a.currentWaiters, a.centralWaiters) {
		w.Refuse(messages.ErrUnavailable)
	}
	a.early, a.queue, a.saving, a.nextWaiters, a.currentWaiters, a.centralWaiters = nil, nil, nil, nil, nil, nil
}

// publish publishes a new view. It is called before a request is answered, so that the
// requester can read its own change.
func (a *localActor) publish() {
	a.publishDue = false
	v, last := a.state.view(), a.cfg.View.Load()
	if a.shared.viewChanged == nil || !sameServices(v, last) {
		if before := a.shared.viewChanged; before != nil {
			defer close(before)
		}
		a.shared.viewChanged = make(chan struct{})
	}
	v.Changed, v.Leaving = a.shared.viewChanged, a.shared.writer.withdrawn.Load()
	a.cfg.View.Publish(v)
	if a.state.exposed.toAnnounce {
		a.state.exposed.toAnnounce = false
		a.cfg.Health.Tell(&messages.ChecksChanged{})
	}
}

// sameServices reports whether two views differ only in fields that LocalView.Changed does not cover.
func sameServices(a, b *messages.LocalView) bool {
	return a.Services == b.Services && a.Tokens == b.Tokens && a.Central == b.Central && a.Exposed == b.Exposed && a.Claims == b.Claims
}

// selfSender returns a function that goroutines use to send a selfMessage.
func (a *localActor) selfSender(ctx actor.Context) func(msg any) {
	self := mailbox.Self(ctx)
	return func(msg any) { self.Tell(&selfMessage{a, msg}) }
}
