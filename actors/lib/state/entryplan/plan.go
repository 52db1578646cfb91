// Package entryplan finds a sequence of writes that turns one set of config entries into another, for replication and `consul apply`.
//
// The log has no transaction for config entries, and every server validates each write against the other entries. The planner therefore
// tries ordinary writes in a sandbox. holds.go keeps the sequence from allowing too much, and rebuild.go resolves entries that block each
// other.
package entryplan

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

// Options selects the rules that each write must pass.
type Options struct {
	WithConsul bool // see wire.ConfigEntryRequest
	// AsClient is for a target that no server has validated, and for writes through the API of any version. No write may then break a
	// discovery chain, or lift a rule that the local entries enforce.
	AsClient bool
}

// Plan is a sequence of writes that the state accepts in this order.
type Plan struct {
	Writes  []*wire.ConfigEntryRequest
	Reached Set   // the entries after the writes
	Err     error // a *Rejection if the writes do not reach the target
}

// Rejection is the reason why a plan does not reach its target.
type Rejection struct {
	Key     Key // the first entry that the state rejects
	Err     error
	Blocked int // the number of entries that still differ from the target
}

// Error implements error.
func (r *Rejection) Error() string {
	return fmt.Sprintf("this datacenter rejected %s: %v (blocked entries: %d)", r.Key, r.Err, r.Blocked)
}

// Unwrap returns the state's error.
func (r *Rejection) Unwrap() error { return r.Err }

// New returns the writes that turn the local entries of a view into the target.
func New(view *state.View, local, target Set, o Options) Plan {
	if o.AsClient && holdsMeshEntry(local, target) {
		plan := New(view, local, target.With(Set{meshKey: allowingPermissive(target[meshKey])}), o)
		if plan.Err == nil {
			plan.Writes = append(plan.Writes, &wire.ConfigEntryRequest{Op: wire.ConfigEntryUpsert, Entry: target[meshKey]})
			plan.Reached = plan.Reached.With(Set{meshKey: target[meshKey]})
		}
		return plan
	}
	target = withReachableIDs(local, target)
	changes := local.ChangesTo(target)
	if len(changes) == 0 {
		return Plan{Reached: local}
	}
	for key := range target {
		// Later comparisons of an unchanged entry then compare only pointers. Ingress gateways keep the target's indexes, for rebuild.
		if changes[key] == nil && key.Kind != api.IngressGateway {
			target[key] = local[key]
		}
	}
	var direct *planner
	for rebuilt := (scope{}); ; {
		p := &planner{Options: o, sandbox: view.ConfigSandbox(), current: maps.Clone(local), errs: map[Key]error{}}
		if o.AsClient {
			p.target, p.listeners = target, target.MismatchedListeners()
		}
		blocked := p.run(local, target, rebuilt)
		if len(blocked) == 0 {
			return Plan{Writes: p.writes, Reached: p.current}
		}
		direct = cmp.Or(direct, p)
		if !rebuilt.grow(blocked, local, target) { // never take entries apart if they cannot be put together again
			return Plan{Writes: direct.writes, Reached: direct.current, Err: direct.rejection(target)}
		}
	}
}

// planner records the writes that its sandbox accepts.
type planner struct {
	Options
	sandbox *state.ConfigSandbox
	current Set
	writes  []*wire.ConfigEntryRequest
	errs    map[Key]error // the latest rejection of each entry

	// With AsClient, a service stays TCP until the target's TCP listeners for it are written.
	target    Set
	listeners map[Key][]Key
}

// run plans the writes from the local entries to the target, and returns the changes that remain blocked. The routing of the services in
// rebuilt is taken apart first.
func (p *planner) run(local, target Set, rebuilt scope) (blocked Set) {
	h := holdsFor(local, target, rebuilt)
	p.apply(h.first)
	held := target.With(h.defaults).With(h.intentions)
	if len(rebuilt) > 0 {
		p.rebuild(held, rebuilt)
	}
	p.reach(held)
	blocked = p.reach(target.With(h.defaults))
	// A default stays held while an entry that would override it is blocked.
	if blocked.Has(api.ServiceIntentions) && h.holds(wildcardKey) || blocked.Has(api.ServiceDefaults) && h.holds(proxyDefaultsKey) {
		return blocked
	}
	return p.reach(target)
}

// reach writes what differs from a set of entries, and returns the changes that remain blocked.
func (p *planner) reach(target Set) Set { return p.apply(p.current.ChangesTo(target)) }

// apply writes changes, and retries the rejected writes until a pass makes no progress. It returns the changes that remain blocked.
func (p *planner) apply(changes Set) Set {
	pending, blocked := changes.Ordered(), maps.Clone(changes)
	for before := -1; len(pending) != before; {
		before = len(pending)
		pending = slices.DeleteFunc(pending, func(key Key) bool {
			done := p.write(key, changes[key])
			if done {
				delete(blocked, key)
			}
			return done
		})
		slices.Reverse(pending) // a chain of entries in the wrong order then takes two passes, not one for each entry
	}
	return blocked
}

// write writes or deletes one entry, with the detours that the state's rules about its previous value require.
func (p *planner) write(key Key, e wire.ConfigEntry) bool {
	if Same(p.current[key], e) {
		return true
	}
	for _, step := range releaseIDs(p.current[key], e) {
		p.put(key, step)
	}
	if p.AsClient || !isPermissive(e) || isPermissive(p.current[key]) || allowsPermissive(p.current) {
		return p.put(key, e)
	}
	// The primary datacenter enabled permissive mode while its mesh entry allowed that. The flag only guards writes, and clients' writes go to
	// the primary datacenter, so setting it here for a moment allows nothing.
	was, planned := p.current[meshKey], len(p.writes)
	p.put(meshKey, allowingPermissive(was))
	done := p.put(key, e)
	p.put(meshKey, was)
	if !done {
		p.writes = p.writes[:planned]
	}
	return done
}

// put tries one write in the sandbox, and records it if it is accepted.
func (p *planner) put(key Key, e wire.ConfigEntry) bool {
	r := &wire.ConfigEntryRequest{Op: wire.ConfigEntryUpsert, Entry: e, WithConsul: p.WithConsul}
	if e == nil {
		r.Op, r.Entry = wire.ConfigEntryDelete, p.current[key]
	}
	if err := p.try(r); err != nil {
		p.errs[key] = err
		return false
	}
	p.writes = append(p.writes, r)
	if p.current[key] = e; e == nil {
		delete(p.current, key)
	}
	return true
}

func (p *planner) try(r *wire.ConfigEntryRequest) error {
	for _, gateway := range p.listeners[KeyOf(r.Entry.GetKind(), r.Entry.GetName())] {
		if !Same(p.current[gateway], p.target[gateway]) {
			return fmt.Errorf("%s has a TCP listener for this service", gateway)
		}
	}
	if p.AsClient {
		// Only Consul's rules reject a proxy-defaults entry that breaks a chain. While all chains are valid, both sets of rules agree.
		if err := p.sandbox.View().AdmitConfigEntry(r, p.WithConsul || r.Entry.GetKind() == api.ProxyDefaults); err != nil {
			return err
		}
	}
	return p.sandbox.Apply(r)
}

// rejection returns the error for the entries that still differ from the target.
func (p *planner) rejection(target Set) error {
	blocked := p.current.ChangesTo(target).Ordered()
	first := blocked[max(0, slices.IndexFunc(blocked, func(key Key) bool { return p.errs[key] != nil }))]
	return &Rejection{Key: first, Err: p.errs[first], Blocked: len(blocked)}
}
