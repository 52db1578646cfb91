// Package lastgood keeps the last good responses of other servers. They are used while those servers do not respond in time
// (serve-stale, RFC 8767), for DNS queries and for HTTP reads with ?cached.
package lastgood

import (
	"fmt"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/panics"
)

// FreshTimeout is how long a request waits for a new response if there is a cached one. It is shorter than any resolver's timeout.
const FreshTimeout = 2 * time.Second

// A Cache holds one response for each key. It is safe for concurrent use, and must not be copied.
type Cache[K comparable, V any] struct {
	// Size returns a response's memory in bytes, or 0 if it is not worth keeping. Required.
	Size func(K, V) int
	// Final reports whether an error is the servers' response. It removes the cached one. Required.
	Final func(error) bool
	// Logger receives panics. Optional.
	Logger *zap.Logger

	mu      sync.Mutex
	entries entries[K, V]
}

// A Response is new or cached. Callers share its value.
type Response[V any] struct {
	Value  V
	Cached bool
	Age    time.Duration
}

// Get returns a new response or a cached one. fetch sends the request, and blocks. If background is true, there is a cached
// response to fall back on, and fetch may outlive Get.
func (c *Cache[K, V]) Get(key K, policy Policy, fetch func(background bool) (V, error)) (Response[V], error) {
	c.mu.Lock()
	plan, cached := c.entries.plan(key, policy, time.Now())
	c.mu.Unlock()
	switch plan {
	case planCached:
		return cached, nil
	case planFetch: // with nothing to fall back on, the request needs no second goroutine
		f := c.fetch(key, func() (V, error) { return fetch(false) })
		return Response[V]{Value: f.value}, f.err
	}
	done := make(chan fetched[V], 1)
	go func() { done <- c.fetch(key, func() (V, error) { return fetch(true) }) }()
	var timeout <-chan time.Time
	switch plan {
	case planCachedAndRefresh:
		return cached, nil
	case planFetchOrCached:
		timeout = time.After(FreshTimeout)
	}
	select {
	case f := <-done:
		if f.err == nil || c.Final(f.err) {
			return Response[V]{Value: f.value}, f.err
		}
	case <-timeout:
		c.mu.Lock()
		c.entries.markFailed(key, time.Now())
		c.mu.Unlock()
	}
	return cached, nil
}

// fetched is the outcome of a request.
type fetched[V any] struct {
	value V
	err   error
}

// fetch sends a request and records its outcome. If the request panics, only it fails.
func (c *Cache[K, V]) fetch(key K, request func() (V, error)) (f fetched[V]) {
	defer func() {
		if reason := recover(); reason != nil {
			panics.Log(c.Logger, "a request to a server panicked", reason)
			f.err = fmt.Errorf("the request failed: %v", reason)
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		switch {
		case f.err == nil:
			c.entries.put(key, f.value, c.Size(key, f.value), time.Now())
		case c.Final(f.err):
			c.entries.remove(key)
		default:
			c.entries.markFailed(key, time.Now())
		}
	}()
	f.value, f.err = request()
	return f
}
