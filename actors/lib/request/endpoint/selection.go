package endpoint

import (
	"slices"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages/wire"
)

// A request selects items by their values with ?filter, ?tag, ?node-meta, ?passing and the fields of a prepared query. ACLs apply
// before all of these. Otherwise ResultsFilteredByACLs would tell the caller whether a hidden item matches, and a series of guesses
// would reveal its values.

// selected returns the items that the caller may read and that meet all conditions. A condition never sees a hidden item, and nil
// conditions are skipped, as is a nil allows. It does not change items, which may belong to the state.
func selected[T any](env *Env, meta *wire.QueryMeta, items []T, allows func(acl.Rights, T) bool, conditions ...func(T) bool) []T {
	if allows != nil {
		items = visible(env, meta, items, allows)
	}
	for _, matches := range conditions {
		if matches == nil {
			continue
		}
		if first := slices.IndexFunc(items, func(item T) bool { return !matches(item) }); first >= 0 {
			kept := append(make([]T, 0, len(items)-1), items[:first]...)
			for _, item := range items[first+1:] {
				if matches(item) {
					kept = append(kept, item)
				}
			}
			items = kept
		}
	}
	return items
}

// allowsAll reports whether the caller has a permission for many names, which saves a check for each. It is false under acl.trial,
// whose reports must name only the permissions that a request needs.
func (env *Env) allowsAll(r acl.Right) bool {
	if g, ok := env.Rights.(*acl.Grant); ok {
		if _, inTrial := g.Rights.(*acl.Trial); inTrial {
			return false
		}
	}
	return env.allows(r)
}

// readsCatalog reports whether the caller may read every node and service, whatever their names are.
func (env *Env) readsCatalog() bool {
	return env.seesAll() || env.allowsAll(acl.NodeReadAll) && env.allowsAll(acl.ServiceReadAll)
}

// unlessReadsCatalog returns the permission check for a list of the whole catalog, or nil if no item can fail it.
func unlessReadsCatalog[T any](env *Env, allows func(acl.Rights, T) bool) func(acl.Rights, T) bool {
	if env.readsCatalog() {
		return nil
	}
	return allows
}

// condition returns the filter as an argument for selected.
func (f *Filter[T]) condition() func(T) bool {
	if f == nil {
		return nil
	}
	return f.Match
}

// withNodeMeta returns the condition for ?node-meta. metaOf returns the metadata of an item's node.
func withNodeMeta[T any](wanted map[string]string, metaOf func(T) map[string]string) func(T) bool {
	if len(wanted) == 0 {
		return nil
	}
	return func(item T) bool { return wire.SatisfiesMeta(metaOf(item), wanted) }
}

// withTags returns the condition for ?tag. If nothing is hidden from the caller, it returns the tags instead: the state then
// selects the instances, which saves copying the rest.
func withTags[T any](env *Env, wanted []string, tagsOf func(T) []string) (forState []string, condition func(T) bool) {
	if len(wanted) == 0 || env.seesAll() {
		return wanted, nil
	}
	return nil, func(item T) bool { return tagFilter{required: wanted}.match(tagsOf(item)) }
}

// noteHiddenCatalog sets ResultsFilteredByACLs if any node or service is hidden from the caller. It is for reads that look up items
// by a value, such as a status or an address, so that the flag does not depend on whether a hidden item has that value.
func (env *Env) noteHiddenCatalog(meta *wire.QueryMeta) {
	if !meta.ResultsFilteredByACLs && !env.seesAll() && (env.hidesNode() || env.hidesService()) {
		env.noteFiltered(meta, 1)
	}
}

// hidesNode reports whether the catalog has a node that the caller may not read.
func (env *Env) hidesNode() bool {
	if env.allows(acl.NodeReadAll) {
		return false
	}
	for n := range env.View.EachNode() {
		if !canReadNode(env.rights(), n) {
			return true
		}
	}
	return false
}

// hidesService reports whether the catalog has a service that the caller may not read.
func (env *Env) hidesService() bool {
	if env.allows(acl.ServiceReadAll) {
		return false
	}
	for n := range env.View.EachInstance() {
		if !env.allows(acl.ServiceRead(n.Service.Service)) {
			return true
		}
	}
	return false
}
