package raft

import (
	"cmp"
	"slices"
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/statusrpc"
	"github.com/actor-consul/consul/messages/wire"
)

const (
	// faultTimeout is how long a fault must last before a server acts on it, unless raft_multiplier asks for more.
	faultTimeout = 1500 * time.Millisecond
	// restoreFactor multiplies the timeout while the leader restores a snapshot, which saturates its disk and pauses its log.
	restoreFactor = 40
	// gossipFactor multiplies it for a failure in the LAN pool, which a busy leader may still refute.
	gossipFactor = 2
	// forwardFactor multiplies it before a lagging server forwards stale reads, which add to the leader's load.
	forwardFactor = 3

	// unstableTime is how long a server remembers that it lost its quorum.
	unstableTime = 30 * time.Second

	// idleProbeInterval is the time between two probes of a healthy leader once the log has stopped growing.
	idleProbeInterval = 3 * time.Second

	// slowDisk is the latency from which a disk counts as slow.
	slowDisk = 250 * time.Millisecond
	// hungDisk is the latency from which a disk counts as hung even if its earlier writes were slow as well.
	hungDisk = 10 * time.Second
	// lagWrites is how many of its own writes a follower may be behind, if they take longer than the timeout.
	lagWrites = 4
	// diskAdvantage is how many times faster than the leader's fault a follower's disk must be.
	diskAdvantage = 8
	// A slow write counts in full for recentWrites. It then counts as at most oldLatency until rememberedWrites, so that a disk
	// that has recovered from a long hang does not protect a leader that hangs next.
	recentWrites     = 5 * time.Second
	rememberedWrites = 30 * time.Second
	oldLatency       = time.Second
)

// sample is what a server observes at one tick of its monitor.
type sample struct {
	// elapsed is the nominal time since the previous sample. A process that was paused or starved must not blame others for that time.
	elapsed time.Duration
	role    role

	stored, applied uint64 // the last indexes of its log and its state
	receiving       bool   // a large message from the leader is arriving, or Raft is handling one

	diskLatency, diskPeak time.Duration // see diskLatency
	diskFails             bool

	leaderFailed  bool // in the LAN pool, where it also reaches fewer members than this server
	leaderOverdue bool // its heartbeats are missing
	quorumSilent  bool // this server leads, but too few followers respond
}

// monitor judges this server and its leader by their progress. Heartbeats are not enough: they are small, travel in one direction,
// and touch no disk.
type monitor struct {
	timeout   time.Duration // see faultTimeout
	now       time.Duration // the sum of all sample.elapsed
	last      sample
	wasSlow   bool          // the disk, at the sample before last; a pause of the process makes only one write look slow
	cutOff    bool          // this server has led without a quorum, and has not found one since
	completed time.Duration // the latency of the last write that has returned
	writes    []pastLatency
	leader    leaderWatch

	unstableUntil, abstainUntil time.Duration // see lostQuorum
}

type pastLatency struct{ at, latency time.Duration }

// leaderWatch is what a server has observed since its leader or its term changed.
type leaderWatch struct {
	stats       wire.RaftStats // from the last probe
	unreachable bool           // the last probe failed
	probeDue    bool           // at this sample
	idleUntil   time.Duration  // on the monitor's clock: when the next probe is due at the latest
	target      uint64         // an index of the leader's log that the state should reach soon

	// For how long:
	missing  time.Duration // there has been no leader
	silent   time.Duration // no probe has succeeded
	slow     time.Duration // the leader's disk has been slow
	hung     time.Duration // the leader's raft actor has been hung
	starved  time.Duration // the leader has had entries of which nothing arrives
	isolated time.Duration // the leader has been failed in the LAN pool
	behind   time.Duration // the state has lacked target, or may have
}

func newMonitor(t timing) monitor { return monitor{timeout: max(faultTimeout, t.silence*3/2)} }

// probed records the result of a probe of the leader. stats is nil if the leader did not respond.
func (m *monitor) probed(stats *wire.RaftStats) {
	if m.leader.unreachable = stats == nil; stats != nil {
		m.leader.stats, m.leader.silent, m.leader.idleUntil = *stats, 0, m.now+idleProbeInterval
	}
}

func (m *monitor) observe(s sample) {
	before := m.last
	m.last, m.now, m.wasSlow = s, m.now+s.elapsed, before.diskLatency >= slowDisk
	m.writes = slices.DeleteFunc(m.writes, func(w pastLatency) bool { return m.now-w.at > rememberedWrites })
	m.writes = append(m.writes, pastLatency{m.now, max(s.diskLatency, s.diskPeak)})
	m.completed = cmp.Or(s.diskPeak, m.completed)
	m.cutOff = s.quorumSilent && before.quorumSilent || m.cutOff && s.role.leaderID == ""
	if s.role.leads() || s.role.leaderID != before.role.leaderID || s.role.follows() && s.role.term != before.role.term {
		m.leader = leaderWatch{probeDue: s.role.follows()}
		return
	}
	if s.leaderOverdue && s.role.follows() { // a leader without heartbeats is left to the election timer
		m.leader.probeDue = true
		return
	}
	count := func(d *time.Duration, holds bool) {
		if *d += s.elapsed; !holds {
			*d = 0
		}
	}
	l, advanced := &m.leader, s.stored != before.stored
	count(&l.missing, !s.role.follows())
	count(&l.silent, l.probeDue)
	count(&l.slow, l.stats.DiskLatency >= slowDisk)
	count(&l.hung, l.stats.Hung)
	count(&l.isolated, s.leaderFailed)
	count(&l.starved, l.stats.LastIndex > s.stored && !advanced && !s.receiving)
	count(&l.behind, s.applied < l.target || l.unreachable && !advanced)
	if s.applied >= l.target {
		l.target = l.stats.LastIndex
	}
	if advanced {
		l.idleUntil = 0
	}
	l.probeDue = s.role.follows() && (m.now >= l.idleUntil || m.suspicious() || s.applied < s.stored)
}

