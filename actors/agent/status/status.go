// Package status delivers this agent's conditions to the leader, and compiles the list behind `consul status`.
//
//	every actor ──SetConditions──▶ supervisor ──published──▶ status ──Operator.ReportStatus──▶ status on the leader
//	                                                                ──SetTags, if that fails──▶ gossip
//	dispatch ──TakeSnapshot──▶ status
//
// Reports stay in the leader's memory. Nothing survives a restart or an election: agents with conditions repeat their reports. The
// actor does not check permissions; dispatch does. See docs/design/status.md.
package status

import (
	"cmp"
	"context"
	"math/rand/v2"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/actorkit/mailbox"
	"github.com/actor-consul/consul/actors/lib/pki/enroll"
	"github.com/actor-consul/consul/actors/lib/rules/peerset"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/actors/lib/util/metric"
	"github.com/actor-consul/consul/actors/lib/util/tick"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/statusrpc"
	"github.com/actor-consul/consul/messages/wire"
)

// Name is the actor's name.
const Name = "status"

// Purpose describes the actor to operators.
const Purpose = "the conditions behind consul status"

const (
	tickInterval = time.Second
	sendTimeout  = 2 * time.Second
	// metricInterval puts a value into each of the in-memory sink's ten-second intervals.
	metricInterval = 8 * time.Second
)

// Config holds the actor's dependencies. All fields are required.
type Config struct {
	Logger               *zap.Logger
	NodeName, Datacenter string
	Server               bool

	Own       *messages.Published[[]statusrpc.Condition]
	LAN       *messages.Published[messages.PoolView]
	Routes    *messages.Published[messages.Routes]
	Raft      *messages.Published[messages.RaftStatus]
	Autopilot *messages.Published[wire.AutopilotState]

	// View returns the latest state. Required on a server.
	View func() *state.View
	// MeshConditions returns the conditions of peerings, gateway routes and bootstrap entries. Required on a server.
	MeshConditions func() []statusrpc.Condition
	// Credentials is empty unless the cluster is secure, which changes some remedies.
	Credentials *messages.Published[enroll.Credentials]
	// Risks lists this agent's risky settings. Optional.
	Risks []statusrpc.Risk
	// Errors returns this agent's recent error lines, and Settings a server's settings that must be equal on all servers.
	Errors   func() []statusrpc.LoggedErrors
	Settings func() []statusrpc.Setting

	Conditions condition.Reporter
	Gossip     ask.Address[messages.Gossip]
	Send       func(context.Context, *statusrpc.Report) (statusrpc.Receipt, error)
}

// New returns the actor's producer.
func New(cfg Config) actor.Producer {
	return func() actor.Actor {
		return &statusActor{
			cfg: cfg, log: cfg.Logger.Named("agent"),
			sender: sender{server: cfg.Server, jitter: rand.Float64()}, failures: map[string]failure{},
		}
	}
}

type statusActor struct {
	cfg Config
	log *zap.Logger

	sender   sender
	reports  *reports           // nil unless this server leads
	failures map[string]failure // by member name
	backups  backups
	metricAt time.Time // zero while the metric is withdrawn
}

// An instance ignores the messages that its predecessor has sent to itself.
type (
	tickDue    struct{}
	reportSent struct {
		owner   *statusActor
		receipt statusrpc.Receipt
		err     error
	}
)

