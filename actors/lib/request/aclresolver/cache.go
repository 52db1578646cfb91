package aclresolver

import (
	"sync"
	"sync/atomic"
)

const (
	// maxCached is how many values a cache holds. A server has one for each token in use.
	maxCached = 16 << 10
	// minSwept is the size up to which a cache is not swept.
	minSwept = 128
	// maxGrowth is the most that a cache grows between two sweeps, so that a large one is swept before it is full.
	maxGrowth = maxCached / 4
)

// cache is a map for any number of goroutines. Whenever it has doubled or grown by maxGrowth, it removes its obsolete values in the
// background. When it is full, it is emptied: what is in use comes back with the next requests.
type cache[K, V comparable] struct {
	obsolete func(K, V) bool

	values   sync.Map
	count    atomic.Int64
	added    atomic.Int64 // keys since the start
	kept     atomic.Int64 // by the last sweep
	sweeping atomic.Bool
}

func (c *cache[K, V]) get(key K) (value V, ok bool) {
	v, ok := c.values.Load(key)
	if !ok {
		return value, false
	}
	return v.(V), true
}

func (c *cache[K, V]) put(key K, value V) {
	if _, replaced := c.values.Swap(key, value); replaced {
		return
	}
	c.added.Add(1)
	n, kept := c.count.Add(1), c.kept.Load()
	switch {
	case n > maxCached:
		c.values.Clear()
		c.count.Store(0)
		c.kept.Store(0)
	case n > max(minSwept, kept+min(kept, maxGrowth)) && !c.sweeping.Swap(true):
		go c.sweep()
	}
}

func (c *cache[K, V]) sweep() {
	defer c.sweeping.Store(false)
	for key, value := range c.values.Range {
		if c.obsolete(key.(K), value.(V)) && c.values.CompareAndDelete(key, value) {
			c.count.Add(-1)
		}
	}
	c.kept.Store(c.count.Load())
}
