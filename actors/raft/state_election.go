package raft

import (
	"fmt"
	"slices"
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/messages/statusrpc"
	"github.com/actor-consul/consul/messages/wire"
)

const (
	// confirmationTime is how long before its timeout a leader is overdue. Two samples in a row must find it overdue, because a
	// follower that was paused has not read the leader's messages yet.
	confirmationTime = 100 * time.Millisecond
	// alarmMemory is how long a server remembers false alarms, elections and stalls.
	alarmMemory = 10 * time.Minute

	// electionWrites is the six serial writes of an election, plus a margin. maxDiskAllowance limits the time for them, so that a past
	// hang does not delay the next election for minutes.
	electionWrites   = 8
	maxDiskAllowance = 30 * time.Second
	// maxDoublings limits how often failed elections double the election timeout.
	maxDoublings = 3

	// frequentElections is how many unplanned elections within alarmMemory the status reports.
	frequentElections = 3
	// minStall is how late a sample must be to count as a stall of the process.
	minStall = 250 * time.Millisecond
)

// electionSample is what the election timer observes at one tick of the monitor.
type electionSample struct {
	at      time.Time
	late    time.Duration // how long after its due time the sample was taken
	role    role
	contact time.Time     // the last one with a leader; at, if this server leads
	latency time.Duration // of the disk's slowest recent write
	fenced  bool          // this server rejects the leader's messages
}

// electionTimer decides when a follower has lost its leader, and when it may ask for an election.
type electionTimer struct {
	timing
	last electionSample

	absence          absence
	longTimeoutUntil time.Time      // after a false alarm
	yielded          time.Time      // when another server began an election; zero once that has timed out
	candidates       []preVoteGiven // the campaigns that it has yielded to
	terms            int            // begun since there was a leader

	unplanned []time.Time // when a leader was replaced although it may have been running
	stall     electionSample
}

// absence is what a server has observed since its last contact with a leader.
type absence struct {
	overdue bool
	alarm   bool // a leader was silent for timing.silence
	gone    bool // its port is closed, it reports that it no longer leads, or it is fenced off
	lost    bool // its timeout has expired
}

func (e *electionTimer) observe(s electionSample) {
	before := e.last
	e.last = s
	e.unplanned = slices.DeleteFunc(e.unplanned, func(at time.Time) bool { return s.at.Sub(at) > alarmMemory })
	if s.late > e.stall.late || s.at.Sub(e.stall.at) > alarmMemory {
		e.stall = s
	}
	newTerm := before.role.term > 0 && s.role.term != before.role.term // the bootstrap begins term 1
	if s.role.leaderID != "" {
		e.terms = 0
	} else if newTerm {
		e.terms, e.yielded = e.terms+1, s.at
	}
	if newTerm || !s.contact.Equal(before.contact) {
		e.endAbsence(newTerm)
	}
	if s.role.leaderID != "" && !s.fenced && e.untilOverdue() > 0 {
		e.yielded, e.candidates = time.Time{}, nil
	}
	if o, silence := &e.absence, s.at.Sub(s.contact); o.overdue {
		o.alarm = o.alarm || s.role.follows() && silence >= e.silence
		o.lost = o.lost || silence >= e.leaderTimeout()
	}
	e.absence.overdue = e.untilOverdue() <= 0
	if s.fenced {
		e.absence.gone, e.absence.lost = true, true
	}
}

func (e *electionTimer) endAbsence(newTerm bool) {
	if e.absence.alarm && !e.absence.gone {
		e.falseAlarm(e.last.at, newTerm)
	}
	e.absence = absence{}
}

// doesNotLead records proof that a server does not lead. If it was the leader, there is no stall to wait for.
func (e *electionTimer) doesNotLead(id string) {
	if id == e.last.role.leaderID && !e.absence.lost { // later, a leader that has only stalled steps down as well
		e.absence.gone = true
	}
}

// falseAlarm records that a leader was suspected without proof that it had stopped.
func (e *electionTimer) falseAlarm(at time.Time, replaced bool) {
	e.longTimeoutUntil = at.Add(alarmMemory)
	if replaced {
		e.unplanned = append(e.unplanned, at)
	}
}

