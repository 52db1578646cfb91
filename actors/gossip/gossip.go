// Package gossip keeps this agent in a Serf pool: the LAN pool of its datacenter or, on
// servers, the WAN pool of all datacenters. The actor is spawned once for each pool.
//
//	http, rpc ──JoinPool, ForceLeave──▶ gossip ◀──Serf──▶ other agents
//	dispatch ──ChangeKeyring──────────▶
//	leave ──LeavePool──▶ gossip ──StepDone──▶ leave
//	connections to servers ──ConnectionLost, ForeignServerFound──▶ gossip
//	issuer ──NameRequested──▶ gossip
//	gossip ──MembersChanged──▶ router, raft, leader, autopilot
//	gossip ──UserEventReceived──▶ event
//	gossip ──PoolRejoined──▶ local
//
// The actor owns Serf and, below it, memberlist with its transport, keyring and
// delegates. It publishes the members as a PoolView first and then notifies its
// subscribers, so a subscriber finds every change in the view. If Serf drops an event,
// the actor finds the change by comparing the view with what it has announced.
//
// A restart of the actor keeps its identity: name, port, tags, keys and peers. It joins
// the peers again, and other members see a short failure at most. A new process does the
// same from the files in serf/ below the data directory; without a data directory, the
// operator has to join the peers again. The agent retries the peers that its last process
// knew until the pool has them, so servers that were all killed find each other in any
// start order.
//
// Memberlist identifies a member by its name and is slow to accept a new address for it.
// This package detects by the node ID that a member has moved, and updates memberlist at
// once.
//
// The leader actor, not this one, writes members into the catalog and decides what a
// failure of a member means.
package gossip

import (
	"errors"
	"maps"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/hashicorp/memberlist"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/mailbox"
	"github.com/actor-consul/consul/actors/lib/actorkit/work"
	"github.com/actor-consul/consul/actors/lib/util/throttle"
	"github.com/actor-consul/consul/actors/lib/util/tick"
	"github.com/actor-consul/consul/messages"
)

const (
	// refreshInterval is how often the view is published without an event. This updates
	// its statistics, and announces changes whose events Serf has dropped.
	refreshInterval = 10 * time.Second

	// rejoinTime is how long an agent may take after its start to learn of all members from its previous peers. It is longer than
	// refreshInterval, because Serf drops events when thousands of members join at once.
	rejoinTime = 15 * time.Second

	// rejoinInterval is how often to retry the peers from before a restart. Serf uses the
	// same interval for failed members.
	rejoinInterval = 30 * time.Second

	// A restarted instance tries bindTries times, every bindInterval, to bind its port.
	bindInterval = 250 * time.Millisecond
	bindTries    = 20

	// restorePoll is how often a closed pool checks Config.AwaitsRestore.
	restorePoll = 250 * time.Millisecond

	// startJoinWait is how long the start of the agent waits for the first attempt of -join.
	// An address that does not answer takes 10 s, and -join may have many.
	startJoinWait = 15 * time.Second

	// joinFirstWait limits the wait of Config.JoinFirst.
	joinFirstWait = 3 * time.Second
)

// timerKind says what the actor does when a timer fires.
type timerKind int

const (
	openTimer         timerKind = iota // open the pool again, after the port was in use
	restoreTimer                       // open the pool if the wait for a restore has ended
	publishTimer                       // publish the view
	startJoinTimer                     // stop waiting for the first attempt of -join
	joinFirstTimer                     // stop waiting for the first attempt of -retry-join
	retryJoinTimer                     // join the addresses of -retry-join
	rejoinTimer                        // join the members from before a restart of the actor
	snapshotJoinTimer                  // join the peers from Serf's snapshot
	forgetTimer                        // forget the members that the two timers above look for
	leavingTimer                       // check the members that are leaving
	deregisterTimer                    // deregister the next node that has left
	absenceTimer                       // check whether the pool has dropped this agent
	timerKinds
)

// timerFired is the message of the actor's timers.
type timerFired struct{ timer timerKind }

