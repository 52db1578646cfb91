package replication

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/configentry"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// The log has no transaction for config entries, and every server validates each write against the other entries. Replication therefore
// plans a sequence of ordinary writes in a sandbox. state_entries_holds.go keeps that sequence from allowing too much, and
// state_entries_rebuild.go resolves entries that block each other.

// entryKey identifies a config entry. The name is in lower case, because the state ignores case.
type entryKey struct{ kind, name string }

func keyOf(kind, name string) entryKey { return entryKey{kind, identity.Fold(name)} }

// String implements fmt.Stringer.
func (k entryKey) String() string { return k.kind + "/" + k.name }

// entrySet is a set of config entries. In a set of changes, a nil value is a deletion.
type entrySet map[entryKey]wire.ConfigEntry

// entriesOf returns the entries that have one of the kinds.
func entriesOf(entries []wire.ConfigEntry, kinds []string) entrySet {
	set := make(entrySet, len(entries))
	for _, e := range entries {
		if slices.Contains(kinds, e.GetKind()) {
			set[keyOf(e.GetKind(), e.GetName())] = e
		}
	}
	return set
}

// find returns an entry with the type of its kind, or nil.
func find[E wire.ConfigEntry](set entrySet, key entryKey) E {
	e, _ := wire.PlainEntry(set[key]).(E)
	return e
}

// edited returns a shallow copy of an entry after edit has changed it.
func edited[E wire.ConfigEntry](original wire.ConfigEntry, edit func(E)) wire.ConfigEntry {
	e := wire.EntryContent(original)
	edit(wire.PlainEntry(e).(E))
	return e
}

// with returns the set after some changes.
func (s entrySet) with(changes entrySet) entrySet {
	result := maps.Clone(s)
	maps.Copy(result, changes)
	maps.DeleteFunc(result, func(_ entryKey, e wire.ConfigEntry) bool { return e == nil })
	return result
}

// changesTo returns the changes that turn the set into the target. It compares content: indexes repeat after a restore.
func (s entrySet) changesTo(target entrySet) entrySet {
	changes := entrySet{}
	for key := range s {
		if target[key] == nil {
			changes[key] = nil
		}
	}
	for key, e := range target {
		if !sameEntry(s[key], e) {
			changes[key] = e
		}
	}
	return changes
}

// has reports whether the set has an entry of the kind.
func (s entrySet) has(kind string) bool {
	for key := range s {
		if key.kind == kind {
			return true
		}
	}
	return false
}

// ordered returns the keys of a set of changes in the order that most likely succeeds: deletions, the mesh entry, and then the order in
// which the primary datacenter accepted the entries.
func (s entrySet) ordered() []entryKey {
	position := func(key entryKey) uint64 {
		switch {
		case s[key] == nil:
			return 0
		case key == meshKey:
			return 1
		default:
			return s[key].GetModifyIndex() + 2
		}
	}
	return slices.SortedFunc(maps.Keys(s), func(a, b entryKey) int {
		return cmp.Or(cmp.Compare(position(a), position(b)), cmp.Compare(a.kind, b.kind), cmp.Compare(a.name, b.name))
	})
}

// sameEntry reports whether two config entries, which may be nil, differ at most in their indexes.
func sameEntry(a, b wire.ConfigEntry) bool {
	if a == nil || b == nil || a == b {
		return a == b
	}
	return reflect.DeepEqual(wire.EntryContent(a), wire.EntryContent(b))
}

// entryPlan is a sequence of writes that the state accepts in this order.
type entryPlan struct {
	writes []*wire.ConfigEntryRequest
	losses losses
	err    error // why the writes do not reach the target; nil if they do
}

// planEntries returns the writes that turn the local entries of a view into the target.
func planEntries(view *state.View, local, target entrySet, withConsul bool) entryPlan {
	target = withReachableIDs(local, target)
	changes := local.changesTo(target)
	if len(changes) == 0 {
		return entryPlan{}
	}
	for key := range target {
		// Later comparisons of an unchanged entry then compare only pointers. Ingress gateways keep the primary's indexes, for rebuild.
		if changes[key] == nil && key.kind != api.IngressGateway {
			target[key] = local[key]
		}
	}
	var direct *planner
	for rebuilt := (scope{}); ; {
		p := &planner{sandbox: view.ConfigSandbox(), current: maps.Clone(local), errs: map[entryKey]error{}, withConsul: withConsul}
		blocked := p.run(local, target, rebuilt)
		if len(blocked) == 0 {
			return entryPlan{writes: p.writes, losses: lostEntries(local, p.current)}
		}
		direct = cmp.Or(direct, p)
		if !rebuilt.grow(blocked, local, target) { // never take entries apart if they cannot be put together again
			return entryPlan{writes: direct.writes, losses: lostEntries(local, direct.current), err: direct.rejection(target)}
		}
	}
}

func lostEntries(before, after entrySet) (l losses) {
	for key, e := range before.changesTo(after) {
		if before[key] != nil {
			l.add(key.String(), e == nil)
		}
	}
	return l
}

