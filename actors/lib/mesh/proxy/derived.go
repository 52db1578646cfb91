package proxy

import "sync"

// Derived caches values computed from the struct that embeds it, so that all proxies sharing that struct compute them once.
type Derived struct{ values sync.Map }

// Derive returns the cached result of build for a key. Concurrent callers may each run build, but all get the same result.
func Derive[K comparable, T any](d *Derived, key K, build func() T) T {
	if have, ok := d.values.Load(key); ok {
		return have.(T)
	}
	kept, _ := d.values.LoadOrStore(key, build())
	return kept.(T)
}
