package dns

import (
	"slices"
	"time"
)

// recursorBackoff is the time for which a silent recursor is asked after the others. Then
// one query tries it again. All other queries still ask it last, until it has answered.
const recursorBackoff = 30 * time.Second

// maxRecursionTime is the time limit for all recursors together, because resolvers repeat
// a query after five seconds. A longer recursor_timeout has priority.
const maxRecursionTime = 5 * time.Second

// recursionTimeout returns how long one query may wait for n recursors.
func recursionTimeout(timeout time.Duration, n int) time.Duration {
	return min(timeout*time.Duration(n), max(timeout, maxRecursionTime))
}

// recursorHealth has the state of each recursor by its address.
type recursorHealth map[string]*recursorState

// recursorState is what is known about one recursor.
type recursorState struct {
	lastAnswer  time.Time
	silent      bool      // it has not answered since then
	silentSince time.Time // if silent
	retryAt     time.Time // if silent: when one query tries it first again
}

// order returns the recursors in the order in which to ask them. Silent ones come last.
// If retryAt of one has passed, this query tries it in its normal place.
func (s recursorHealth) order(addrs []string, now time.Time) []string {
	var first, last []string
	retried := false
	for _, addr := range addrs {
		r := s[addr]
		switch {
		case r == nil || !r.silent:
			first = append(first, addr)
		case !retried && !now.Before(r.retryAt):
			r.retryAt, retried = now.Add(recursorBackoff), true
			first = append(first, addr)
		default:
			last = append(last, addr)
		}
	}
	return append(first, last...)
}

// markAnswered records an answer of a recursor. It reports whether the recursor was
// silent before.
func (s recursorHealth) markAnswered(addr string, now time.Time) (changed bool) {
	r := s.state(addr)
	changed = r.silent
	r.lastAnswer, r.silent = now, false
	return changed
}

// markSilent records that a recursor has not answered a query that was sent at began. It
// reports whether the recursor was not silent before. If the recursor has answered
// another query since began, it is reachable, and only this question takes long.
func (s recursorHealth) markSilent(addr string, began, now time.Time) (changed bool) {
	r := s.state(addr)
	if r.lastAnswer.After(began) {
		return false
	}
	changed = !r.silent
	if changed {
		r.silentSince = now
	}
	r.silent, r.retryAt = true, now.Add(recursorBackoff)
	return changed
}

// recursorOutage is how long all recursors must stay silent before that is an error. One slow name or a restart takes less.
const recursorOutage = 10 * time.Second

// allDown reports whether no recursor has answered any query for recursorOutage.
func (s recursorHealth) allDown(addrs []string, now time.Time) bool {
	return !slices.ContainsFunc(addrs, func(addr string) bool {
		r := s[addr]
		return r == nil || !r.silent || now.Sub(r.silentSince) < recursorOutage
	})
}

func (s recursorHealth) state(addr string) *recursorState {
	if s[addr] == nil {
		s[addr] = &recursorState{}
	}
	return s[addr]
}

// keepOnly removes the state of all recursors that are not in addrs.
func (s recursorHealth) keepOnly(addrs []string) {
	for addr := range s {
		if !slices.Contains(addrs, addr) {
			delete(s, addr)
		}
	}
}
