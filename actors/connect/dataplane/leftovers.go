package dataplane

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/actor-consul/consul/actors/connect/dataplane/traffic"
	"github.com/actor-consul/consul/actors/lib/actorkit/mailbox"
)

// Connections create metrics, pools and clients on first use. This file removes them once the plan no longer has their upstream,
// target or listener, and their traffic has ended. The traffic figures are separate: the meter evicts a pair after reporting it.

const (
	sweepInterval = 2 * time.Second
	// leftoverRetention lets Prometheus scrape the final counts at its default interval.
	leftoverRetention = time.Minute
)

// sweepDue tells the actor to remove leftovers.
type sweepDue struct{}

// leftovers tracks the table entries that the plan does not need.
type leftovers struct {
	timer     mailbox.Timer     // for the next sweep
	idleSince map[any]time.Time // by the entry's value
}

func (l *leftovers) schedule(ctx actor.Context) {
	if !l.timer.Pending() {
		l.timer.Set(ctx, sweepInterval, &sweepDue{})
	}
}

// usage records whether a table entry has been looked up between two sweeps.
type usage struct{ marked atomic.Bool }

func (u *usage) mark() {
	if !u.marked.Load() { // a load is much cheaper than a store
		u.marked.Store(true)
	}
}

func (u *usage) take() bool { return u.marked.Swap(false) }

// sweeper is one pass over the tables.
type sweeper struct {
	now        time.Time
	last, next map[any]time.Time
}

// expire removes the entries that are not needed, and have not been busy for some time.
func expire[K comparable, V any](s sweeper, table *sync.Map, needed func(K) bool, after time.Duration, busy func(V) bool, release func(V)) {
	for key, value := range table.Range {
		switch since, known := s.last[value]; {
		case needed(key.(K)):
		case busy != nil && busy(value.(V)), !known:
			s.next[value] = s.now
		case s.now.Sub(since) < after:
			s.next[value] = since
		default:
			release(value.(V)) // first, or it could unregister the metrics of a successor
			table.CompareAndDelete(key, value)
		}
	}
}

// sweep removes the leftovers that have expired, and reports whether others remain.
func (p *sidecar) sweep(now time.Time) bool {
	plan := p.active.Load()
	authz, files := map[string][]*traffic.Target{}, map[[3]string]bool{}
	for _, t := range plan.AllTargets() {
		key := (&authzEndpoint{target: t}).key()
		authz[key] = append(authz[key], t)
		if t.External != nil {
			files[[3]string{t.External.Link.CAFile, t.External.Link.CertFile, t.External.Link.KeyFile}] = true
		}
	}
	hasInstance := func(key authzClientKey) bool {
		return key.service == new(authzEndpoint).key() ||
			slices.ContainsFunc(authz[key.service], func(t *traffic.Target) bool { return slices.Contains(t.Pool.Addresses(), key.address) })
	}
	s := sweeper{now, p.leftovers.idleSince, map[any]time.Time{}}
	expire(s, &p.targets.byKey, memberOf(poolKeys(plan.Plan)), sweepInterval, (*connPool).busy, func(c *connPool) { go c.close() }) // closing TLS can block
	expire(s, &p.authz.byKey, hasInstance, leftoverRetention, nil, func(c *authzClient) { go c.Close() })
	expire(s, &p.files, memberOf(files), 0, nil, func(*externalTLSFiles) {})
	expire(s, &p.stats.sets, memberOf(p.stats.keysOf(plan.Plan)), leftoverRetention, (*statSet).busy, (*statSet).unregister)
	p.leftovers.idleSince = s.next
	return len(s.next) > 0
}

func memberOf[K comparable](set map[K]bool) func(K) bool { return func(key K) bool { return set[key] } }
