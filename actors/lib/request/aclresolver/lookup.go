package aclresolver

import (
	"context"
	"sync"
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/listener"
	"github.com/actor-consul/consul/actors/lib/util/wallclock"
)

// lookup is one query for a token. All requests with that token share it.
type lookup struct {
	done     chan struct{} // closed when the query has finished
	answered bool          // valid once done is closed
	stalled  func() bool   // the result of pingIfSlow, which runs at most once
}

// refresh updates a token unless it is fresh. It returns an error if the lookup has failed without an outage, so that neither the cached
// permissions nor the down policy may be used.
func (r *Resolver) refresh(secret string, t *remoteToken) error {
	t.mu.Lock()
	if t.rights != nil && t.options != r.options() { // the servers' default policy has changed
		t.rights = nil
	}
	if (t.rights != nil || t.missing != nil) && wallclock.Since(t.at) < fresh {
		t.mu.Unlock()
		return nil
	}
	if t.reading == nil {
		r.startLookup(secret, t, func() {})
	}
	l := t.reading
	deadline, needsOutage := r.fallback(t)
	t.mu.Unlock()

	stalled := needsOutage && l.stalled()
	if stalled {
		deadline = time.Now().Add(readTimeout)
	}
	answered := l.await(deadline)
	if stalled && !answered {
		return unchecked("a server that the lookup needs does not respond; try again")
	}
	return nil
}

// fallback returns when a request continues without the lookup's answer, and whether it may do so only during an outage. The caller
// holds the lock of t.
func (r *Resolver) fallback(t *remoteToken) (deadline time.Time, needsOutage bool) {
	policy, cached := r.cfg.Remote.DownPolicy, t.rights != nil
	if cached && (wallclock.Since(t.at) < r.cfg.Remote.TTL || policy == "async-cache") {
		return t.asked.Add(patience), false
	}
	needsOutage = t.missing == nil && time.Since(t.pending) < failoverTime // a missing token stays rejected anyway
	deleted := t.missing != nil && t.added > 0
	if deleted || cached && policy == "extend-cache" {
		return t.asked.Add(idleTokenWait), needsOutage
	}
	return time.Now().Add(readTimeout), needsOutage
}

// await reports whether a server has answered before the deadline.
func (l *lookup) await(deadline time.Time) bool {
	select {
	case <-l.done:
		return l.answered
	case <-time.After(time.Until(deadline)):
		return false
	}
}

// startLookup resolves a token in the background, and then calls finished. The caller holds the lock of t.
func (r *Resolver) startLookup(secret string, t *remoteToken, finished func()) {
	began := time.Now()
	if t.pending.IsZero() || began.Sub(t.asked) > 2*failoverTime { // an old failure says nothing about the servers now
		t.pending = began
	}
	running, cancel := context.WithCancel(context.Background())
	l := &lookup{done: make(chan struct{}), stalled: sync.OnceValue(func() bool { return r.pingIfSlow(running, began) })}
	t.reading, t.asked = l, began
	go func() {
		listener.GrowStack[listener.Stack16KiB]()
		l.answered = r.readRemote(secret, t)
		cancel()
		finished()
		close(l.done)
	}()
}

// pingIfSlow distinguishes one hung server from an outage: it reports whether a lookup is slow although the datacenter responds.
func (r *Resolver) pingIfSlow(running context.Context, began time.Time) bool {
	if r.cfg.Remote.Responds == nil {
		return false
	}
	ctx, cancel := context.WithTimeout(running, idleTokenWait)
	defer cancel()
	datacenter := ""
	if source := r.tokenSource.Load(); source != nil {
		datacenter = *source
	}
	slow := wallclock.Pause(ctx, patience-time.Since(began))
	return slow && r.cfg.Remote.Responds(ctx, datacenter)
}
