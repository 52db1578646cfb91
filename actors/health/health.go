// Package health runs the checks that are registered at this agent and reports their
// results.
//
//	local ──RegistrationsChanged, CheckStatusChanged──▶ health ──one runner per check
//	http  ──ReportCheck───────────────────────────────▶          ──SetCheckStatus──▶ local
//	                                                             ──DeregisterService─▶
//
// The actor starts a child actor, a runner, for every check and stops it when the check
// is deregistered (supervise.go). There are three kinds of runners. The first probes a
// target once per interval (runner_probe.go), the second waits for reports of the
// service until its TTL expires (runner_ttl.go), the third takes its result from other
// checks (runner_alias.go).
//
// A probe (probe*.go) runs a program, opens a connection or sends a request. It runs on
// a goroutine with a timeout. A program gets its own process group, and the agent kills
// the whole group when the program ends or times out. On Linux, the agent also finds
// and kills the processes that have left the group (reaper_linux.go).
//
// The rules are pure functions (state*.go): how many results in a row change the
// status, when a TTL has expired, which services have been critical for too long and
// are deregistered.
//
// A runner that fails is restarted with a backoff. Its check is critical meanwhile, and
// the other checks go on. The actor keeps no state that has to survive a restart: the
// LocalView has the results and the deadlines. It does not write to the catalog, and
// does not decide which checks may be registered.
package health

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/actorkit/logfield"
	"github.com/actor-consul/consul/actors/lib/actorkit/mailbox"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// Name is the name the actor is spawned under.
const Name = "health"

// Purpose describes the actor to operators.
const Purpose = "health checks, with one child for each"

// Config is what the actor needs from the rest of the agent.
type Config struct {
	Logger *zap.Logger // required

	View  *messages.Published[messages.LocalView] // required: the services and checks of this agent
	Local ask.Address[messages.Local]             // required: receives the results

	NodeName string // required: an alias check of this node follows the checks of this agent

	// WatchNode calls deliver with what the catalog has of another node, after each change
	// until the context ends, and with an error while that cannot be read. The calls come on
	// goroutines. It reads with the caller's permissions. Required for alias checks of other nodes.
	WatchNode func(ctx context.Context, caller acl.Caller, node string, deliver func(NodeChecks, error))

	// Allows reports whether a caller has a permission. It is called on goroutines and may block. nil: ACLs are off.
	Allows func(acl.Caller, acl.Right) bool

	// OutputMaxSize is how many bytes of a check's output are kept; 0 means
	// DefaultOutputMaxSize. A check may ask for less.
	OutputMaxSize int
	// TLS returns the TLS configuration of this agent, with its certificates. Each
	// connection of a check that uses TLS calls it, so it always has the newest ones.
	// It is called on goroutines. nil: the defaults of Go.
	TLS func() *tls.Config
	// TLSServerName is the name in the certificates of the servers that checks with TLS
	// connect to. A check may name another. Empty: the host that the check connects to.
	TLSServerName string
	// TLSDir is check_tls_dir. A check's files below it are read without following symbolic links out of their directory. Optional.
	TLSDir string
	// DockerHost is the address of the Docker engine, as in DOCKER_HOST; empty means
	// its usual socket.
	DockerHost string

	// Guard wraps a runner as the supervisor wraps this actor. Optional.
	Guard func(actor.Producer) actor.Producer

	newProbe func(*Config, *wire.CheckType) probe // replaces newProbe in tests
}

// NodeChecks is what the catalog has of a node.
type NodeChecks struct {
	Known    bool // the catalog has the node
	Services map[string]*wire.NodeService
	Checks   wire.HealthChecks
}

// DefaultOutputMaxSize is 4 KiB for each output, as in Consul.
const DefaultOutputMaxSize = 4096

