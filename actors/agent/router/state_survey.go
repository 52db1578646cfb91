package router

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/actor-consul/consul/actors/lib/condition"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/statusrpc"
)

const (
	// An agent surveys its servers every surveyInterval, and every retryInterval while it suspects one. In a large pool the intervals
	// grow, so that all agents together stay within these rates per second.
	surveyInterval, surveyRate = 2 * time.Second, 100
	retryInterval, retryRate   = time.Second, 500
	// smallPool is the number of members up to which each agent surveys all servers. In a larger pool, some agent uses each server.
	smallPool = 64

	// A fault counts when it has lasted for confirmTime and confirmRounds surveys.
	confirmTime, confirmRounds = 4 * time.Second, 3
	// loadTime replaces confirmTime when a server rejects a certificate that has worked before. A restarted server does not trust
	// auto_encrypt certificates until it has loaded its state.
	loadTime = 30 * time.Second
)

// trial is one server's part of a survey.
type trial struct {
	server        messages.Server
	padded, fresh bool // see Config.Diagnose

	fault statusrpc.Condition // zero if the server works
	down  bool                // the server does not respond to gossip either, which is not this agent's problem
}

// fault is a running server's current series of failed trials.
type fault struct {
	statusrpc.Condition
	latest    statusrpc.Cause
	rounds    int
	confirmed bool
}

// survey finds out why this agent cannot use servers of its own datacenter.
type survey struct {
	client   bool
	began    time.Time
	suspects map[string]bool // addresses at which a call has failed since then
	faults   map[netip.AddrPort]fault
	reloaded bool // the certificates have changed since then
	accepted bool // a server has accepted the current certificates
}

func (s *survey) due(members int, now time.Time) bool {
	wait := max(surveyInterval, time.Duration(members)*time.Second/surveyRate)
	if len(s.faults) > 0 || len(s.suspects) > 0 || s.reloaded {
		wait = max(retryInterval, time.Duration(members)*time.Second/retryRate)
	}
	return now.Sub(s.began) >= wait
}

// begin returns a survey's trials. servers lists the other live servers in the order of use.
func (s *survey) begin(servers []messages.Server, members int, now time.Time) (trials []trial) {
	fresh := s.reloaded
	for _, f := range s.faults {
		fresh = fresh || f.Cause != condition.ServersUnreachable && !s.accepted
	}
	for i, server := range servers {
		f, failing := s.faults[server.Addr]
		if i == 0 || len(s.faults) > 0 || members <= smallPool || !s.client || s.suspects[server.Addr.String()] {
			// A lost packet stalls the whole connection, so an agent does not risk its only one.
			padded := s.client && len(servers) > 1 && i == 0 || failing
			trials = append(trials, trial{server: server, padded: padded, fresh: fresh || failing && f.Cause != condition.ServersUnreachable})
		}
	}
	s.began, s.suspects, s.accepted, s.reloaded = now, map[string]bool{}, s.accepted && !s.reloaded, false
	return trials
}

// finish records the trials' results, and returns the agent's conditions.
func (s *survey) finish(trials []trial, now time.Time) []statusrpc.Condition {
	previous, running := s.faults, 0
	s.faults = map[netip.AddrPort]fault{}
	var failed []trial
	for _, t := range trials {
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
	slices.SortFunc(failed, func(a, b trial) int { return strings.Compare(a.server.Name, b.server.Name) })
	if len(failed) == running && (running > 1 || running == 1 && s.client) { // of two servers, either could be at fault
		return []statusrpc.Condition{failed[0].fault}
	}
	return s.blameServers(failed)
}

// extend adds a failed trial to a series. One fault can produce several errors, so a new cause must occur twice in a row.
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
	f.confirmed = f.rounds >= confirmRounds && now.Sub(f.Since) >= wait
	return f
}

func (s *survey) blameServers(failed []trial) (all []statusrpc.Condition) {
	for _, t := range failed {
		c := statusrpc.Condition{Cause: condition.ServerUnreachable, Subject: t.server.Name, Detail: t.fault.Detail}
		if !s.client {
			c.Peer = t.server.Name
		} else if t.fault.Cause == condition.ServerCertificateInvalid { // the servers report it
			continue
		}
		all = append(all, c)
	}
	return all
}
