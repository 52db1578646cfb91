package acl

import (
	"strconv"

	"github.com/cespare/xxhash/v2"
)

// CatalogScope identifies the nodes and services that a caller may read: callers with the same scope may read the same ones. The
// scope is 0 if the caller may read all of them. ok is false if it may read no node.
func CatalogScope(r Rights) (scope uint64, ok bool) {
	if g, isToken := r.(*Grant); isToken {
		r = g.Rights
	}
	if r = Enforced(r); r.Allows(NodeReadAll) && r.Allows(ServiceReadAll) {
		return 0, true
	}
	a, ok := r.(*Authorizer)
	if !ok || !a.ReadsAny(NodeResource) {
		return 0, false
	}
	rules := strconv.AppendBool(nil, a.opts.DefaultAllow)
	for _, set := range []byte{nodeSet, serviceSet} {
		for _, e := range a.sets[set].entries {
			rules = append(rules, set, byte(min(e.exact.grade, readable)), byte(min(e.prefix.grade, readable)))
			rules = strconv.AppendQuote(rules, e.name)
		}
	}
	return max(1, xxhash.Sum64(rules)), true
}