// New returns the producer of the health checker.
func New(cfg Config) actor.Producer {
	cfg.OutputMaxSize = cmp.Or(cfg.OutputMaxSize, DefaultOutputMaxSize)
	if cfg.Guard == nil {
		cfg.Guard = func(p actor.Producer) actor.Producer { return p }
	}
	if cfg.newProbe == nil {
		cfg.newProbe = newProbe
	}
	since, starts := criticalTimes{}, 0
	return func() actor.Actor {
		starts++
		return &healthActor{
			cfg: cfg, log: cfg.Logger.Named("agent"), restarting: starts > 1,
			criticalSince: since, runners: map[string]*handle{}, localAliases: map[string][]*handle{}, byPID: map[string]*handle{},
		}
	}
}

// healthActor is the parent of the runners. All fields belong to the mailbox.
type healthActor struct {
	cfg Config
	log *zap.Logger

	owner         mailbox.Owner
	runners       map[string]*handle   // by ID of the check
	localAliases  map[string][]*handle // aliases of this agent's services or node, by the target's ID
	byPID         map[string]*handle   // by ID of the PID; includes runners that are stopping
	criticalSince criticalTimes        // shared with the next instance of this actor
	restarting    bool                 // it is starting the runners that its predecessor had
	stopping      bool                 // start no runner any more: nothing would stop it
}

// A handle is what the parent knows about a runner.
type handle struct {
	id      string
	run     *wire.CheckType
	pid     *actor.PID
	backoff restartBackoff
	failed  bool // it has failed and waits for its restart
	restart mailbox.Timer

	lastPass time.Time // see messages.GetLastPasses; zero unless the latest result passed
}

func (h *handle) recordResult(status string, at time.Time) {
	if h.lastPass = at; status != wire.HealthPassing {
		h.lastPass = time.Time{}
	}
}

func (a *healthActor) lastPasses() map[string]time.Time {
	all := map[string]time.Time{}
	for id, h := range a.runners {
		if !h.lastPass.IsZero() {
			all[id] = h.lastPass
		}
	}
	return all
}

// probed tells the parent the outcome of a runner's probe, even if a threshold keeps it from changing the check's status.
type probed struct {
	runner  *actor.PID
	status  string
	started time.Time
}

// Messages that the actor sends to itself.
type (
	deregisterDue struct{}
	restartDue    struct{ runner *handle }
)

var (
	_ actor.Actor              = (*healthActor)(nil)
	_ actor.SupervisorStrategy = (*healthActor)(nil)
)

// Receive implements actor.Actor.
func (a *healthActor) Receive(ctx actor.Context) {
	if a.stopping && !handledWhileStopping(ctx.Message()) {
		return
	}
	switch msg := ctx.Message().(type) {
	case *actor.Started:
		a.started(ctx)
		a.restarting = false
	case *messages.RegistrationsChanged:
		for _, id := range msg.Checks { // a restarted service gets its full time to warm up
			delete(a.criticalSince, id)
		}
		a.syncRunners(ctx, msg.Checks, false)
		a.reevaluateAliases(ctx, msg.Services...)
	case *messages.ChecksChanged:
		a.syncAll(ctx, false)
		if msg.LocalRestarted {
			a.resendDeadlines(ctx)
		}
	case *messages.CheckStatusChanged:
		view := a.view()
		a.criticalSince.update(view, msg.ID, time.Now())
		if c := view.Checks.Get(msg.ID); c != nil {
			a.reevaluateAliases(ctx, c.ServiceID)
		}
	case *messages.ReportCheck:
		a.reportCheck(ctx, msg)
	case *probed:
		if h := a.byPID[msg.runner.Id]; h != nil {
			h.recordResult(msg.status, msg.started)
		}
	case *messages.GetLastPasses:
		msg.Settle(a.lastPasses(), nil)
	case *messages.ExtendTTL:
		if h := a.runners[msg.ID]; h != nil && !h.failed && h.run.TTL > 0 {
			ctx.Request(h.pid, msg)
		}
	case *deregisterDue:
		a.deregisterOverdue(ctx)
	case *restartDue:
		a.restart(ctx, msg.runner)
	case *actor.Terminated:
		delete(a.byPID, msg.Who.Id)
	case *actor.Stopping, *actor.Restarting:
		a.stopping = true
	default:
		mailbox.Unhandled(a.log, msg)
	}
}

