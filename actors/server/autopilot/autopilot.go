// Package autopilot keeps the raft peer set of a datacenter up to date: which servers are
// in it, which of them vote, and at which address each of them is.
//
//	raft   ──LeadershipChanged────────▶ autopilot ──GetRaftConfiguration, PutPeer, RemovePeer──▶ raft
//	gossip ──MembersChanged───────────▶           ──Stats────────────▶ the other servers
//	dispatch ──CheckServers───────────▶           ──AutopilotState───▶ http, serverrpc (published)
//
// It runs on every server, but changes the peer set only while its server leads. Whenever
// something happens, and every two seconds, it compares the peer set with the LAN pool and
// with what the servers report about their logs. Then it makes the most urgent change and
// compares again. So there is one change at a time, and a lost message does no harm. The
// rules are in state.go and the other state files:
//
//   - A server that joins is added without a vote. It gets its vote when it has been
//     healthy for server_stabilization_time. If it had a vote before, or if the datacenter
//     is still forming, it gets its vote as soon as it is healthy.
//   - Gossip only suggests. A server that responds to Raft is alive, and its own report on
//     port 8300 gives its name, address and role (state_evidence.go).
//   - A server that has left is removed immediately. So is a failed one, with cleanup_dead_servers, if three and min_quorum voters
//     remain. If the number of voters is odd, a failed voter must first be silent for 30 seconds, and bootstrap_expect is also a minimum.
//   - The voters change only if a quorum of the new peer set responds (peerset.Allows).
//   - A server that comes back without its data, and so with another ID, replaces its old self
//     at once. A former server that returns at a failed voter's address does not replace it.
//   - A secure cluster adds only enrolled servers, and removes servers with revoked credentials.
//   - No other live server is removed. A live voter loses its vote only if it is a read
//     replica, or if another server votes in its place: one of the same redundancy zone, or
//     one of a newer version.
//   - A server is identified by its node ID, and its address may change. If two servers
//     claim the same ID or the same address, the peer set stays as it is, and the log
//     names both. A new address is accepted only after a server has responded there.
//   - A server is not added if it has a different cluster ID, or a peer set without any
//     server of this one, because its log is a different one.
//
// The library hashicorp/raft-autopilot is not used, but its states and terms are. It
// removes one of three voters as soon as it has failed, and it makes a server that comes
// back wait for the stabilization time. So a rolling restart loses the quorum (consul#8118).
// It also has goroutines and locks of its own, where an actor has a mailbox.
//
// The published state can be two seconds old. A CheckServers request waits for a new poll
// instead, so that a server that has just stopped is never reported as healthy.
//
// While its server follows, the actor only observes, so that it knows the former voters
// when its server becomes the leader. Nothing survives a restart of the actor. Within a
// second it has polled all servers again. Their time of being healthy starts at zero, and
// only the current voters are known.
//
// The actor does not remove servers on request (consul operator raft remove-peer asks raft
// directly).
package autopilot

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/leading"
	"github.com/actor-consul/consul/actors/lib/actorkit/logfield"
	"github.com/actor-consul/consul/actors/lib/actorkit/mailbox"
	"github.com/actor-consul/consul/actors/lib/pki/enroll"
	"github.com/actor-consul/consul/actors/lib/util/metric"
	"github.com/actor-consul/consul/actors/lib/util/tick"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/statusrpc"
	"github.com/actor-consul/consul/messages/wire"
)

// New returns the producer of an autopilot actor.
func New(cfg Config) actor.Producer {
	return func() actor.Actor {
		return &autopilotActor{cfg: cfg, log: cfg.Logger.Named(Name), history: newHistory(), loggedProblems: map[string]bool{}}
	}
}

// autopilotActor applies the rules in state.go. Only its mailbox goroutine uses the
// fields.
type autopilotActor struct {
	cfg Config
	log *zap.Logger

	ctx context.Context // canceled when the actor stops
	end context.CancelFunc

	terms          leading.Tracker
	history        *history
	pool           poolServers           // the servers of the LAN pool, as of the last check
	peers          []messages.RaftServer // the peer set, as of the last check
	leadership     *leadership           // nil while this server does not lead
	loggedProblems map[string]bool       // the current problems, which are logged already

	busy       bool // a goroutine is reading or changing the peer set
	checkAgain bool // another check was requested meanwhile
	wakeAt     time.Time
	timer      mailbox.Timer
}