// Receive implements actor.Actor.
func (a *statusActor) Receive(ctx actor.Context) {
	now := time.Now()
	switch msg := ctx.Message().(type) {
	case *actor.Started:
		m, _ := a.pool().Member(a.cfg.NodeName)
		a.sender.tag = m.Tags[tagName]
		mailbox.After(ctx, tickInterval, &tickDue{})
		ctx.Request(ctx.Parent(), &messages.Ready{})
	case *tickDue:
		a.tick(ctx, now)
	case *reportSent:
		if msg.owner == a {
			a.reportSent(msg, now)
		}
	case *statusrpc.StoreReport:
		msg.Answer(a.store(msg.Report, now))
	case *statusrpc.TakeSnapshot:
		v := a.view(now)
		v.serversSilent, v.excluded = msg.ServersSilent, msg.Excluded
		v.result.Risks, v.result.Errors = v.risks(a.cfg.Risks), v.errors(a.cfg.Errors())
		msg.Answer(v.compile())
	case *statusrpc.BackupSaved:
		a.backups.latest = now.UTC()
		if msg.Stored {
			a.backups.stored = now.UTC()
		}
	case *statusrpc.BackupShared:
		a.backups.mergeShared(*msg, now)
	case *messages.MembersChanged:
		a.membersChanged(msg, now)
	case *actor.Stopping, *actor.Restarting:
		a.withdrawMetric()
	default:
		mailbox.Unhandled(a.log, msg)
	}
}

func (a *statusActor) pool() *messages.PoolView {
	return cmp.Or(a.cfg.LAN.Load(), new(messages.PoolView))
}

func (a *statusActor) own() []statusrpc.Condition {
	return *cmp.Or(a.cfg.Own.Load(), new([]statusrpc.Condition))
}

func (a *statusActor) tick(ctx actor.Context, now time.Time) {
	mailbox.After(ctx, tick.Align(tickInterval), &tickDue{})
	if raft := a.cfg.Raft.Load(); len(a.failures) > 1 && raft != nil && raft.LeaderAddr != "" && gossipBlocked(a.pool().Members, raft.Peers()) {
		a.cfg.Conditions.Observe(statusrpc.Condition{Cause: condition.GossipBlocked}, 2*tickInterval)
	}
	own, logged := a.own(), a.cfg.Errors()
	due := a.sender.begin(own, len(logged) > 0, len(a.pool().Members), now)
	if due {
		self, send := mailbox.Self(ctx), a.cfg.Send
		report := &statusrpc.Report{
			Datacenter: a.cfg.Datacenter, Node: a.cfg.NodeName, Conditions: own, LastBackup: a.backups.latest, LastStored: a.backups.stored,
			Risks: a.cfg.Risks, Errors: logged, Settings: a.cfg.Settings(),
		}
		go func() {
			ctx, cancel := context.WithTimeout(context.Background(), sendTimeout)
			defer cancel()
			receipt, err := send(ctx, report)
			self.Tell(&reportSent{a, receipt, err})
		}()
	}
	a.updateTag(now)
	if raft := a.trackLeadership(now); raft == nil || !raft.Leads() && raft.LeaderAddr != "" && a.sender.outcome != statusrpc.Unsupported {
		a.withdrawMetric()
	} else if tick.Elapsed(a.metricAt, now) >= metricInterval {
		a.reportMetric(now)
	}
}

func (a *statusActor) reportSent(msg *reportSent, now time.Time) {
	if msg.err != nil {
		a.log.Debug("cannot report this agent's status to the leader", zap.Error(msg.err))
	}
	a.cfg.Conditions.Set("report", a.sender.finish(msg.receipt, msg.err != nil, now)...)
	a.backups.merge(msg.receipt.LastBackup, msg.receipt.LastStored, now)
	a.updateTag(now)
}

func (a *statusActor) updateTag(now time.Time) {
	switch tag, changed := a.sender.nextTag(a.own(), len(a.pool().Members), now); {
	case !changed:
	case tag == "":
		a.cfg.Gossip.Tell(&messages.SetTags{Delete: []string{tagName}})
	default:
		a.cfg.Gossip.Tell(&messages.SetTags{Set: map[string]string{tagName: tag}})
	}
}

