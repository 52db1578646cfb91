package model

import "time"

// period records since when a condition has held. In the zero value, it does not hold.
type period struct {
	holds bool
	since time.Duration
}

// update returns the period after the condition was evaluated at a time.
func (p period) update(now time.Duration, holds bool) period {
	if holds == p.holds {
		return p
	}
	return period{holds, now}
}

// lasted reports whether the condition has held for at least a duration.
func (p period) lasted(now, least time.Duration) bool { return p.holds && now-p.since >= least }
