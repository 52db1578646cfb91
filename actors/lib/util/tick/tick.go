// Package tick makes the periodic timers of a process fire together.
//
// Waking an idle Go process costs more than most periodic work: the runtime starts several threads, and its monitor thread polls until
// they sleep again. Memberlist's tickers wake an agent anyway and cannot be moved, so the other timers adopt their phase. Each process has
// its own phase, so agents do not call the servers in step.
package tick

import (
	"sync/atomic"
	"time"
)

// The default intervals of the LAN pool's tickers.
const (
	probeStep    = time.Second
	snapshotStep = 500 * time.Millisecond
	gossipStep   = 200 * time.Millisecond
)

var process = phase{created: time.Now()}

// Start records that the LAN pool's tickers have just started. Until then, no delay is adjusted.
func Start() { process.start() }

// Align adjusts a periodic timer's delay by up to half a second, so that it ends on a tick. A timer that is set again when it fires keeps
// its period, if that is whole seconds or half a second. Do not use it for a timeout.
func Align(d time.Duration) time.Duration { return process.align(d) }

// AlignFine is like Align, but adjusts the delay by up to 100 ms.
func AlignFine(d time.Duration) time.Duration { return process.round(d, gossipStep) }

// phase ignores times before its creation. Those come from virtual clocks, which must not affect each other.
type phase struct {
	created time.Time
	origin  atomic.Pointer[time.Time]
}

func (p *phase) start() {
	if now := time.Now(); !now.Before(p.created) {
		p.origin.Store(&now)
	}
}

func (p *phase) align(d time.Duration) time.Duration {
	if d < probeStep {
		return p.round(d, snapshotStep)
	}
	return p.round(d, probeStep)
}

func (p *phase) round(d, step time.Duration) time.Duration {
	origin, now := p.origin.Load(), time.Now()
	if origin == nil || now.Before(p.created) || d < step || d > time.Hour { // a longer delay saves nothing, and could overflow
		return d
	}
	elapsed := now.Sub(*origin)
	return (elapsed + d).Round(step) - elapsed
}

// Elapsed returns the time between two ticks without their scheduling delays, for comparison with an interval.
func Elapsed(from, to time.Time) time.Duration { return to.Sub(from).Round(gossipStep / 2) }
