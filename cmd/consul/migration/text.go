package migration

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// mostNames is how many names a finding has.
const mostNames = 5

// some lists names, and says how many more there are.
func some(names []string) string {
	if len(names) > mostNames {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:mostNames], ", "), len(names)-mostNames)
	}
	return strings.Join(names, ", ")
}

func sorted[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }
