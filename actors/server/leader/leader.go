// Package leader does the work that only the leader of a datacenter does: it reconciles
// the catalog with the members of the LAN pool, reaps old tombstones of the key-value store,
// deletes expired tokens, ends each maintenance at its time, and writes which routes API gateways serve.
//
//	raft   ──LeadershipChanged, NewLeader──▶ leader ──LeaderReady, Barrier, ApplyEntry (reap)──▶ raft
//	raft   ──StateRestored─────────────────▶        ──register, deregister──▶ the log
//	gossip ──MembersChanged────────────────▶
//
// The actor runs on every server. On followers it only logs who leads and which servers
// come and go, and emits the gauges that count what is in the state.
//
// When the server becomes leader, the actor first waits for a barrier: every entry that
// earlier leaders committed must be applied here. Then it reconciles all members, because
// it did not see the changes that happened under another leader. After that it reconciles
// on every relevant membership change, and once a minute in case a change was missed. When a
// snapshot is restored, it starts again with the barrier, because the restored catalog
// may differ from the members in any way.
//
// Nothing survives a restart of the actor. It starts again with the barrier and a full
// reconciliation, which writes only what is wrong in the catalog.
package leader

import (
	"context"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/hashicorp/go-memdb"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/actorkit/leading"
	"github.com/actor-consul/consul/actors/lib/actorkit/logfield"
	"github.com/actor-consul/consul/actors/lib/actorkit/mailbox"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/actors/lib/util/backoff"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// Name is the name the actor is spawned under.
const Name = "leader"

// Purpose describes the actor to operators.
const Purpose = "the leader's duties, such as members' health"

const (
	// reconcileInterval is the time between two full reconciliations, which find changes
	// that were missed.
	reconcileInterval = time.Minute
	// retryInterval is the delay after a reconciliation with failed writes.
	retryInterval = time.Second
	// firstEstablishRetry is the delay after the first failure to establish leadership. It doubles up to retryInterval.
	firstEstablishRetry = 50 * time.Millisecond
	// writeTimeout limits each write. The next reconciliation repeats a write that was
	// lost.
	writeTimeout = 30 * time.Second
)

// Catalog is the part of the replicated state that the actor reads: one immutable view.
type Catalog interface {
	// NodeEntry returns the node of that name, its serfHealth check and its service
	// "consul". Each is nil if it does not exist.
	NodeEntry(name string) (*wire.Node, *wire.HealthCheck, *wire.NodeService)
	// NodeName returns the name of the node with that ID.
	NodeName(id string) (name string, found bool)
	// MonitoredNodes returns the names of all nodes that have a serfHealth check.
	MonitoredNodes() []string
	// Instances returns the IDs of a node's services, except "consul".
	Instances(node string) []string
	// ReportedChecks returns the checks that leaders have derived from health tags, by folded node name.
	ReportedChecks() map[string]wire.HealthChecks
	// NewestTombstone returns the index of the newest tombstone of a key, or 0 if there
	// is none.
	NewestTombstone() uint64
}

// Config is what the actor needs from the rest of the agent.
type Config struct {
	Logger     *zap.Logger                              // required
	NodeName   string                                   // required: the name of this server
	Datacenter string                                   // required
	Raft       ask.Address[messages.Raft]               // required
	Status     *messages.Published[messages.RaftStatus] // required
	LAN        *messages.Published[messages.PoolView]   // required
	WAN        *messages.Published[messages.PoolView]   // nil where there is no WAN pool
	Catalog    func() Catalog                           // required: returns the newest state

	// ReconnectTimeout is how long a node stays in the catalog, with a critical
	// serfHealth check, after its member disappeared from the pool. Required.
	ReconnectTimeout time.Duration

	// Register and Deregister write to the catalog. They are called on goroutines and may
	// block.
	Register   func(context.Context, *wire.RegisterRequest) error   // required
	Deregister func(context.Context, *wire.DeregisterRequest) error // required
	// SetCheck writes a check in the same way, unless its node is no longer in the catalog. Required.
	SetCheck func(context.Context, *wire.HealthCheck) error

	// AliveMembers asks the server at an address which of some members it sees alive. It returns nil with an error, and may
	// block. nil: the leader trusts its own view.
	AliveMembers func(ctx context.Context, address string, names []string) (*wire.AliveMembers, error)

	// Initialize writes the entries that every datacenter needs, if they do not exist
	// yet. It is called on a goroutine each time this server becomes leader. Optional.
	Initialize func(context.Context, *leading.Term) error

	// AwaitsRestore reports whether the cluster waits for a snapshot restore. It needs Initialize and View. nil: it never does.
	AwaitsRestore func() bool

	// WaitEnded returns when a restore ended that wait, which may have happened under an earlier leader. Optional.
	WaitEnded func() time.Time

	// ExpiredTokens returns the accessors of tokens that have expired, for the leader to delete, and
	// the time at which the next one does. nil: there is no access control.
	ExpiredTokens func(now time.Time) (accessors []string, next time.Time)

	// View returns the latest state. Required with Gateways, InvalidChains or Maintain. Without it, no system metadata is written.
	View func() *state.View

	// VirtualIPs enables virtual IPs for the services in the mesh.
	VirtualIPs bool

	// Gateways returns the writes after which the config entries say what API gateways serve, and adds to the watch set what
	// can change that. It is called on a goroutine. nil: another datacenter writes them.
	Gateways func(view *state.View, ws memdb.WatchSet, now time.Time) ([]*wire.ConfigEntryRequest, error)

	// InvalidChains returns what does not work because config entries do not fit together, and why. It adds to the watch set what
	// can change that. It is called on a goroutine. nil: another datacenter writes them.
	InvalidChains func(view *state.View, ws memdb.WatchSet) (names string, err error)

	// Maintain ends a maintenance. It is called on goroutines. nil: no maintenance ends by itself.
	Maintain func(context.Context, *wire.MaintenanceRequest) error

	// Report emits the gauges that count what is in the state. It is called on a
	// goroutine every nine seconds, on followers too. Optional.
	Report func()

	Conditions condition.Reporter // optional
}

// New returns the producer of a leader actor.
func New(cfg Config) actor.Producer {
	return func() actor.Actor {
		a := &leaderActor{
			cfg:           cfg,
			log:           cfg.Logger.Named("consul"),
			reconciler:    reconciler{name: cfg.NodeName, datacenter: cfg.Datacenter},
			servers:       map[string]messages.Server{},
			nameConflicts: map[string]string{},
		}
		a.terms = leading.Tracker{Raft: cfg.Raft, Status: cfg.Status, WriteTimeout: writeTimeout, Begin: a.becomeLeader, End: a.becomeFollower}
		return a
	}
}

// leaderActor applies the rules in state.go. All fields belong to the mailbox.
type leaderActor struct {
	cfg        Config
	log        *zap.Logger
	reconciler reconciler
	self       ask.Own
	owner      mailbox.Owner
	terms      leading.Tracker

	leadership    *leadership                // nil while this server does not lead
	servers       map[string]messages.Server // alive servers by name and datacenter
	nameConflicts map[string]string          // members whose name another member has in the catalog, to that member's name
	pending       bool                       // reconcile again when the running writes are done
	compared      *messages.PoolView         // the LAN pool in the last reconciliation
	timer         mailbox.Timer
	reports       mailbox.Timer
}

// leadership is the state of one period in which this server leads.
type leadership struct {
	*leading.Term
	established bool // the barrier has passed
	awaiting    bool // the cluster waits for a restore
	outdated    bool // a snapshot was restored before established was set
	busy        bool // a goroutine is writing
	failures    int  // consecutive failures to establish leadership
	disputes    int  // see recordDisputes
	warned      bool // about these disputes

	missing    *missingNodes
	renames    renames
	failedAt   failureTimes
	tombstones tombstoneAges
	retryTimer mailbox.Timer // for the next attempt to establish leadership
	sweepTimer mailbox.Timer
	tokenTimer mailbox.Timer
	entries    bool // sweep and watchEntries were called
	expiring   bool // expired tokens are being deleted, now and whenever there are some
}

// Messages that the actor sends to itself.
type (
	established struct {
		leadership *leadership
		awaiting   bool
		err        error
	}
	written struct {
		leadership *leadership
		disputed   []string // see confirmFailures
		err        error
	}
	establishDue struct{}
	reconcileDue struct{}
)

// Receive implements actor.Actor.
func (a *leaderActor) Receive(ctx actor.Context) {
	switch msg := ctx.Message().(type) {
	case *actor.Started:
		a.started(ctx)
	case *messages.LeadershipChanged:
		a.leadershipChanged(msg)
	case *messages.NewLeader:
		a.newLeader(msg)
	case *messages.StateRestored:
		a.stateRestored()
	case *messages.MembersChanged:
		a.membersChanged(msg)
	case *established:
		a.established(msg)
	case *establishDue:
		a.establish()
	case *written:
		a.written(msg)
	case *reconcileDue:
		a.reconcile()
	case *sweep:
		a.sweep()
	case *reaped:
		a.reaped(msg)
	case *expireTokens:
		a.expireTokens()
	case *tokensExpired:
		a.tokensExpired(msg)
	case *report:
		a.report()
	case *reported:
		a.armReport()
	case *actor.Stopping, *actor.Restarting:
		a.terms.Stop()
	default:
		mailbox.Unhandled(a.log, msg)
	}
}

// started resumes leadership after a restart of the actor: raft reports a change of
// leadership only once.
func (a *leaderActor) started(ctx actor.Context) {
	a.self, a.owner = mailbox.Self(ctx), ctx
	for _, pool := range []*messages.Published[messages.PoolView]{a.cfg.WAN, a.cfg.LAN} {
		if pool != nil && pool.Load() != nil {
			a.logServers(pool.Load().Members)
		}
	}
	ctx.Request(ctx.Parent(), &messages.Ready{})
	a.report()
	if s := a.cfg.Status.Load(); s.Leads() {
		a.acquire(s.Term)
	}
}

func (a *leaderActor) leadershipChanged(msg *messages.LeadershipChanged) {
	switch {
	case msg.Leading && a.terms.Leads(msg.Term):
		// The actor saw this leadership in the raft status when it started.
	case msg.Leading:
		a.acquire(msg.Term)
	default:
		a.terms.Stop()
		a.log.Info("cluster leadership lost")
	}
}

// acquire starts leadership. The order of the log lines is that of the page "Run the
// Agent".
func (a *leaderActor) acquire(term uint64) {
	a.log.Info("cluster leadership acquired", logfield.Term(term))
	a.log.Info("New leader elected: "+a.cfg.NodeName, logfield.Node(a.cfg.NodeName), logfield.Term(term))
	a.terms.Start(term)
}

func (a *leaderActor) newLeader(msg *messages.NewLeader) {
	if msg.ID == "" {
		return
	}
	// The leader itself logs this line in acquire.
	if name := a.nameOf(msg); name != a.cfg.NodeName {
		a.log.Info("New leader elected: "+name, logfield.Node(name), logfield.NodeID(msg.ID), logfield.Address(msg.Address), logfield.Term(msg.Term))
	}
}

// nameOf returns the node name of a leader. Raft knows only its ID and address.
func (a *leaderActor) nameOf(msg *messages.NewLeader) string {
	if pool := a.cfg.LAN.Load(); pool != nil {
		for _, m := range pool.Members {
			if m.Tags["id"] == msg.ID {
				return m.Name
			}
		}
	}
	return msg.Address
}

func (a *leaderActor) becomeLeader(term *leading.Term) {
	a.leadership = &leadership{Term: term, missing: newMissingNodes(a.cfg.ReconnectTimeout)}
	a.establish()
}

// establish passes the barrier and initializes the datacenter, on a goroutine.
func (a *leaderActor) establish() {
	l := a.leadership
	l.established, l.outdated = false, false
	go func() {
		awaiting, err := establish(l.Term, a.cfg)
		a.self.Tell(&established{l, awaiting, err})
	}()
}

// retryEstablish schedules another attempt, if the term continues. It must wait, because an overloaded Raft node rejects a barrier
// immediately.
func (a *leaderActor) retryEstablish() {
	l := a.leadership
	if a.terms.Sync(); a.leadership != l {
		return
	}
	l.failures++
	l.retryTimer.Set(a.owner, backoff.Delay(l.failures, firstEstablishRetry, retryInterval), &establishDue{})
}

// stateRestored starts leadership again after a snapshot was restored: the new state may
// lack anything that was written before.
func (a *leaderActor) stateRestored() {
	switch {
	case a.leadership == nil:
	case a.leadership.established:
		a.log.Info("a snapshot was restored; reconciling the catalog with the members")
		a.establish()
	default: // the barrier has not passed yet; established repeats it
		a.leadership.outdated = true
	}
}

func (a *leaderActor) becomeFollower() {
	a.timer.Stop()
	a.leadership.retryTimer.Stop()
	a.leadership.sweepTimer.Stop()
	a.leadership.tokenTimer.Stop()
	a.leadership, a.pending = nil, false
}

func (a *leaderActor) established(msg *established) {
	if msg.leadership != a.leadership {
		return
	}
	a.cfg.Conditions.Attempted(msg.leadership.Context(), "establish leadership", msg.err)
	if msg.err != nil {
		a.log.Warn("could not establish leadership; retrying", zap.Error(msg.err))
		a.retryEstablish()
		return
	}
	a.leadership.awaiting = msg.awaiting
	if a.leadership.outdated {
		a.establish()
		return
	}
	a.leadership.established, a.leadership.failures = true, 0
	if a.leadership.awaiting {
		a.log.Warn("rejecting requests until a snapshot is restored; run `consul snapshot restore`")
		return
	}
	a.reconcile()
	if a.cfg.View != nil {
		go fillDefaultPorts(a.leadership.Term, a.cfg, a.log)
	}
	if !a.leadership.entries {
		a.leadership.entries = true
		a.sweep()
		a.watchEntries()
		if a.cfg.Maintain != nil {
			go endMaintenance(a.leadership.Context(), a.cfg, a.log)
		}
	}
	if !a.leadership.expiring && a.cfg.ExpiredTokens != nil {
		a.leadership.expiring = true
		a.expireTokens()
	}
}

// watchEntries starts what a leader does whenever config entries change.
func (a *leaderActor) watchEntries() {
	if a.cfg.Gateways != nil {
		go reconcileGateways(a.leadership.Term, a.cfg, a.log)
	}
	if a.cfg.InvalidChains != nil {
		go reportChains(a.leadership.Context(), a.cfg, a.log)
	}
}

func (a *leaderActor) membersChanged(msg *messages.MembersChanged) {
	a.logServers(msg.Members)
	if msg.Pool == messages.LAN && (msg.Change != messages.Updated || !sameForCatalog(msg.Members, a.compared, a.cfg.LAN.Load())) {
		if msg.Change == messages.Reaped && a.leadership != nil {
			a.leadership.missing.reap(msg.Members)
		}
		a.reconcile()
	}
}

// logServers logs which servers have joined or gone.
func (a *leaderActor) logServers(members []messages.Member) {
	for _, s := range serverChanges(a.servers, members) {
		verb := "removing"
		if s.Status == messages.MemberAlive {
			verb = "adding"
		}
		a.log.Info(verb+" server for datacenter: "+s.Datacenter+", addr: "+s.Addr.String(),
			logfield.Node(s.Name), logfield.Datacenter(s.Datacenter), logfield.Address(s.Addr.String()))
	}
}