// sharedState is what an instance of the actor takes over from the one before it, after a
// restart. Only the running instance uses it, so it needs no lock.
type sharedState struct {
	starts     int
	join       joinRetry
	retryJoin  messages.RetryJoin
	tags       map[string]string
	keys       *memberlist.Keyring
	port       uint16
	leaving    bool // the agent is leaving the pool or has left it; no instance joins it again
	announced  announcedMembers
	invitation invitation
	newServers newServers

	deregistrations deregistrations
}

// New returns the producer of a gossip actor.
func New(cfg Config) actor.Producer {
	cfg = cfg.withDefaults()
	s := &sharedState{tags: cfg.withStoredCluster(cfg.Tags), announced: announcedMembers{}, newServers: newServers{}, retryJoin: cfg.RetryJoin}
	s.join.configured = newRetryPlan(cfg.RetryInterval, cfg.RetryMax)
	return func() actor.Actor {
		return &gossipActor{
			cfg:            cfg,
			log:            cfg.Logger.Named("agent"),
			shared:         s,
			restartRetry:   newRetryPlan(rejoinInterval, 0),
			snapshotRetry:  newRetryPlan(rejoinInterval, 0),
			leavingMembers: leavingMembers{},
			forcedLeaves:   forcedLeaves{},
			addressChecks:  recentChecks{},
			crashChecks:    recentChecks{},
			duplicates:     newDuplicateWarnings(),
			diagnosis:      diagnosis{rejections: rejections{}},
			requestedJoins: map[string][]*messages.JoinPool{},
		}
	}
}

// gossipActor turns messages into calls on the bridge to Serf, and their results into
// answers. Only the actor's goroutine uses its fields.
type gossipActor struct {
	cfg    Config
	log    *zap.Logger
	shared *sharedState
	work   *work.Group

	bridge    *bridge  // nil when there is nothing to release
	lib       *library // nil while the pool is not open
	bindTries int
	owner     mailbox.Owner
	timers    [timerKinds]mailbox.Timer

	beforeRestart restartMembers // members from before a restart of the actor
	restartRetry  retryPlan      // when to join them again
	snapshotPeers snapshotPeers  // peers of the previous process
	snapshotRetry retryPlan      // when to join them again
	rejoining     time.Time      // see messages.PoolView
	loggedAlone   bool           // it is in the log that none of snapshotPeers is reachable
	unreached     []string       // addresses of the last JoinPool, if it reached none

	requestedJoins map[string][]*messages.JoinPool // by joinKey: the requests that share the result of a running one
	syncedClients  bool                            // see syncWithClients
	searchError    string                          // of the search for missing servers; logged once
	absence        absence
	sweeps         sweeps
	rivals         []string // see searchIfRebuilt
	serverRejoin   serverRejoin
	diagnosis      diagnosis
	reconnecting   bool // a reconnectTried will arrive
	unregistrable  bool // see registrable

	sendingTags  bool          // Serf is sending this agent's tags to the pool
	tagsChanged  bool          // the tags have changed meanwhile: send them again
	awaitingTags []joinAttempt // see resumeJoins

	leavingMembers leavingMembers
	forcedLeaves   forcedLeaves
	deregistering  bool                   // a deregisterTried will arrive
	addressChecks  recentChecks           // of members that may have moved
	crashChecks    recentChecks           // of members that may be down
	duplicates     throttle.Lines[string] // warnings about members that answer at two addresses

	returning     bool           // the actor has restarted, and has not yet contacted the pool again
	leaveRequests []leaveRequest // waiting until the agent has left the pool
	left          bool
	leaveResult   leaveFinished // valid when left is set
}

var _ actor.Actor = (*gossipActor)(nil)

// Receive implements actor.Actor. It handles the life cycle of the actor. Requests go to
// handle, messages from the bridge to handleBridge.
func (a *gossipActor) Receive(ctx actor.Context) {
	switch msg := ctx.Message().(type) {
	case *actor.Started:
		a.start(ctx)
	case *actor.Stopping, *actor.Restarting:
		a.release()
	case *actor.Stopped:
	case *timerFired:
		a.timerFired(ctx, msg.timer)
	case anyResult:
		a.refresh(ctx, nil)
		msg.settle()
	case interface{ source() *bridge }:
		if msg.source() == a.bridge && a.bridge != nil {
			a.handleBridge(ctx, msg)
		} else if r, ok := msg.(messages.Refuser); ok {
			r.Refuse(messages.ErrCrashed)
		}
	default:
		a.handle(ctx, msg)
	}
}