// untilOverdue returns the time from the last sample until the leader is overdue, if it sends nothing.
func (e *electionTimer) untilOverdue() time.Duration {
	return e.silence - confirmationTime - e.last.at.Sub(e.last.contact)
}

// nextSample returns how soon the timer needs the next sample.
func (e *electionTimer) nextSample() time.Duration {
	switch {
	case !e.absence.overdue && !e.absence.lost:
		return min(monitorInterval, e.untilOverdue())
	case e.last.at.Sub(e.last.contact) < e.leaderTimeout()+monitorInterval:
		return suspectInterval
	}
	return monitorInterval
}

// leaderTimeout returns how long the leader may be silent.
func (e *electionTimer) leaderTimeout() time.Duration {
	if e.last.role.follows() && !e.absence.gone && e.last.at.Before(e.longTimeoutUntil) {
		return e.lease
	}
	return e.silence
}

// electionTimeout returns how long an election may take.
func (e *electionTimer) electionTimeout() time.Duration {
	failed := max(0, e.terms-1)
	return (e.silence + min(electionWrites*e.last.latency, maxDiskAllowance)) << min(failed, maxDoublings)
}

// yield gives a candidate the time for one election. It gets no second one for the same term before this server's turn, because it may
// never reach a quorum.
func (e *electionTimer) yield(candidate preVoteGiven, now time.Time) {
	e.absence.alarm = e.absence.alarm || e.absence.overdue && e.last.role.follows() // the election may end before the next sample
	if !slices.Contains(e.candidates, candidate) {
		e.yielded, e.candidates = now, append(e.candidates, candidate)
	}
}

// yielding reports whether another server's election still has time.
func (e *electionTimer) yielding() bool { return e.last.at.Sub(e.yielded) < e.electionTimeout() }

// takeTurn reports whether this server may ask for an election now. It does not wait for another server's election if that has failed.
func (e *electionTimer) takeTurn(failed bool) bool {
	if !failed && e.yielding() {
		return false
	}
	e.yielded, e.candidates = time.Time{}, nil
	return true
}

// hasLost reports whether this is the latest candidate, and this server and a quorum have newer logs. A leader's successor needs no
// pre-votes, and falls behind if the transfer times out while it saves its term.
func (c voteRequested) hasLost(term, preVoted uint64, own logEnd, quorumReports func(func(*wire.RaftStats) bool) bool) bool {
	latest := c.term == term && c.term >= preVoted
	return latest && own.compare(c.last) > 0 &&
		quorumReports(func(s *wire.RaftStats) bool { return report{stats: s}.logEnd().compare(c.last) > 0 })
}

// conditions reports frequent elections, or that they are failing: a quorum responds, but has no leader.
func (e *electionTimer) conditions(failing bool) []statusrpc.Condition {
	switch {
	case failing:
		return []statusrpc.Condition{{Cause: condition.ElectionsFailing, Detail: e.measuredCause()}}
	case len(e.unplanned) >= frequentElections:
		detail := fmt.Sprintf("at least %d in the last %.0f minutes; %s", len(e.unplanned), alarmMemory.Minutes(), e.measuredCause())
		return []statusrpc.Condition{{Cause: condition.ElectionsFrequent, Detail: detail}}
	}
	return nil
}

func (e *electionTimer) measuredCause() string {
	const precision = 100 * time.Millisecond
	// A write during a stall looks as slow as the stall, and the start of a stall is only known to within a sample.
	switch stalled := e.stall.late >= minStall; {
	case e.last.latency >= slowDisk && (!stalled || e.last.latency > e.stall.late+2*monitorInterval):
		return fmt.Sprintf("a write to this server's disk has taken %v", e.last.latency.Round(precision))
	case stalled:
		return fmt.Sprintf("this server's process has stalled for at least %v", e.stall.late.Truncate(precision))
	}
	return "this server's disk and CPU are fast, so the cause is the network or another server"
}
