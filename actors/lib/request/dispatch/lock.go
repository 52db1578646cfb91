package dispatch

import (
	"slices"
	"sync"

	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

// locking serializes lock acquisitions on the leader: one request at a time for each key.
//
// An invalidated session releases its locks, and no client may acquire them during the lock delay, because the former holder may not know
// yet. The leader checks the delay before it proposes the log entry: the entry has no field for what was checked, and each server has its
// own clock. Without serialization, another client could acquire the lock and lose its session after the check but before the entry is
// applied, and the entry would bypass the delay.
type locking struct {
	mu   sync.Mutex
	keys map[string]chan struct{} // closed when the request for the key has ended
}

// enter reserves the keys for a request. If one is already reserved, it returns a channel that is closed when the request can retry.
// Otherwise the caller must call leave once its log entry is applied.
func (l *locking) enter(keys []string) (leave func(), wait <-chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, key := range keys {
		if taken := l.keys[key]; taken != nil {
			return nil, taken
		}
	}
	if l.keys == nil {
		l.keys = map[string]chan struct{}{}
	}
	done := make(chan struct{})
	for _, key := range keys {
		l.keys[key] = done
	}
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		for _, key := range keys {
			delete(l.keys, key)
		}
		close(done)
	}, nil
}

// keysToLock returns the keys whose locks a request acquires.
func keysToLock(args wire.Request) (keys []string) {
	switch args := args.(type) {
	case *wire.KVSRequest:
		if args.Op == wire.KVLock {
			keys = append(keys, args.DirEnt.Key)
		}
	case *wire.TxnRequest:
		for _, op := range args.Ops {
			if op != nil && op.KV != nil && op.KV.Verb == wire.KVLock {
				keys = append(keys, op.KV.DirEnt.Key)
			}
		}
	}
	return keys
}

// sameHolders reports whether each key is locked by the same session, or by none, in both views.
func sameHolders(a, b *state.View, keys []string) bool {
	return !slices.ContainsFunc(keys, func(key string) bool { return a.LockHolder(key) != b.LockHolder(key) })
}
