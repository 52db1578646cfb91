package config

import (
	"slices"
	"strings"
)

// inAnotherSection returns the full name of a key that has the same name in another section than s, or "". It returns ""
// for the sections of definitions as well: many of their names are common words, so that the suggestion would be wrong.
func inAnotherSection(s *section, name string) string {
	if s.camelCase {
		return ""
	}
	i := slices.IndexFunc(table, func(k Key) bool { return strings.HasSuffix("."+k.Path, "."+strings.ToLower(name)) })
	if i < 0 {
		return ""
	}
	return table[i].Path
}
