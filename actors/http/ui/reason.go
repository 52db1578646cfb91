package ui

import (
	"cmp"
	"slices"
	"strings"
	"unicode"

	"github.com/actor-consul/consul/actors/lib/rules/servicehealth"
	"github.com/actor-consul/consul/messages/wire"
)

// worstOf returns the check that decides the state of an instance or a node, or nil if all pass.
func worstOf(checks wire.HealthChecks) *wire.HealthCheck { return servicehealth.Reason(checks) }

// reason groups the items that fail for the same reason.
type reason[T any] struct {
	Check *wire.HealthCheck // the first item's worst check
	Of    []T
}

// State returns the items' common state.
func (r *reason[T]) State() string { return servicehealth.StateOf(wire.HealthChecks{r.Check}) }

// reasonsOf groups failing items by the gist of their worst check, ignoring digits. The groups are sorted by severity, then by size.
func reasonsOf[T any](things []T, checks func(T) wire.HealthChecks) (all []*reason[T]) {
	type kind struct {
		harm int
		text string
	}
	byKind := map[kind]*reason[T]{}
	for _, thing := range things {
		c := worstOf(checks(thing))
		if c == nil {
			continue
		}
		k := kind{servicehealth.Harm(c), strings.Join(strings.FieldsFunc(servicehealth.Gist(c), unicode.IsDigit), "")}
		if byKind[k] == nil {
			byKind[k] = &reason[T]{Check: c}
			all = append(all, byKind[k])
		}
		byKind[k].Of = append(byKind[k].Of, thing)
	}
	slices.SortStableFunc(all, func(a, b *reason[T]) int {
		return cmp.Or(servicehealth.ByHarm(a.Check, b.Check), cmp.Compare(len(b.Of), len(a.Of)))
	})
	return all
}
