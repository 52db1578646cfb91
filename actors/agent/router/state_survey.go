package router

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/util/tick"
	"github.com/actor-consul/consul/messages/statusrpc"
)

const (
	// An agent surveys its servers every surveyInterval, and every retryInterval while it suspects one. In a large pool the intervals
	// grow, so that all agents together stay within these rates per second, but only up to usedInterval if there is another server,
	// or no leader.
	surveyInterval, surveyRate = 2 * time.Second, 100
	retryInterval, retryRate   = time.Second, 500
	// smallPool is the number of members up to which each agent surveys all servers. In a larger pool, some agent uses each server.
	smallPool = 64
	// fullInterval replaces surveyInterval for a survey of all servers. A longer one would save little, because a silent connection
	// sends keepalives.
	fullInterval = 2 * surveyInterval

	// A fault counts when it has lasted for confirmTime and confirmRounds surveys.
	confirmTime, confirmRounds = 4 * time.Second, 3
	// loadTime replaces confirmTime when a server rejects a certificate that has worked before. A restarted server does not trust
	// auto_encrypt certificates until it has loaded its state.
	loadTime = 30 * time.Second
)

// fault is a running server's current series of failed probes.
type fault struct {
	statusrpc.Condition
	latest    statusrpc.Cause
	rounds    int
	confirmed bool
}

// survey is the state of the periodic rounds that also find out why this agent cannot use servers of its own datacenter.
type survey struct {
	client   bool
	began    time.Time
	running  bool
	interim  bool            // an interim round has begun since then
	suspects map[string]bool // addresses at which a call has failed since then
	faults   map[netip.AddrPort]fault
	reloaded bool // the certificates have changed since then
	accepted bool // a server has accepted the current certificates
}

func (p *prober) surveyDue(members int, now time.Time) bool {
	s := &p.survey
	wait := max(surveyInterval, time.Duration(members)*time.Second/surveyRate)
	if s.coversAll(members) && s.accepted { // a new agent must find its faults early
		wait = max(wait, fullInterval)
	}
	if len(s.faults) > 0 || len(s.suspects) > 0 || s.reloaded {
		wait = max(retryInterval, time.Duration(members)*time.Second/retryRate)
	}
	if s.client && (len(p.order[p.local]) > 1 || p.mayLackLeader()) {
		wait = min(wait, p.interval)
	}
	return !s.running && tick.Elapsed(s.began, now) >= wait
}

func (s *survey) coversAll(members int) bool { return members <= smallPool || !s.client }

// interimRound returns a client agent's round between two surveys of all servers, if it is due. Requests depend on its servers.
func (p *prober) interimRound(members int, now time.Time) round {
	s := &p.survey
	if !s.client || !s.coversAll(members) || s.running || s.interim || tick.Elapsed(s.began, now) < surveyInterval {
		return round{}
	}
	s.interim = true
	return p.newRound(p.local, p.matters)
}

// beginSurvey returns a survey's round.
func (p *prober) beginSurvey(members int, now time.Time) round {
	s := &p.survey
	fresh := s.reloaded
	for _, f := range s.faults {
		fresh = fresh || f.Cause != condition.ServersUnreachable && !s.accepted
	}
	r := p.newRound(p.local, func(r row) bool {
		return p.matters(r) || len(s.faults) > 0 || s.coversAll(members) || s.suspects[r.server.Addr.String()]
	})
	for i, row := range r.rows {
		f, failing := s.faults[row.server.Addr]
		r.rows[i].padded, r.rows[i].fresh = row.padded || failing, fresh || failing && f.Cause != condition.ServersUnreachable
	}
	s.began, s.suspects, s.accepted, s.reloaded = now, map[string]bool{}, s.accepted && !s.reloaded, false
	r.survey, s.running, s.interim = true, true, false
	return r
}

// finishSurvey records a survey's results, and returns the agent's conditions.
func (p *prober) finishSurvey(rows []row, now time.Time) []statusrpc.Condition {
	s := &p.survey
	previous, running := s.faults, 0
	s.faults, s.running = map[netip.AddrPort]fault{}, false
	var failed []row
	for _, t := range rows {
		if t.down {
			continue
		}
		if running++; t.fault.Cause == "" {
			s.accepted = true
			continue
		}
		f := s.extend(previous[t.server.Addr], t.fault, now)
		if s.faults[t.server.Addr] = f; f.confirmed {
			t.fault = f.Condition
			t.fault.Detail, t.fault.Since = fmt.Sprintf("%s (%s): %s", t.server.Name, t.server.Addr, f.Detail), time.Time{}
			failed = append(failed, t)
		}
	}
	slices.SortFunc(failed, func(a, b row) int { return strings.Compare(a.server.Name, b.server.Name) })
	if len(failed) == running && (running > 1 || running == 1 && s.client) { // of two servers, either could be at fault
		// Without a quorum, a restarted server may never load the roots that it needs to trust this agent.
		if failed[0].fault.Cause == condition.CertificateRejected && s.client && s.accepted && len(p.failed[p.local]) >= len(p.order[p.local]) {
			return nil
		}
		return []statusrpc.Condition{failed[0].fault}
	}
	return s.blameServers(failed)
}

// extend adds a failed probe to a series. One fault can produce several errors, so a new cause must occur twice in a row.
func (s *survey) extend(f fault, latest statusrpc.Condition, now time.Time) fault {
	if f.rounds++; f.rounds == 1 {
		f.Since = s.began
	}
	if f.Cause != latest.Cause && (f.rounds == 1 || f.latest == latest.Cause) {
		f.Cause, f.Detail = latest.Cause, latest.Detail
	}
	f.latest = latest.Cause
	wait := confirmTime
	if f.Cause == condition.CertificateRejected && s.client && s.accepted {
		wait = loadTime
	}
	f.confirmed = f.rounds >= confirmRounds && tick.Elapsed(f.Since, now) >= wait
	return f
}

func (s *survey) blameServers(failed []row) (all []statusrpc.Condition) {
	for _, t := range failed {
		c := statusrpc.Condition{Cause: condition.ServerUnreachable, Subject: t.server.Name, Detail: t.fault.Detail}
		switch {
		case t.fault.Cause == condition.ForeignCluster:
			c = statusrpc.Condition{Cause: t.fault.Cause, Peer: t.server.Name, Detail: t.fault.Detail}
		case !s.client:
			c.Peer = t.server.Name
		case t.fault.Cause == condition.ServerCertificateInvalid: // the servers report it
			continue
		}
		all = append(all, c)
	}
	return all
}