// lostQuorum records that this server has stepped down without a successor. It has the longest log, so it tends to win the next election
// even if its lossy link was the cause. If that keeps happening, it gives the others a head start.
func (m *monitor) lostQuorum() {
	if m.now < m.unstableUntil {
		m.abstainUntil = m.now + 2*m.timeout
	}
	m.unstableUntil = m.now + unstableTime
}

// suspicious reports whether the leader shows a fault, however briefly.
func (m *monitor) suspicious() bool {
	l := &m.leader
	return m.last.leaderOverdue && m.last.role.follows() || l.unreachable || l.slow > 0 || l.hung > 0 || l.starved > 0 || l.isolated > 0
}

// complaint returns why the leader should be replaced, or "". A server complains only if its own disk would do much better: when
// all disks are slow, an election only makes things worse.
func (m *monitor) complaint() string {
	l, timeout, own := &m.leader, m.timeout, diskAdvantage*m.worstLatency()
	if l.stats.Restoring {
		timeout *= restoreFactor
	}
	switch {
	case m.last.diskFails:
		return ""
	case l.slow >= timeout && l.stats.DiskLatency >= own:
		return "the leader's disk hangs or is much slower than its followers' disks; repair or replace that disk"
	case l.hung >= max(timeout, own):
		return "the leader's raft actor is hung; see `consul actors` on that server"
	case l.unreachable && l.silent >= max(timeout, own):
		return "the leader sends heartbeats but does not respond to requests; check the firewall and the MTU on the path to its server RPC port"
	case l.starved >= max(timeout, own):
		return "the leader's heartbeats arrive but its log entries do not; check its MTU and its disk"
	case l.isolated >= max(gossipFactor*timeout, own):
		return "the leader is cut off from LAN gossip; check the firewall for its LAN gossip port"
	}
	return ""
}

func (m *monitor) worstLatency() (worst time.Duration) {
	for _, w := range m.writes {
		if m.now-w.at > recentWrites {
			w.latency = min(w.latency, oldLatency)
		}
		worst = max(worst, w.latency)
	}
	return worst
}

// assessment is a server's view of itself.
type assessment struct {
	messages.RaftProgress
	behind   time.Duration   // how old the state is; 0 if it keeps up
	lagging  bool            // see messages.RaftStatus
	abstains bool            // it does not stand for election
	cause    statusrpc.Cause // of Problem; empty for a missing leader, which the status actor reports
	expires  time.Time       // the actor has hung if it has not published another one by then; zero before the monitor starts

	lostAt                         time.Time     // the sample at which the election timer had expired; zero if it had not
	leaderTimeout, electionTimeout time.Duration // see electionTimer
	yieldedTerm                    uint64        // this server leaves the elections up to this term to another candidate
	responding                     []string      // the IDs in monitoring.voters
	obstacle                       string        // see electionObstacle
}

func (p *assessment) hung(now time.Time) bool { return !p.expires.IsZero() && now.After(p.expires) }

func (m *monitor) assess() (p assessment) {
	l := &m.leader
	if l.behind >= m.timeout {
		p.behind = l.behind
	}
	p.abstains = m.now < m.abstainUntil
	p.lagging = l.behind >= forwardFactor*m.timeout && !l.unreachable
	switch {
	case m.wasSlow && m.last.diskLatency >= max(m.timeout, min(diskAdvantage*m.completed, hungDisk)):
		p.cause, p.Problem = condition.DiskHung, "its disk hangs or is very slow"
	case l.missing >= m.timeout:
		p.Problem = noLeaderProblem
	case m.cutOff:
		p.Problem = "too few of its followers respond"
	case l.unreachable && l.silent >= m.timeout:
		p.cause, p.Problem = condition.ServerCutOff, "its requests do not reach the leader"
	case p.behind > 0 && p.behind >= min(lagWrites*m.completed, hungDisk):
		p.cause, p.Problem = condition.ServerLagging, "its state is not keeping up with the leader's log"
	}
	return p
}

// conditions returns this server's faults. writeErr is why its log cannot be written, or nil.
func (m *monitor) conditions(writeErr error) (all []statusrpc.Condition) {
	if writeErr != nil {
		all = append(all, statusrpc.Condition{Cause: condition.RaftLogUnwritable, Detail: writeErr.Error()})
	}
	if cause := m.assess().cause; cause != "" {
		all = append(all, statusrpc.Condition{Cause: cause})
	}
	if m.wasSlow && m.last.diskLatency >= slowDisk {
		all = append(all, statusrpc.Condition{Cause: condition.DiskSlow, Detail: "each write takes at least " + slowDisk.String()})
	}
	return all
}

const noLeaderProblem = "it knows no leader"

// failedInPool reports whether gossip has marked a server as failed. A renamed server is also listed under its old name.
func failedInPool(pool *messages.PoolView, id string) bool {
	_, alive := addressOf(pool, id)
	return pool != nil && !alive && slices.ContainsFunc(pool.Members, func(m messages.Member) bool {
		return m.Status == messages.MemberFailed && isServer(m) && m.Tags["id"] == id
	})
}
