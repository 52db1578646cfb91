package entryplan

import (
	"cmp"
	"slices"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/wire"
)

// Some decisions depend on several entries: a service's intentions and those for "*", an intention and its JWT provider, a service's
// mTLS mode and the default. A mix of old and new entries can allow what both the old and the new state deny. A hold is a stricter
// version of an entry that stays in place while the other entries change.

var (
	wildcardKey      = KeyOf(api.ServiceIntentions, wire.WildcardName)
	proxyDefaultsKey = KeyOf(api.ProxyDefaults, api.ProxyConfigGlobal)
	meshKey          = KeyOf(api.MeshConfig, api.MeshConfigMesh)
)

// holds are sets of changes.
type holds struct {
	first      Set // written before any other change
	intentions Set // kept until the JWT providers and protocols are final
	defaults   Set // kept until the entries that override them are final
}

func (h holds) holds(key Key) bool {
	_, held := h.defaults[key]
	return held
}

// holdsFor returns the holds for the way from the local entries to the target. The protocols of the services in rebuilt may change
// several times on that way.
func holdsFor(local, target Set, rebuilt scope) holds {
	h, changes := holds{Set{}, Set{}, Set{}}, local.ChangesTo(target)
	providerChanges, destinationChanges := false, false
	for key, e := range changes {
		providerChanges = providerChanges || key.Kind == api.JWTProvider && e != nil && local[key] != nil
		destinationChanges = destinationChanges || key.Kind == api.ServiceIntentions && key != wildcardKey
	}
	for key := range local.With(target) {
		if key.Kind != api.ServiceIntentions {
			continue
		}
		was, next := find[*wire.ServiceIntentions](local, key), find[*wire.ServiceIntentions](target, key)
		_, changed := changes[key]
		newIssuer := providerChanges && (needsJWT(was) || needsJWT(next))
		switch {
		case key == wildcardKey && destinationChanges && (changed || newIssuer):
			h.defaults[key] = strictest(closed(local[key]), closed(target[key]))
			h.first[key] = h.defaults[key]
		case changed && newIssuer, rebuilt[key.Name] && (isL7(was) || isL7(next)):
			h.intentions[key] = closed(local[key])
			h.first[key] = h.intentions[key]
		}
	}
	strict := func(e *api.ProxyConfigEntry) { e.MutualTLSMode = api.MutualTLSModeStrict }
	switch was, next := local[proxyDefaultsKey], target[proxyDefaultsKey]; {
	case !changes.Has(api.ServiceDefaults) || isPermissive(was) == isPermissive(next):
	case isPermissive(was):
		h.first[proxyDefaultsKey] = edited(was, strict)
	default:
		h.defaults[proxyDefaultsKey] = edited(next, strict)
	}
	return h
}

// isPermissive reports whether an entry lets services accept connections without mTLS.
func isPermissive(e wire.ConfigEntry) bool {
	switch e := wire.PlainEntry(e).(type) {
	case *api.ProxyConfigEntry:
		return e.MutualTLSMode == api.MutualTLSModePermissive
	case *api.ServiceConfigEntry:
		return e.MutualTLSMode == api.MutualTLSModePermissive
	default:
		return false
	}
}

// allowsPermissive reports whether a set's mesh entry lets clients enable permissive mTLS.
func allowsPermissive(s Set) bool {
	mesh := find[*api.MeshConfigEntry](s, meshKey)
	return mesh != nil && mesh.AllowEnablingPermissiveMutualTLS
}

// allowingPermissive returns a mesh entry, which may be nil, with that flag set.
func allowingPermissive(mesh wire.ConfigEntry) wire.ConfigEntry {
	return edited(cmp.Or[wire.ConfigEntry](mesh, &api.MeshConfigEntry{}), func(m *api.MeshConfigEntry) { m.AllowEnablingPermissiveMutualTLS = true })
}

// holdsMeshEntry reports whether the mesh entry must allow permissive mTLS until the last write, because the target both enables it and
// forbids enabling it, as a copy of a cluster may. A local mesh entry that forbids it is respected. Without one, only new entries qualify.
func holdsMeshEntry(local, target Set) bool {
	if target[meshKey] == nil || allowsPermissive(target) || local[meshKey] != nil && !allowsPermissive(local) {
		return false
	}
	for key, e := range target {
		if isPermissive(e) && (local[key] == nil || !isPermissive(local[key]) && allowsPermissive(local)) {
			return true
		}
	}
	return false
}

func needsJWT(e *wire.ServiceIntentions) bool {
	return e != nil && (e.JWT != nil || slices.ContainsFunc(e.Sources, func(s *api.SourceIntention) bool {
		return slices.ContainsFunc(s.Permissions, func(p *api.IntentionPermission) bool { return p.JWT != nil })
	}))
}

// isL7 reports whether intentions decide about single requests.
func isL7(e *wire.ServiceIntentions) bool {
	return e != nil && (e.JWT != nil || slices.ContainsFunc(e.Sources, func(s *api.SourceIntention) bool { return len(s.Permissions) > 0 }))
}

// allowsAll reports whether a source of an entry is allowed without any condition.
func allowsAll(e *wire.ServiceIntentions, s *api.SourceIntention) bool {
	return s.Action == api.IntentionActionAllow && e.JWT == nil
}

// closed returns intentions in which every source with L7 conditions is denied. It returns nil for nil.
func closed(entry wire.ConfigEntry) wire.ConfigEntry {
	if entry == nil {
		return nil
	}
	return edited(entry, func(e *wire.ServiceIntentions) {
		e.Sources = slices.Clone(e.Sources)
		for i, s := range e.Sources {
			if !allowsAll(e, s) {
				e.Sources[i] = denied(s)
			}
		}
		e.JWT = nil
	})
}

