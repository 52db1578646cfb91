package fair

import (
	"math"
	"sync"
	"time"
)

// Rate is a token bucket whose refill is divided among its callers. Each request takes a unit of the burst, and the units are
// returned to the callers in rotation. A caller that stays below an equal share of the rate is therefore not rejected. Every second
// unit goes to the urgent callers, if they hold any.
type Rate struct {
	perSecond float64

	mu       sync.Mutex
	shares   shares
	holders  [2][]Caller // in the order of their next refill: ordinary callers, urgent callers
	next     int         // index into holders
	credit   float64     // units that are due but not yet returned
	refilled time.Time
}

// NewRate returns a Rate with its whole burst available. If previous has the same settings, it is returned instead, so that a reload
// allows no extra burst. A rate of zero or less means no limit, for which the result is nil.
func NewRate(perSecond, burst float64, previous *Rate) *Rate {
	limit := int(max(1, min(burst, math.MaxInt32/8)))
	switch {
	case perSecond <= 0 || perSecond > math.MaxInt32:
		return nil
	case previous != nil && previous.perSecond == perSecond && previous.shares.common.limit == limit:
		return previous
	}
	return &Rate{perSecond: perSecond, shares: newShares(limit), refilled: time.Now()}
}

// Allow counts a request, and returns false if the caller exceeds its share of the rate.
func (r *Rate) Allow(c Caller) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.refill(time.Now())
	if !r.shares.take(c) {
		return false
	}
	if r.shares.held(c) == 1 {
		queue := &r.holders[0]
		if c.Urgent {
			queue = &r.holders[1]
		}
		*queue = append(*queue, c)
	}
	return true
}

func (r *Rate) refill(now time.Time) {
	r.credit = min(r.credit+now.Sub(r.refilled).Seconds()*r.perSecond, float64(r.shares.used()))
	r.refilled = now
	for ; r.credit >= 1; r.credit-- {
		if len(r.holders[1-r.next]) > 0 {
			r.next = 1 - r.next
		}
		queue := &r.holders[r.next]
		c := (*queue)[0]
		r.shares.release(c)
		if *queue = (*queue)[1:]; r.shares.held(c) > 0 {
			*queue = append(*queue, c)
		}
	}
}