// leadership is what the actor knows and does while this server leads in one term.
type leadership struct {
	term     *leading.Term
	lastPoll pollResult
	polling  bool // a goroutine is polling the servers
	polled   bool // the servers have been polled at least once
	health   map[string]health
	failures map[string]int       // number of failed changes in a row, by server ID
	outside  map[string]time.Time // since when each live server has been outside the peer set, by name

	// CheckServers requests wait for a poll to start, then for its result, then for its evaluation.
	awaitPoll, awaitResult, awaitState []*messages.CheckServers
}

// rejectRequests fails all waiting CheckServers requests.
func (l *leadership) rejectRequests(err error) {
	for _, request := range slices.Concat(l.awaitPoll, l.awaitResult, l.awaitState) {
		request.Refuse(err)
	}
	l.awaitPoll, l.awaitResult, l.awaitState = nil, nil, nil
}

// Messages that the actor gets from its timer and its goroutines.
type (
	wake      struct{}
	peersRead struct {
		peers []messages.RaftServer
		err   error
	}
	polled struct {
		leadership *leadership
		result     pollResult
	}
	changeDone struct {
		leadership *leadership
		change     change
		err        error
	}
)

// Receive implements actor.Actor.
func (a *autopilotActor) Receive(ctx actor.Context) {
	switch msg := ctx.Message().(type) {
	case *actor.Started:
		a.started(ctx)
	case *messages.LeadershipChanged:
		a.check(ctx)
	case *messages.NewLeader:
	case *messages.MembersChanged:
		a.membersChanged(ctx, msg)
	case *messages.CheckServers:
		a.checkServers(ctx, msg)
	case *wake:
		a.wake(ctx)
	case *peersRead:
		a.peersRead(ctx, msg)
	case *polled:
		a.polled(ctx, msg)
	case *changeDone:
		a.changeDone(ctx, msg)
	case *actor.Stopping, *actor.Restarting:
		a.release()
	default:
		mailbox.Unhandled(a.log, msg)
	}
}

func (a *autopilotActor) started(ctx actor.Context) {
	a.ctx, a.end = context.WithCancel(context.Background())
	a.terms = leading.Tracker{Status: a.cfg.Status, Begin: a.becomeLeader, End: a.becomeFollower}
	ctx.Request(ctx.Parent(), &messages.Ready{})
	a.check(ctx)
}

func (a *autopilotActor) release() {
	a.terms.Stop()
	if a.end != nil {
		a.end()
	}
}

// membersChanged starts a check if one of the members is a server. There can be many
// client agents, and they do not matter here.
func (a *autopilotActor) membersChanged(ctx actor.Context, msg *messages.MembersChanged) {
	isServer := func(m messages.Member) bool { _, ok := m.Server(); return ok }
	if msg.Pool == messages.LAN && slices.ContainsFunc(msg.Members, isServer) {
		a.check(ctx)
	}
}

// wake is called when nothing has happened for a while. A leader polls the servers
// before the next check.
func (a *autopilotActor) wake(ctx actor.Context) {
	a.wakeAt = time.Time{}
	if a.terms.Sync(); a.leadership != nil {
		a.poll(ctx)
		return
	}
	a.check(ctx)
}

func (a *autopilotActor) checkServers(ctx actor.Context, msg *messages.CheckServers) {
	if a.terms.Sync(); a.leadership == nil {
		msg.Refuse(messages.ErrNotLeader)
		return
	}
	a.leadership.awaitPoll = append(a.leadership.awaitPoll, msg)
	a.poll(ctx)
}

func (a *autopilotActor) becomeLeader(term *leading.Term) {
	a.leadership = &leadership{term: term, failures: map[string]int{}}
}

func (a *autopilotActor) becomeFollower() {
	a.leadership.rejectRequests(messages.ErrNotLeader)
	a.leadership = nil
	a.cfg.State.Publish(nil)
	a.cfg.Conditions.Set(excludedTopic)
	metric.AutopilotHealthy.Withdraw()
	metric.AutopilotTolerance.Withdraw()
}

// check reads the peer set on a goroutine. The result is then compared with the LAN
// pool. If a goroutine is busy already, the check follows later.
func (a *autopilotActor) check(ctx actor.Context) {
	if a.busy {
		a.checkAgain = true
		return
	}
	a.busy, a.checkAgain = true, false
	self, actorCtx, raft := mailbox.Self(ctx), a.ctx, a.cfg.Raft
	go func() {
		peers, err := fetchPeers(actorCtx, raft)
		send(actorCtx, self, &peersRead{peers, err})
	}()
}

