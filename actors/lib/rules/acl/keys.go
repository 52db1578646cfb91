package acl

import (
	"fmt"
	"iter"
	"strings"
)

// KeyScope describes which keys under a prefix a caller may read. Equal descriptions stand for the same keys, on every server.
func KeyScope(r Rights, prefix string) string {
	var scope strings.Builder
	for name, read := range keyRules(r, prefix) {
		fmt.Fprintf(&scope, "%q%t%t", name, read.exact, read.below)
	}
	return scope.String()
}

// ReadsAnyKey reports whether a caller may read at least one key under a prefix.
func ReadsAnyKey(r Rights, prefix string) bool {
	for _, read := range keyRules(r, prefix) {
		if read.exact || read.below {
			return true
		}
	}
	return false
}

// keyAccess says whether a key is readable, and whether longer keys without a rule of their own are.
type keyAccess struct{ exact, below bool }

// keyRules yields the access at a prefix, and at each longer name that has a rule.
func keyRules(r Rights, prefix string) iter.Seq2[string, keyAccess] {
	if g, ok := r.(*Grant); ok {
		r = g.Rights
	}
	return func(yield func(string, keyAccess) bool) {
		a, hasRules := r.(*Authorizer)
		if !hasRules || a.unreadable != "" {
			all := r.Allows(KeyRead(prefix))
			yield(prefix, keyAccess{all, all})
			return
		}
		rules := &a.sets[keySet]
		next, found := rules.search(prefix)
		if !found && !yield(prefix, a.keyAccess(prefix)) {
			return
		}
		for _, e := range rules.entries[next:] {
			if !strings.HasPrefix(e.name, prefix) || !yield(e.name, a.keyAccess(e.name)) {
				return
			}
		}
	}
}

func (a *Authorizer) keyAccess(name string) keyAccess {
	rules := &a.sets[keySet]
	at, found := rules.search(name)
	below, _ := a.decide(keySet, rules.findPrefix(name, at, found), readable)
	return keyAccess{a.Allows(KeyRead(name)), below}
}
