package messages

import "sync/atomic"

// Published holds the newest version of an immutable value. Its owner replaces the
// value; any goroutine may read it, in a few nanoseconds and without blocking. A
// value that was loaded never changes.
type Published[T any] struct {
	p atomic.Pointer[T]
}

// Publish replaces the value. Only the owner calls it, and v must not change
// afterwards.
func (c *Published[T]) Publish(v *T) { c.p.Store(v) }

// Load returns the newest value, or nil if none has been published yet. c is nil if the agent lacks the owner.
func (c *Published[T]) Load() *T {
	if c == nil {
		return nil
	}
	return c.p.Load()
}
