package clusterstats

import "time"

// A request is abandoned if its client gives up before the response's headers. Envoy has no counter for that, but two upper bounds:
//
//	unanswered = abandoned + requests that are still waiting
//	aborted    = abandoned + responses that the client left early, such as streams + responses discarded for a retry
//
// Waiting requests are active, so unanswered requests beyond the active ones are certainly abandoned. The others are ambiguous,
// because open streams are also active.

func (v Values) unanswered() float64 { return v.Routed() - v[Retries] - v[Responses] }

func (v Values) aborted() float64 { return max(v[Resets]+v[Canceled]-v[Timeouts], 0) }

func (v Values) abortedByClient() float64 { return max(v.aborted()-v[Retries], 0) }

// Abandoned returns the number of abandoned requests in a period that is much longer than a request waits.
func (v Values) Abandoned() float64 {
	return max(min(v.aborted(), v.unanswered()-v[Active]), min(v.abortedByClient(), v.unanswered()), 0)
}

// responseWait exceeds the default request timeout, after which a waiting request has a response.
const responseWait = 16 * time.Second

// Tracker counts abandoned requests over consecutive short periods, where a request may begin in one and end in another. The zero
// value is ready.
type Tracker struct {
	unanswered, aborted, abortedByClient float64 // not yet counted or explained
	active                               float64

	ambiguous float64 // these count as abandoned unless responses arrive before the deadline
	deadline  time.Time
}

// Next records a period, and returns the number of requests that have turned out to be abandoned.
func (t *Tracker) Next(v Values, now time.Time) float64 {
	last := *t
	t.unanswered, t.active = t.unanswered+v.unanswered(), v[Active]
	t.aborted = max(min(t.aborted+v.aborted(), t.unanswered), 0)
	t.abortedByClient = min(t.abortedByClient+v.abortedByClient(), t.aborted)
	t.ambiguous = min(t.ambiguous, t.abortedByClient)

	surplus := t.unanswered - t.active
	if v[Responses] > 0 { // Envoy does not read its stats atomically, so two periods must agree
		surplus = min(surplus, last.unanswered-last.active)
	}
	abandoned := max(min(t.aborted, surplus), 0)
	if !now.Before(t.deadline) {
		abandoned = max(abandoned, t.ambiguous)
	}

	// A lost report, or a response from a filter, leaves a surplus or deficit that must not affect later requests.
	deficit := min(max(t.unanswered+t.active, last.unanswered+last.active), 0)
	t.unanswered -= max(abandoned, surplus) + deficit
	t.aborted, t.abortedByClient = t.aborted-abandoned, max(t.abortedByClient-abandoned, 0)
	if t.ambiguous -= abandoned; t.ambiguous <= 0 {
		t.ambiguous, t.deadline = t.abortedByClient, now.Add(responseWait)
	}
	return abandoned
}