func denied(s *api.SourceIntention) *api.SourceIntention {
	d := *s
	d.Action, d.Permissions = api.IntentionActionDeny, nil
	return &d
}

// sourcesOf returns the sources of intentions, which may be nil.
func sourcesOf(entry wire.ConfigEntry) []*api.SourceIntention {
	if e, ok := wire.PlainEntry(entry).(*wire.ServiceIntentions); ok {
		return e.Sources
	}
	return nil
}

// sourceIndex finds the sources of one entry.
type sourceIndex map[wire.IntentionSource]*api.SourceIntention

func indexSources(entry wire.ConfigEntry) sourceIndex {
	index := sourceIndex{}
	for _, s := range sourcesOf(entry) {
		index[sourceKey(s)] = s
	}
	return index
}

func sourceKey(s *api.SourceIntention) wire.IntentionSource {
	return wire.IntentionSource{Peer: s.Peer, Name: s.Name}
}

// anySource matches every service of this cluster.
var anySource = wire.IntentionSource{Name: wire.WildcardName}

// action returns what the entry decides for a source, or "" if it leaves that to the default policy.
func (index sourceIndex) action(source wire.IntentionSource) api.IntentionAction {
	if s := cmp.Or(index[source], index[wire.IntentionSource{Peer: source.Peer, Name: wire.WildcardName}]); s != nil {
		return s.Action
	}
	return ""
}

// withSources returns intentions with other sources, or nil if there are none.
func withSources(entry wire.ConfigEntry, sources []*api.SourceIntention) wire.ConfigEntry {
	if len(sources) == 0 {
		return nil
	}
	slices.SortStableFunc(sources, func(a, b *api.SourceIntention) int { return cmp.Compare(b.Precedence, a.Precedence) })
	return edited(entry, func(e *wire.ServiceIntentions) { e.Sources = sources })
}

// strictest returns L4 intentions that allow a source only if both a and b do, whatever the default policy is. Either may be nil.
func strictest(a, b wire.ConfigEntry) wire.ConfigEntry {
	inA, inB := indexSources(a), indexSources(b)
	onlyInB := slices.DeleteFunc(slices.Clone(sourcesOf(b)), func(s *api.SourceIntention) bool { return inA[sourceKey(s)] != nil })
	var sources []*api.SourceIntention
	for _, s := range slices.Concat(sourcesOf(a), onlyInB) {
		switch first, second := inA.action(sourceKey(s)), inB.action(sourceKey(s)); {
		case first == api.IntentionActionDeny || second == api.IntentionActionDeny:
			sources = append(sources, denied(s))
		case first == second:
			sources = append(sources, s)
		}
	}
	return withSources(cmp.Or(a, b), sources)
}

// The state never lets a stored source get another ID. That source must be absent for one write.

func idChanges(was, next *api.SourceIntention) bool {
	return was != nil && next != nil && next.LegacyID != "" && next.LegacyID != was.LegacyID
}

// withReachableIDs returns the target without the IDs that cannot be set safely. Nothing can stand in for a missing "*" source, so one
// that restricts access is written without its new ID.
func withReachableIDs(local, target Set) Set {
	changes := Set{}
	for key, entry := range target {
		e := find[*wire.ServiceIntentions](target, key)
		if e == nil {
			continue
		}
		at := slices.IndexFunc(e.Sources, func(s *api.SourceIntention) bool { return sourceKey(s) == anySource })
		if at < 0 || allowsAll(e, e.Sources[at]) || !idChanges(indexSources(local[key])[anySource], e.Sources[at]) {
			continue
		}
		sources, plain := slices.Clone(e.Sources), *e.Sources[at]
		plain.LegacyID, plain.LegacyMeta, plain.LegacyCreateTime, plain.LegacyUpdateTime = "", nil, nil, nil
		sources[at] = &plain
		changes[key] = withSources(entry, sources)
	}
	return target.With(changes)
}

// releaseIDs returns the versions to write between was and next, so that sources can get new IDs. A nil version is a deletion.
func releaseIDs(was, next wire.ConfigEntry) (steps []wire.ConfigEntry) {
	before, after := indexSources(was), indexSources(next)
	if len(before) == 0 || len(after) == 0 {
		return nil
	}
	was = closed(was)
	var kept []*api.SourceIntention
	lostDenial := false
	for _, s := range sourcesOf(was) {
		if sourceKey(s) == anySource || !idChanges(s, after[sourceKey(s)]) {
			kept = append(kept, s)
		} else if s.Action != api.IntentionActionAllow {
			lostDenial = true
		}
	}
	isAny := func(s *api.SourceIntention) bool { return sourceKey(s) == anySource }
	if len(kept) < len(sourcesOf(was)) {
		if lostDenial { // "*" denies in the meantime
			rest := &api.SourceIntention{Name: wire.WildcardName, Type: api.IntentionSourceConsul, Precedence: wire.IntentionPrecedence(wire.WildcardName, was.GetName())}
			kept = append(slices.DeleteFunc(kept, isAny), denied(cmp.Or(before[anySource], after[anySource], rest)))
		}
		steps = append(steps, withSources(was, kept))
	}
	if idChanges(before[anySource], after[anySource]) { // it allows everything: see withReachableIDs
		next = closed(next)
		steps = append(steps, withSources(next, slices.DeleteFunc(sourcesOf(next), isAny)))
	}
	return steps
}