// started starts the runners. Deadlines of TTL checks continue where they were.
func (a *healthActor) started(ctx actor.Context) {
	a.owner = ctx
	a.syncAll(ctx, true)
	mailbox.After(ctx, deregisterInterval, &deregisterDue{})
	ctx.Request(ctx.Parent(), &messages.Ready{})
}

// handledWhileStopping reports whether an actor that is stopping still handles the
// message. The framework goes on delivering messages while it waits for the children to
// stop. Requests among them are refused.
func handledWhileStopping(msg any) bool {
	switch msg := msg.(type) {
	case *actor.Stopping, *actor.Restarting, *actor.Stopped, *actor.Terminated:
		return true
	case messages.Refuser:
		msg.Refuse(messages.ErrUnavailable)
	}
	return false
}

// view returns the services and checks of this agent.
func (a *healthActor) view() *messages.LocalView { return viewOf(&a.cfg) }

func viewOf(cfg *Config) *messages.LocalView {
	if v := cfg.View.Load(); v != nil {
		return v
	}
	return &messages.LocalView{}
}

// resendDeadlines has all TTL checks send their deadlines to local, which may have
// missed them during its restart. Without a deadline, such a check would be critical
// after the next start of the agent.
func (a *healthActor) resendDeadlines(ctx actor.Context) {
	for _, h := range a.runners {
		if h.run.TTL > 0 {
			ctx.Request(h.pid, &resendDeadline{})
		}
	}
}

// reevaluateAliases notifies the local aliases that depend on the services, directly or through other aliases. Every alias depends on
// the node, whose ID is "".
func (a *healthActor) reevaluateAliases(ctx actor.Context, services ...string) {
	view, seen := a.view(), map[string]bool{}
	for due := slices.Clone(services); len(due) > 0; due = due[1:] {
		if seen[due[0]] {
			continue
		}
		seen[due[0]] = true
		if due[0] == "" {
			due = slices.AppendSeq(due, maps.Keys(a.localAliases))
		}
		for _, h := range a.localAliases[due[0]] {
			ctx.Request(h.pid, &reevaluate{})
			if own := view.Checks.Get(h.id); own != nil {
				due = append(due, own.ServiceID)
			}
		}
	}
}

// reportCheck forwards the report of a service to the runner of its TTL check.
func (a *healthActor) reportCheck(ctx actor.Context, msg *messages.ReportCheck) {
	view := a.view()
	run := view.Runs.Get(msg.ID)
	switch {
	case view.Checks.Get(msg.ID) == nil:
		msg.Refuse(fmt.Errorf("%w %q. Ensure that the check ID is passed, not the check name.", messages.ErrUnknownCheck, msg.ID)) // Consul's text
		return
	case run == nil || run.TTL <= 0:
		msg.Refuse(fmt.Errorf("CheckID %q %w", msg.ID, messages.ErrNoTTL))
		return
	}
	if err := msg.Authorizer.WriteCheck(view.Checks.Get(msg.ID)); err != nil { // before the runner restarts the TTL
		msg.Refuse(err)
		return
	}
	if h := a.runners[msg.ID]; h == nil || h.run != run {
		a.syncRunners(ctx, []string{msg.ID}, false) // RegistrationsChanged for this check has not arrived yet
	}
	h := a.runners[msg.ID]
	if h == nil || h.failed {
		msg.Refuse(messages.ErrUnavailable)
		return
	}
	h.recordResult(msg.Status, time.Now())
	ctx.Request(h.pid, msg)
}

// deregisterOverdue deregisters the services that have been critical for too long.
func (a *healthActor) deregisterOverdue(ctx actor.Context) {
	view := a.view()
	for _, r := range overdueServices(view, a.criticalSince, time.Now()) {
		a.log.Info("deregistering a service that has been critical for longer than its check allows",
			zap.String("service", r.service), zap.String("check", r.check), zap.Duration("timeout", r.after),
			logfield.ServiceName(view.Checks.Get(r.check).ServiceName))
		go deregister(a.cfg.Local, r.service, r.check, a.log)
	}
	mailbox.After(ctx, deregisterInterval, &deregisterDue{})
}
