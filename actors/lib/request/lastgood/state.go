package lastgood

import (
	"time"

	"github.com/actor-consul/consul/actors/lib/util/wallclock"
)

// The limits of a Cache: the number of responses, and their memory in bytes.
const (
	maxEntries = 4096
	maxSize    = 16 << 20
)

// failureRecheck is the time after a failed request in which requests get the cached response immediately. It is the "failure
// recheck timer" of RFC 8767.
const failureRecheck = 5 * time.Second

// Policy says when a request accepts a cached response. A maximum of 0 is unlimited.
type Policy struct {
	UseCache bool // instead of asking a server, up to MaxAge
	MaxAge   time.Duration

	AllowStale bool // if no server responds, up to MaxStale
	MaxStale   time.Duration
}

// entries holds a Cache's responses, and the rules for their use.
type entries[K comparable, V any] struct {
	byKey map[K]*entry[V]
	size  int // bytes
}

type entry[V any] struct {
	value      V
	size       int
	fetchedAt  time.Time // when the response arrived
	failedAt   time.Time // when a request for a newer response last failed
	refreshing bool      // one request fetches a newer response, and the others use this one
}

// plan is how to serve a request.
type plan int

const (
	planFetch            plan = iota // wait for a new response
	planFetchOrCached                // wait for a new response, but use the cached one after FreshTimeout
	planCached                       // use the cached response
	planCachedAndRefresh             // use the cached response, and fetch a new one in the background
)

// plan decides how to serve a request. It also returns the cached response if the plan uses it.
func (e *entries[K, V]) plan(key K, p Policy, now time.Time) (plan, Response[V]) {
	entry := e.byKey[key]
	if entry == nil {
		return planFetch, Response[V]{}
	}
	cached := Response[V]{Value: entry.value, Cached: true, Age: wallclock.Between(entry.fetchedAt, now)}
	switch {
	case p.UseCache && (p.MaxAge <= 0 || cached.Age <= p.MaxAge):
		return planCached, cached
	case !p.AllowStale, p.MaxStale > 0 && cached.Age > p.MaxStale:
		return planFetch, Response[V]{}
	case entry.failedAt.IsZero() || now.Sub(entry.failedAt) > failureRecheck:
		return planFetchOrCached, cached
	case entry.refreshing:
		return planCached, cached
	default:
		entry.refreshing = true
		return planCachedAndRefresh, cached
	}
}

// put replaces a response. It only removes the old one if size is 0 or too large.
func (e *entries[K, V]) put(key K, value V, size int, now time.Time) {
	e.remove(key)
	if size == 0 || size > maxSize/4 {
		return
	}
	if e.byKey == nil {
		e.byKey = map[K]*entry[V]{}
	}
	for other := range e.byKey { // evicts random entries
		if len(e.byKey) < maxEntries && e.size+size <= maxSize {
			break
		}
		e.remove(other)
	}
	e.byKey[key] = &entry[V]{value: value, size: size, fetchedAt: now}
	e.size += size
}

// markFailed records that a request for a newer response has failed.
func (e *entries[K, V]) markFailed(key K, now time.Time) {
	if entry := e.byKey[key]; entry != nil {
		entry.failedAt, entry.refreshing = now, false
	}
}

func (e *entries[K, V]) remove(key K) {
	if entry := e.byKey[key]; entry != nil {
		e.size -= entry.size
		delete(e.byKey, key)
	}
}