// handle dispatches the messages of other actors and of clients.
func (a *gossipActor) handle(ctx actor.Context, msg any) {
	switch msg := msg.(type) {
	case *messages.JoinPool:
		a.join(msg)
	case *messages.ForceLeave:
		a.forceLeave(ctx, msg)
	case *messages.ChangeKeyring:
		a.changeKeyring(msg)
	case *messages.SyncGossipKeys:
		a.syncKeys(ctx, msg)
	case *messages.FireUserEvent:
		a.fireUserEvent(msg)
	case *messages.SetTags:
		a.setTags(msg)
	case *messages.ConnectionLost:
		a.connectionLost(msg)
	case *messages.ForeignServerFound:
		a.foreignServerFound(msg)
	case *messages.NameRequested:
		a.nameRequested(msg)
	case *messages.GossipConnAccepted:
		a.connAccepted(msg)
	case *messages.LeavePool:
		a.leave(ctx, msg)
	case *messages.Reconfigure:
		a.reconfigure(ctx, msg)
	default:
		mailbox.Unhandled(a.log, msg)
	}
}

// handleBridge dispatches the messages of the bridge.
func (a *gossipActor) handleBridge(ctx actor.Context, msg any) {
	switch msg := msg.(type) {
	case *opened:
		a.opened(ctx, msg.lib)
	case *openFailed:
		a.openFailed(ctx, msg.err)
	case *poolEvents:
		a.refresh(ctx, msg.events)
		a.bridge.ack()
	case *joinAttempt:
		a.joinFinished(ctx, msg)
	case *agentsFound:
		a.joinFound(ctx, msg)
	case *reconnectTried:
		a.reconnectTried(msg)
	case *serverRejoinTried:
		a.serverRejoinTried(msg)
	case *pathTested:
		a.pathTested(msg)
	case *swept:
		a.swept(msg)
	case *tagsSent:
		a.tagsSent(ctx, msg.err)
	case *refutationRequested:
		a.refutationRequested(ctx, msg)
	case *addressClaimed:
		a.checkAddress(msg.claim)
		a.bridge.ack()
	case *leavesReported:
		a.leavesReported(msg.names)
		a.bridge.ack()
	case *memberRemoved:
		a.deregisterLater(msg.req, msg.serverID)
	case *deregisterTried:
		a.deregisterTried(msg)
	case *addressChecked:
		a.addressChecked(msg)
	case *crashChecked:
		a.crashChecked(msg)
	case *leaveFinished:
		a.leaveFinished(ctx, msg)
	case *leaveIntentSent: // Serf has no event for a refutation
		mailbox.After(ctx, refuteTime, &timerFired{leavingTimer})
	case *serfStopped:
		panic("serf has shut itself down")
	}
}

func (a *gossipActor) start(ctx actor.Context) {
	a.work, a.owner = work.Of(ctx), ctx
	a.shared.starts++
	a.advanceJoin(ctx, actorStarted)
	if a.shared.leaving { // the actor failed while the agent was leaving: do not join again
		a.advanceJoin(ctx, poolOpened)
		return
	}
	if err := a.cfg.check(); err != nil {
		a.notifyParent(ctx, &messages.StartFailed{Err: err})
		return
	}
	a.returning = a.cfg.View.Load() != nil
	a.open(ctx)
}

func (a *gossipActor) open(ctx actor.Context) {
	b := newBridge(ctx, a.cfg.Calls)
	a.bridge = b
	p := openOptions{cfg: a.cfg, tags: a.advertisedTags(), keys: a.shared.keys, port: a.shared.port, checkOnly: a.cfg.AwaitsRestore()}
	a.work.Queue("saving the known members and the gossip keys", func() { b.run(p) }) // after the previous instance has released port and files
}

