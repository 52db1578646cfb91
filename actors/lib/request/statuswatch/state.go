package statuswatch

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages/statusrpc"
)

// maxUndelivered limits the events that are kept for a failing handler. The oldest are dropped.
const maxUndelivered = 10_000

// Change says what has happened to a problem.
type Change string

// The changes.
const (
	Began Change = "began"
	Ended Change = "ended"
)

// Event is an element of a handler's input. Its Entry is the problem as it was last seen.
type Event struct {
	Change     Change
	Datacenter string
	Cause      statusrpc.Cause
	Severity   statusrpc.Severity
	Summary    string
	statusrpc.Entry
}

// key identifies a problem. Its detail may change while it lasts.
type key struct {
	cause                  statusrpc.Cause
	node, service, subject string
}

func (e Event) key() key { return key{e.Cause, e.Node, e.Service, e.Subject} }

// problem is a problem that has been seen, and has not ended.
type problem struct {
	Event
	open        bool      // it has begun
	first, last time.Time // when it was seen
	absent      time.Time // since when every status has ruled it out; zero if the last one did not
	scope       string    // of the status that last listed it
}

// State is what a watch remembers. Its zero value is a new watch. It is immutable, so a watch's successor can continue with a copy.
type State struct {
	undelivered []Event
	problems    []problem
	datacenter  string // from the last status that was read
}

// observe returns the state after one attempt to read the status. A problem begins once it has been listed for the duration hold, and
// ends once it has been absent for as long. A status that cannot rule a problem out neither ends it nor restarts its hold.
func (s State) observe(status statusrpc.Status, err error, now time.Time, hold time.Duration) State {
	next := State{undelivered: slices.Clip(s.undelivered), datacenter: cmp.Or(status.Datacenter, s.datacenter)}
	events, listed := list(status, err, next.datacenter), map[key]Event{}
	for _, e := range events {
		listed[e.key()] = e
	}
	all, known := slices.Clone(s.problems), map[key]bool{}
	for _, p := range all {
		known[p.key()] = true
	}
	for _, e := range events {
		if !known[e.key()] {
			all, known[e.key()] = append(all, problem{Event: e, first: now}), true
		}
	}
	for _, p := range all {
		switch e, seen := listed[p.key()]; {
		case seen:
			e.Since = cmp.Or(e.Since, p.first.UTC())
			p.Event, p.last, p.absent, p.scope = e, now, time.Time{}, status.Scope
			if !p.open && now.Sub(p.first) >= hold {
				p.open, next.undelivered = true, append(next.undelivered, p.Event)
			}
		case err != nil || !rulesOut(status, p):
			if p.absent = (time.Time{}); !p.open && now.Sub(p.last) > hold {
				continue // a later occurrence is a different one
			}
		case !p.open:
			continue
		default:
			if p.absent = cmp.Or(p.absent, now); now.Sub(p.absent) >= hold {
				p.Change = Ended
				next.undelivered = append(next.undelivered, p.Event)
				continue
			}
		}
		next.problems = append(next.problems, p)
	}
	next.undelivered = next.undelivered[max(0, len(next.undelivered)-maxUndelivered):]
	return next
}

// list returns the problems of a status as events. A failed read is a problem, and so are the problems that ACLs hide.
func list(status statusrpc.Status, err error, datacenter string) []Event {
	events := []Event{}
	add := func(c statusrpc.Condition) {
		d, entry := condition.Lookup(c.Cause), statusrpc.Entry{Detail: condition.Sanitize(c).Detail}
		entry.Remedy = condition.Remedy(statusrpc.NodeCondition{Condition: c}, datacenter, false)
		events = append(events, Event{Began, datacenter, d.Cause, d.Severity, d.Summary, entry})
	}
	if err != nil {
		add(statusrpc.Condition{Cause: condition.StatusUnreadable, Detail: err.Error()})
		return events
	}
	for _, p := range status.Problems {
		for _, entry := range p.Entries {
			events = append(events, Event{Began, datacenter, p.Cause, p.Severity, p.Summary, entry})
		}
	}
	if status.Hidden > 0 && !status.TokenUnchecked {
		add(statusrpc.Condition{Cause: condition.ProblemsHidden, Detail: fmt.Sprintf("%d hidden; the datacenter's health is %s", status.Hidden, status.Health)})
	}
	return events
}

// rulesOut reports whether a status would list a problem if it still existed. Only an established leader knows all problems, and
// after a change to the token, a hidden one can be any of the earlier ones.
func rulesOut(status statusrpc.Status, old problem) bool {
	cause := old.Cause
	public := old.Node == "" && old.Service == "" && condition.Lookup(cause).Needs == acl.Right{}
	recovered := !old.absent.IsZero() // while the token could still read it
	readable := status.Hidden == 0 || public || recovered || status.Scope != "" && status.Scope == old.scope
	partial := slices.ContainsFunc(status.Problems, func(p statusrpc.Problem) bool {
		return p.Cause == condition.Incomplete || p.Cause == condition.AwaitingRestore || p.Cause == cause && p.Count > len(p.Entries)
	})
	if cause == condition.StatusUnreadable {
		return !status.TokenUnchecked // during an outage, an agent also responds to a token that it would reject
	}
	return !partial && readable && status.Leader != "" && status.Leader == status.Source
}
