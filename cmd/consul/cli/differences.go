package cli

import (
	"iter"
	"maps"
	"slices"
)

// Sign marks an object that differs between two states.
type Sign string

// The signs, as the commands print them.
const (
	Added   Sign = "+"
	Removed Sign = "-"
	Changed Sign = "~"
)

// Differences yields the objects that differ between two states, in order. Each state maps an object's ID to its content.
func Differences[ID, Content comparable](now, then map[ID]Content, order func(a, b ID) int) iter.Seq2[ID, Sign] {
	signs := map[ID]Sign{}
	for id := range now {
		if _, stays := then[id]; !stays {
			signs[id] = Removed
		}
	}
	for id, after := range then {
		if before, exists := now[id]; !exists {
			signs[id] = Added
		} else if before != after {
			signs[id] = Changed
		}
	}
	return func(yield func(ID, Sign) bool) {
		for _, id := range slices.SortedFunc(maps.Keys(signs), order) {
			if !yield(id, signs[id]) {
				return
			}
		}
	}
}
