// Package throttle rate-limits log lines that would otherwise be written again and again,
// such as those about what clients do wrong.
//
// Lines is the rule and takes the time as an argument; an actor uses it as it is. Shared
// is the same for goroutines. Both only decide: the caller writes the line.
package throttle

import (
	"sync"
	"time"
)

// Shared is Lines for use by many goroutines.
type Shared[K comparable] struct {
	mu    sync.Mutex
	lines Lines[K]
}

// Share returns Lines that many goroutines may use.
func Share[K comparable](lines Lines[K]) *Shared[K] { return &Shared[K]{lines: lines} }

// Allow is Lines.Allow at this moment.
func (s *Shared[K]) Allow(key K) (suppressed int, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.lines.Allow(key, time.Now())
}