func (a *autopilotActor) peersRead(ctx actor.Context, msg *peersRead) {
	a.busy = false
	pool := a.cfg.LAN.Load()
	if msg.err != nil || pool == nil {
		a.wakeWithin(ctx, retryInterval)
		return
	}
	a.terms.Sync() // also covers a LeadershipChanged that was lost during a restart
	// The status is read first, so that Ready covers the settings and the roster.
	now, status := time.Now(), a.cfg.Status.Load()
	s := &situation{
		self: a.cfg.NodeID, meta: a.nodeMeta, expect: a.cfg.Expect, conf: a.settings(), peers: msg.peers,
		pool: a.servers(pool, msg.peers), members: pool.Members, history: a.history, silence: status.SilenceOf, now: now,
		noClusterID: status.ClusterID() == "",
	}
	a.pool, a.peers = s.pool, s.peers
	if a.leadership != nil {
		s.reports = a.leadership.lastPoll.stats
		s.verify()
	}
	removed := a.history.observe(s.peers, s.pool, now)
	switch {
	case a.leadership == nil:
		a.wakeWithin(ctx, checkInterval)
	case !s.pool.byID[a.cfg.NodeID].alive(): // this server is leaving, so the next leader must answer
		a.leadership.rejectRequests(messages.ErrNotLeader)
		a.wakeWithin(ctx, checkInterval)
	case !a.leadership.polled:
		a.poll(ctx)
	default:
		for _, id := range removed {
			a.logOf(s, messages.RaftServer{ID: id}).Info(fmt.Sprintf("%s was removed from the peer set; unless it leaves, it will be added again in %v", s.pool.byID[id].describe(), readdDelay))
		}
		a.evaluate(ctx, s, status != nil && status.Ready)
	}
	if a.checkAgain {
		a.check(ctx)
	}
}

func (a *autopilotActor) servers(pool *messages.PoolView, peers []messages.RaftServer) poolServers {
	if c := a.cfg.Credentials.Load(); c != nil {
		return readEnrolled(enroll.Roster{View: a.cfg.View(), Adopted: c.Adopted}, pool, a.cfg.Datacenter, peers)
	}
	return readPool(pool.Members, a.cfg.Datacenter, peers)
}

// nodeMeta is empty while the catalog does not have the node.
func (a *autopilotActor) nodeMeta(id string) map[string]string {
	if _, node := a.cfg.View().NodeByID(nil, id); node != nil {
		return node.Meta
	}
	return nil
}

// settings returns the current configuration. A last_contact_threshold of 0 stands for
// the default. Clients that omit the field write 0, and with 0 no server would ever be
// healthy.
func (a *autopilotActor) settings() wire.AutopilotConfig {
	_, c := a.cfg.View().AutopilotConfig(nil)
	if c == nil {
		return defaults
	}
	conf := *c
	conf.LastContactThreshold = cmp.Or(conf.LastContactThreshold, defaults.LastContactThreshold)
	return conf
}

// evaluate assesses the servers, publishes the state and starts the most urgent change.
// A leader that has not caught up makes no changes and reports no problems yet, because it
// may not know the current settings and the enrolled servers.
func (a *autopilotActor) evaluate(ctx actor.Context, s *situation, ready bool) {
	s.health = assessHealth(a.leadership.health, s.peers, s.pool, a.leadership.lastPoll, s.conf, s.now)
	for _, c := range s.healthChanges(a.leadership.health) {
		a.logOf(s, c.peer).Info(c.logLine, logfield.Status(c.status), logfield.Reason(s.health[c.peer.ID].why))
	}
	a.leadership.health = s.health
	s.newcomerPeers = a.leadership.lastPoll.newcomerPeers
	a.publish(s.report())
	if s.hasUnaskedNewcomer() || a.leadership.lastPoll.hasNews(a.pool, s.self) {
		a.poll(ctx)
	}

	if !ready {
		a.wakeWithin(ctx, fastCheckInterval)
		return
	}
	due := s.changes()
	a.reportProblems(s, due)
	if len(due) == 0 {
		a.wakeWithin(ctx, s.nextCheck())
		return
	}
	// A change that fails again and again must not delay the others.
	slices.SortStableFunc(due, func(x, y change) int { return a.leadership.failures[x.peer.ID] - a.leadership.failures[y.peer.ID] })
	a.startChange(ctx, s, due[0])
}

func (a *autopilotActor) publish(state *wire.AutopilotState) {
	a.cfg.State.Publish(state)
	for _, request := range a.leadership.awaitState {
		request.Answer(state)
	}
	a.leadership.awaitState = nil
	metric.AutopilotHealthy.SetBool(state.Healthy)
	metric.AutopilotTolerance.Set(float64(state.FailureTolerance))
}