// planner records the writes that its sandbox accepts.
type planner struct {
	sandbox *state.ConfigSandbox
	current entrySet
	writes  []*wire.ConfigEntryRequest
	errs    map[entryKey]error // the latest rejection of each entry

	withConsul bool // see wire.ConfigEntryRequest
}

// run plans the way from the local entries to the target, and returns the changes that remain blocked. The routing of the services in
// rebuilt is taken apart first.
func (p *planner) run(local, target entrySet, rebuilt scope) (blocked entrySet) {
	h := holdsFor(local, target, rebuilt)
	p.apply(h.first)
	held := target.with(h.defaults).with(h.intentions)
	if len(rebuilt) > 0 {
		p.rebuild(held, rebuilt)
	}
	p.reach(held)
	blocked = p.reach(target.with(h.defaults))
	// A default stays held while an entry that would override it is blocked.
	if blocked.has(api.ServiceIntentions) && h.holds(wildcardKey) || blocked.has(api.ServiceDefaults) && h.holds(proxyDefaultsKey) {
		return blocked
	}
	return p.reach(target)
}

// reach writes what differs from a set of entries, and returns the changes that remain blocked.
func (p *planner) reach(target entrySet) entrySet { return p.apply(p.current.changesTo(target)) }

// apply writes changes, and retries the rejected ones for as long as another one succeeds. It returns those that remain blocked.
func (p *planner) apply(changes entrySet) entrySet {
	pending, blocked := changes.ordered(), maps.Clone(changes)
	for before := -1; len(pending) != before; {
		before = len(pending)
		pending = slices.DeleteFunc(pending, func(key entryKey) bool {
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
func (p *planner) write(key entryKey, e wire.ConfigEntry) bool {
	if sameEntry(p.current[key], e) {
		return true
	}
	for _, step := range releaseIDs(p.current[key], e) {
		p.put(key, step)
	}
	mesh := find[*api.MeshConfigEntry](p.current, meshKey)
	if !isPermissive(e) || isPermissive(p.current[key]) || mesh != nil && mesh.AllowEnablingPermissiveMutualTLS {
		return p.put(key, e)
	}
	// The primary datacenter enabled permissive mode while its mesh entry allowed that. The flag only guards writes, and clients' writes go to
	// the primary datacenter, so setting it here for a moment allows nothing.
	was, planned := p.current[meshKey], len(p.writes)
	p.put(meshKey, edited(cmp.Or[wire.ConfigEntry](was, &api.MeshConfigEntry{}), func(m *api.MeshConfigEntry) { m.AllowEnablingPermissiveMutualTLS = true }))
	done := p.put(key, e)
	p.put(meshKey, was)
	if !done {
		p.writes = p.writes[:planned]
	}
	return done
}

// put tries one write in the sandbox, and records it if it is accepted.
func (p *planner) put(key entryKey, e wire.ConfigEntry) bool {
	r := &wire.ConfigEntryRequest{Op: wire.ConfigEntryUpsert, Entry: e, WithConsul: p.withConsul}
	if e == nil {
		r.Op, r.Entry = wire.ConfigEntryDelete, p.current[key]
	}
	if err := p.sandbox.Apply(r); err != nil {
		p.errs[key] = err
		return false
	}
	p.writes = append(p.writes, r)
	if p.current[key] = e; e == nil {
		delete(p.current, key)
	}
	return true
}

// rejection returns the error for the entries that still differ from the target.
func (p *planner) rejection(target entrySet) error {
	blocked := p.current.changesTo(target).ordered()
	first := blocked[max(0, slices.IndexFunc(blocked, func(key entryKey) bool { return p.errs[key] != nil }))]
	return fmt.Errorf("this datacenter rejected %s: %w (blocked entries: %d)", first, p.errs[first], len(blocked))
}

// inconsistency returns an error if the primary's entries have an invalid discovery chain. Consul and earlier releases accept a write that
// breaks a chain two or more hops away. No order of writes may reproduce that here, and older servers would reject an unchecked write.
func inconsistency(entries []wire.ConfigEntry) error {
	names, err := state.InvalidChainsAmong(entries)
	if err != nil {
		return fmt.Errorf("the primary datacenter has invalid routing for %s; correct its config entries: %w", names, err)
	}
	return nil
}

// replicatedKinds returns the kinds that can be replicated, and those that must wait because a Consul server of this datacenter has one
// of the versions and does not know them. Such a log entry would crash that server.
func replicatedKinds(consulVersions []string) (usable, withheld []string) {
	for _, name := range configentry.ReplicatedKinds {
		kind, _ := configentry.Lookup(name) // the name is from the table
		if slices.ContainsFunc(consulVersions, func(version string) bool { return !kind.KnownTo(version) }) {
			withheld = append(withheld, name)
		} else {
			usable = append(usable, name)
		}
	}
	return usable, withheld
}
