package status

import (
	"fmt"
	"slices"
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/util/tick"
	"github.com/actor-consul/consul/messages/statusrpc"
)

const (
	// minRepeat is how often servers, and client agents with conditions, repeat their reports in a small cluster.
	minRepeat = 4 * time.Second
	// reportRate and tagRate limit the repeated reports and the tag changes per second if every agent has a condition.
	reportRate = 500
	tagRate    = 50
	// idleRepeat is how often a healthy client agent reports, only to compare its clock.
	idleRepeat = 10 * time.Minute
	// unsupportedRepeat is how often an agent checks whether its servers have been upgraded.
	unsupportedRepeat = time.Minute
	maxSkew           = 5 * time.Second
)

func repeatInterval(members int) time.Duration {
	return max(minRepeat, time.Duration(members)*time.Second/reportRate)
}

// sender decides when an agent reports, and when it falls back to its gossip tag.
type sender struct {
	server bool
	jitter float64 // in [0, 1); spreads the agents over time

	inFlight   bool
	sent       []statusrpc.Condition
	sentErrors bool // the last report had error lines
	sentAt     time.Time
	outcome    statusrpc.Outcome

	useTag bool
	tag    string
	tagDue time.Time // when a pending change may be announced
}

// begin reports whether a report is due. If so, the caller sends it and calls finish. Error lines are repeated like conditions, but
// do not make a report due sooner, because there can be any number of them.
func (s *sender) begin(own []statusrpc.Condition, errors bool, members int, now time.Time) bool {
	wait, elapsed := repeatInterval(members), now.Sub(s.sentAt)
	clockJumped := (now.Round(0).Sub(s.sentAt.Round(0)) - elapsed).Abs() > time.Second
	switch {
	case s.outcome == statusrpc.Unsupported:
		wait = unsupportedRepeat
	case clockJumped || !slices.Equal(own, s.sent):
		wait = 0
	case s.outcome == statusrpc.Stored && len(own) == 0 && !errors && !s.sentErrors && !s.server:
		wait = idleRepeat - time.Duration(s.jitter*float64(idleRepeat/4))
	}
	if s.inFlight || tick.Elapsed(s.sentAt, now) < wait {
		return false
	}
	s.inFlight, s.sent, s.sentErrors, s.sentAt = true, own, errors, now
	return true
}

// finish records a report's result, and returns the conditions that it reveals. Without a leader only servers use their tags: their
// conditions explain the outage, and they are few.
func (s *sender) finish(r statusrpc.Receipt, failed bool, now time.Time) []statusrpc.Condition {
	s.inFlight, s.outcome = false, r.Outcome
	switch {
	case failed:
		s.outcome, s.useTag = statusrpc.Deferred, true
		if slices.ContainsFunc(s.sent, func(c statusrpc.Condition) bool { return c.Peer == "" && condition.PreventsReports(c.Cause) }) {
			return nil // otherwise the symptom would briefly outlast its cause
		}
		return []statusrpc.Condition{{Cause: condition.CannotReport}}
	case r.Outcome == statusrpc.Stored:
		s.useTag = false
		return clockSkew(s.sentAt, r.Now, now)
	default:
		s.useTag = s.server || s.tag != "" || r.Outcome == statusrpc.Unsupported
		return nil
	}
}

// clockSkew compares the leader's time with the interval in which it was read, so a slow response never looks like skew.
func clockSkew(sent, leader, received time.Time) []statusrpc.Condition {
	skew, direction := sent.Sub(leader), "ahead of"
	if skew < 0 {
		skew, direction = leader.Sub(received), "behind"
	}
	if skew < maxSkew {
		return nil
	}
	return []statusrpc.Condition{{Cause: condition.ClockSkew, Detail: fmt.Sprintf("it is %v %s the leader", skew.Round(time.Second), direction)}}
}

// nextTag returns the tag's value, and whether it must be announced now.
func (s *sender) nextTag(own []statusrpc.Condition, members int, now time.Time) (tag string, changed bool) {
	if s.useTag {
		tag = encodeTag(own)
	}
	if tag != s.tag && !s.server {
		if s.tagDue.IsZero() {
			s.tagDue = now.Add(time.Duration(s.jitter*float64(members)/tagRate) * time.Second)
		}
		if now.Before(s.tagDue) {
			return s.tag, false
		}
	}
	changed = tag != s.tag
	s.tag, s.tagDue = tag, time.Time{}
	return tag, changed
}
