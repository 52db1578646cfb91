package listener

import "sync/atomic"

// Counter counts the requests that a listener has served, across its restarts. A nil Counter counts nothing.
type Counter struct{ n atomic.Int64 }

// Count counts one request.
func (c *Counter) Count() {
	if c != nil {
		c.n.Add(1)
	}
}

// Load returns the number of requests.
func (c *Counter) Load() int64 { return c.n.Load() }
