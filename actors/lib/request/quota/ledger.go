package quota

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages"
)

const (
	// essentialHeadroom is how far logins and node updates may exceed the cap on the whole state.
	essentialHeadroom = 16 << 20
	// idleTimeout is how long a Ledger keeps its totals without a write. They refer to an old version of the state, which a former
	// leader must not keep in memory.
	idleTimeout = 10 * time.Minute
)

// Ledger admits writes at the leader. It counts the state once, and then only the differences between its versions. The zero
// value is ready for concurrent use.
type Ledger struct {
	mu      sync.Mutex // protects all fields
	cfg     *messages.Quotas
	rules   rules
	counted state.Contents
	used    amounts // in counted
	idle    *time.Timer

	reserved amounts          // the growth of the writes in flight
	writers  map[objectID]int // how many of them edit an object, or exclusive
	released chan struct{}    // closed when one of them finishes

	rejected map[scope]rejection
}

// exclusive marks the objects of a write that fits only because it also frees space. Concurrent writes must not use the same space.
const exclusive = -1

// Admit checks the body of a log entry against the size limits and quotas, and may truncate check outputs in it. If the decision
// depends on writes in flight, it waits for them. Unless release is nil, the caller must call it once the entry has been applied or
// has failed. cfg is immutable, and a different pointer causes a recount.
func (l *Ledger) Admit(ctx context.Context, cfg *messages.Quotas, view func() *state.View, body any) (release func(), err error) {
	if err := limitSizes(view(), body); err != nil || cfg.StateMaxBytes == 0 && len(cfg.KV)+len(cfg.Services) == 0 {
		return nil, err
	}
	for {
		release, wait, err := l.reserve(cfg, view, body)
		if err != nil && truncateOutputs(body, freeOutput) {
			continue
		}
		if wait == nil {
			l.recordRejection(err)
			return release, err
		}
		select {
		case <-wait:
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
}

// reserve admits a write, rejects it, or returns a channel that is closed when it can try again.
func (l *Ledger) reserve(cfg *messages.Quotas, view func() *state.View, body any) (release func(), wait <-chan struct{}, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	p := planOf(view(), body)
	l.update(cfg, p.view)
	net, gross := amounts{}, amounts{}
	for _, e := range p.edits {
		one := amounts{}
		l.rules.replace(one, e.before, e.after)
		for s, a := range one {
			net.add(s, a)
			gross.add(s, amount{max(a.bytes, 0), max(a.count, 0)})
		}
	}
	if err := l.check(p, net, nil); err != nil {
		return nil, nil, &exceededError{err, net}
	}
	tight := l.check(p, gross, l.reserved) != nil
	if tight && l.check(p, net, l.reserved) != nil {
		return nil, l.released, nil
	}
	for id := range p.edits {
		if n := l.writers[id]; n == exclusive || tight && n > 0 {
			return nil, l.released, nil
		}
	}
	for id := range p.edits {
		if l.writers[id]++; tight {
			l.writers[id] = exclusive
		}
	}
	for s, a := range gross {
		l.reserved.add(s, a)
	}
	return func() { l.release(p, gross) }, nil, nil
}

// check returns the error for the first quota, in a fixed order, that growth would exceed.
func (l *Ledger) check(p *plan, growth, reserved amounts) error {
	byName := func(a, b scope) int { return cmp.Or(cmp.Compare(a.kind, b.kind), cmp.Compare(a.name, b.name)) }
	for _, s := range slices.SortedFunc(maps.Keys(growth), byName) {
		var headroom int64
		if p.essential {
			headroom = essentialHeadroom
		}
		if err := l.rules.check(s, l.used[s].plus(reserved[s]), growth[s], headroom); err != nil {
			return err
		}
	}
	return nil
}

func (l *Ledger) release(p *plan, reserved amounts) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for id := range p.edits {
		if l.writers[id]--; l.writers[id] <= 0 {
			delete(l.writers, id)
		}
	}
	for s, a := range reserved {
		l.reserved.add(s, a.negated())
	}
	close(l.released)
	l.released = make(chan struct{})
}

// update brings the totals up to date. It also works across a snapshot restore, where every object differs.
func (l *Ledger) update(cfg *messages.Quotas, view *state.View) {
	if l.idle == nil {
		l.reserved, l.writers, l.released = amounts{}, map[objectID]int{}, make(chan struct{})
		l.rejected = map[scope]rejection{}
		l.idle = time.AfterFunc(idleTimeout, l.forget)
	}
	l.idle.Reset(idleTimeout)
	if l.cfg != cfg {
		l.cfg, l.rules, l.counted, l.used = cfg, newRules(cfg), state.Contents{}, amounts{}
	}
	now := view.Contents()
	for before, after := range l.counted.Diff(now) {
		l.rules.replace(l.used, before, after)
	}
	l.counted = now
}

func (l *Ledger) forget() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.cfg, l.counted, l.used = nil, state.Contents{}, nil
}