// trackLeadership starts each term without reports, and returns the current Raft status.
func (a *statusActor) trackLeadership(now time.Time) *messages.RaftStatus {
	raft := a.cfg.Raft.Load()
	if !raft.Leads() {
		a.reports = nil
	} else if a.reports == nil || a.reports.term != raft.Term {
		a.reports = newReports(raft.Term, now)
		a.withdrawMetric() // the next tick reports it as the leader
	}
	return raft
}

func (a *statusActor) store(report *statusrpc.Report, now time.Time) statusrpc.Receipt {
	m, known := a.pool().Member(report.Node)
	if !a.trackLeadership(now).Leads() || !known {
		return statusrpc.Receipt{Outcome: statusrpc.Deferred}
	}
	receipt := statusrpc.Receipt{Outcome: statusrpc.Stored, Now: now}
	_, server := m.Server()
	if server {
		a.backups.merge(report.LastBackup, report.LastStored, now)
		receipt.LastBackup, receipt.LastStored = a.backups.latest, a.backups.stored
	}
	if m.Status != messages.MemberLeft {
		a.reports.put(m.Name, report, server, now)
		a.reports.putRisks(m.Name, report.Risks)
	}
	return receipt
}

// membersChanged records when members fail. It also drops the report of an agent that has left, which would reappear after its restart.
func (a *statusActor) membersChanged(msg *messages.MembersChanged, now time.Time) {
	if msg.Pool != messages.LAN {
		return
	}
	failed := failure{at: now}
	if raft := a.cfg.Raft.Load(); raft != nil {
		failed.voters = peerset.Voters(raft.Peers())
	}
	for _, m := range msg.Members {
		if msg.Change == messages.Failed {
			a.failures[m.Name] = failed
		} else {
			delete(a.failures, m.Name)
		}
		if (msg.Change == messages.Left || msg.Change == messages.Reaped) && a.reports != nil {
			a.reports.remove(m.Name)
			a.reports.putRisks(m.Name, nil)
		}
	}
}

func (a *statusActor) view(now time.Time) *view {
	raft, credentials := a.trackLeadership(now), a.cfg.Credentials.Load()
	v := &view{
		now: now, self: a.cfg.NodeName, datacenter: a.cfg.Datacenter, own: a.own(), members: a.pool().Members, failures: a.failures,
		routes: cmp.Or(a.cfg.Routes.Load(), new(messages.Routes)), reports: a.reports, backups: a.backups,
		result: statusrpc.Snapshot{Secure: credentials != nil},
	}
	if raft != nil {
		v.raft = &raftView{leaderID: raft.LeaderID, peers: raft.Peers(), whyNoLeader: raft.WhyNoLeader(), lastContact: raft.LastContact()}
		v.raft.awaitsRestore = a.cfg.View().AwaitsRestore()
		if credentials != nil {
			v.unenrolled = enroll.Roster{View: a.cfg.View(), Adopted: credentials.Adopted}.Unenrolled
		}
	}
	if a.reports != nil {
		a.reports.expire(len(v.members), now)
		v.autopilot, v.failedNodes, v.mesh = a.cfg.Autopilot.Load(), failedNodes(a.cfg.View()), a.cfg.MeshConditions()
		v.hasServices, v.minimums = a.cfg.View().HasServices, minimumConditions(a.cfg.View(), a.cfg.Datacenter)
	}
	return v
}

func (a *statusActor) reportMetric(now time.Time) {
	counts := map[statusrpc.Cause]float64{}
	for _, c := range a.view(now).compile().Conditions {
		counts[c.Cause]++
	}
	for _, d := range condition.All() {
		gaugeOf(d).Set(counts[d.Cause])
	}
	a.metricAt = now
}

func (a *statusActor) withdrawMetric() {
	if a.metricAt.IsZero() {
		return
	}
	a.metricAt = time.Time{}
	for _, d := range condition.All() {
		gaugeOf(d).Withdraw()
	}
}

func gaugeOf(d condition.Definition) metric.Gauge {
	return metric.StatusProblems.With(string(d.Cause), string(d.Severity))
}