// openFailed reports that the actor cannot start, unless it only waits for a restore. If the port is in use after a restart,
// the previous instance may not have released it yet, so openFailed retries for a while.
func (a *gossipActor) openFailed(ctx actor.Context, err error) {
	if errors.Is(err, errAwaitsRestore) {
		a.advanceJoin(ctx, poolPostponed)
		a.startTimer(restoreTimer, restorePoll)
		return
	}
	a.bindTries++
	if errors.Is(err, errPortInUse) && a.shared.starts > 1 && a.bindTries < bindTries {
		a.startTimer(openTimer, bindInterval)
		return
	}
	a.notifyParent(ctx, &messages.StartFailed{Err: err})
	a.resumeLeave(ctx)
}

func (a *gossipActor) opened(ctx actor.Context, lib *library) {
	if lib.managedKeys { // they may have changed while the pool was opening
		if err := a.cfg.loadManagedKeys(lib.keys); err != nil {
			lib.warn(err.Error())
		}
	}
	a.lib = lib
	a.shared.keys, a.shared.port = lib.keys, lib.port
	for _, warning := range lib.warnings {
		a.log.Warn(a.cfg.logPrefix() + " " + warning)
	}
	if !maps.Equal(lib.self.Tags, a.advertisedTags()) { // SetTags arrived while the pool was opening
		a.sendTags()
	}
	if a.shared.join.phase == joinReopening {
		a.beforeRestart = membersBeforeRestart(a.cfg.View.Load(), a.cfg.NodeName)
	}
	a.snapshotPeers = lib.snapshotPeers
	if lib.ranBefore {
		a.rejoining = time.Now().Add(rejoinTime)
	}
	a.refresh(ctx, nil)
	a.startTimer(publishTimer, tick.Align(refreshInterval))
	a.startTimer(forgetTimer, a.cfg.ReconnectTimeout)
	a.scheduleSnapshotJoin()
	a.deregisterNext()
	if a.cfg.Pool == messages.LAN {
		a.absence.since = time.Now()
		a.startTimer(absenceTimer, lib.config.ProbeInterval)
	}
	a.advanceJoin(ctx, poolOpened)
	a.rejoinAfterRestart()
	if len(a.beforeRestart.toContact()) == 0 {
		a.resumeLeave(ctx)
	}
}

func (a *gossipActor) timerFired(ctx actor.Context, timer timerKind) {
	switch timer {
	case openTimer:
		a.open(ctx)
	case restoreTimer:
		if a.cfg.AwaitsRestore() {
			a.startTimer(restoreTimer, restorePoll)
		} else {
			a.open(ctx)
		}
	case publishTimer:
		a.refresh(ctx, nil)
		a.startTimer(publishTimer, tick.Align(refreshInterval))
	case startJoinTimer:
		a.advanceJoin(ctx, startJoinSlow)
	case joinFirstTimer:
		a.advanceJoin(ctx, joinFirstSlow)
	case retryJoinTimer:
		a.advanceJoin(ctx, attemptDue)
	case deregisterTimer:
		a.deregisterNext()
	case absenceTimer:
		a.checkAbsence()
	case rejoinTimer:
		a.rejoinAfterRestart()
	case snapshotJoinTimer:
		a.joinSnapshotPeers()
	case forgetTimer:
		clear(a.beforeRestart)
		clear(a.snapshotPeers)
		a.refresh(ctx, nil)
	case leavingTimer:
		a.refresh(ctx, nil)
	}
}

// startTimer replaces a pending timer of the same kind.
func (a *gossipActor) startTimer(timer timerKind, after time.Duration) {
	a.timers[timer].Set(a.owner, after, &timerFired{timer})
}

// release closes the pool without sending a leave message. The goroutine of the bridge
// does the work, and the next instance waits for it.
func (a *gossipActor) release() {
	for key := range a.requestedJoins {
		a.settleSharedJoins(key, 0, messages.ErrCrashed)
	}
	for _, j := range a.awaitingTags {
		j.Refuse(messages.ErrCrashed)
	}
	if a.bridge != nil {
		close(a.bridge.stop)
		a.bridge, a.lib = nil, nil
	}
}

func (a *gossipActor) notifyParent(ctx actor.Context, msg any) {
	if parent := ctx.Parent(); parent != nil {
		ctx.Request(parent, msg) // Request, unlike Send, names the sender
	}
}