// reportProblems logs the problems, and reports the servers that stay outside the peer set.
func (a *autopilotActor) reportProblems(s *situation, due []change) {
	for _, c := range due {
		if m := s.pool.byID[c.peer.ID]; m != nil && a.leadership.failures[m.ID] == 0 {
			delete(a.leadership.outside, m.Name) // it only waits for its turn, which takes long on slow disks
		}
	}
	problems := slices.Concat(s.pool.problems, s.newcomerProblems(), s.moveProblems())
	excluded, outside := s.excluded(a.cfg.LAN.Load(), a.cfg.Datacenter, a.leadership.outside, problems)
	a.leadership.outside = outside
	a.cfg.Conditions.Set(excludedTopic, excluded...)
	for _, c := range excluded {
		if !slices.Contains(problems, c.Detail) {
			problems = append(problems, c.Detail)
		}
	}
	a.logProblems(s, problems, excluded)
}

// logOf returns a logger for lines about a server.
func (a *autopilotActor) logOf(s *situation, p messages.RaftServer) *zap.Logger {
	var name string
	if m, ok := s.pool.byID[p.ID]; ok {
		name, p.Address = m.Name, m.Addr.String()
	}
	return a.log.With(logfield.Node(name), logfield.NodeID(p.ID), logfield.Address(p.Address))
}

// logProblems logs each problem once, and again if it comes back. A server that has just reconnected can fail a poll, so only a conflict
// is an error. The status reports a server that stays excluded.
func (a *autopilotActor) logProblems(s *situation, problems []string, excluded []statusrpc.Condition) {
	now := make(map[string]bool, len(problems))
	for _, p := range problems {
		level := zap.WarnLevel
		if slices.Contains(s.pool.problems, p) {
			level = zap.ErrorLevel
		}
		if now[p] = true; !a.loggedProblems[p] {
			a.log.Log(level, p, logfield.Node(s.subjectOf(p, excluded)))
		}
	}
	a.loggedProblems = now
}

func (a *autopilotActor) startChange(ctx actor.Context, s *situation, c change) {
	a.busy = true
	a.logOf(s, c.peer).Info(c.logLine)
	self, actorCtx, raft, current := mailbox.Self(ctx), a.ctx, a.cfg.Raft, a.leadership
	go func() {
		send(actorCtx, self, &changeDone{current, c, applyChange(actorCtx, current.term.Context(), raft, c)})
	}()
}

// changeDone handles the result of a change. It starts a new check, because the next
// change has to be based on the new peer set.
func (a *autopilotActor) changeDone(ctx actor.Context, msg *changeDone) {
	a.busy = false
	c := msg.change
	a.cfg.Conditions.Attempted(msg.leadership.term.Context(), "change the peer set", msg.err)
	if msg.err != nil {
		msg.leadership.failures[c.peer.ID]++
		if !errors.Is(msg.err, messages.ErrNotLeader) {
			a.log.Warn("could not change the peer set; retrying", zap.String("change", c.logLine), zap.Error(msg.err),
				logfield.NodeID(c.peer.ID), logfield.Address(c.peer.Address))
		}
		a.wakeWithin(ctx, retryInterval)
		return
	}
	delete(msg.leadership.failures, c.peer.ID)
	if !c.handOver {
		a.history.recordChange(c)
	}
	a.check(ctx)
}

// poll asks the servers about their logs.
func (a *autopilotActor) poll(ctx actor.Context) {
	if a.leadership.polling {
		return
	}
	a.leadership.polling = true
	a.leadership.awaitResult, a.leadership.awaitPoll = a.leadership.awaitPoll, nil
	servers := serversToPoll(a.pool, a.peers, a.cfg.NodeID, a.cfg.Status.Load().SilenceOf)
	self, actorCtx, cfg, current, peers := mailbox.Self(ctx), a.ctx, a.cfg, a.leadership, a.peers
	go func() {
		send(actorCtx, self, &polled{current, pollServers(current.term.Context(), cfg, servers, peers)})
	}()
}

func (a *autopilotActor) polled(ctx actor.Context, msg *polled) {
	l := msg.leadership
	l.polling, l.polled, l.lastPoll = false, true, msg.result
	l.awaitState, l.awaitResult = append(l.awaitState, l.awaitResult...), nil
	if len(l.awaitPoll) > 0 { // empty if l has ended
		a.poll(ctx)
	}
	a.check(ctx)
}

// wakeWithin makes sure that the actor wakes after d at the latest.
func (a *autopilotActor) wakeWithin(ctx actor.Context, d time.Duration) {
	if d == checkInterval { // nothing is due
		d = tick.Align(d)
	}
	at := time.Now().Add(d)
	if !a.wakeAt.IsZero() && !at.Before(a.wakeAt) {
		return
	}
	a.wakeAt = at
	a.timer.Set(ctx, d, &wake{})
}
