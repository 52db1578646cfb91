package replica

import (
	"sync/atomic"
	"time"
)

// Contact records since when this replica may lack changes of the catalog. Any goroutine may use it.
type Contact struct {
	lost atomic.Int64 // in nanoseconds since 1970; 0: it lacks none
}

// Lost notes that the replica gets no changes since a time, unless it has lacked some before.
func (c *Contact) Lost(since time.Time) { c.lost.CompareAndSwap(0, since.UnixNano()) }

// Current notes that the replica has all changes.
func (c *Contact) Current() { c.lost.Store(0) }

// Age returns how old the replica may be.
func (c *Contact) Age() time.Duration {
	if lost := c.lost.Load(); lost != 0 {
		return max(0, time.Since(time.Unix(0, lost)))
	}
	return 0
}
