package apply

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
)

// scope is the part of the layout that a command works on.
type scope struct {
	only    []string // canonical paths; none selects everything
	matched map[string]bool
	prune   bool
	exports bool
}

func newScope(only []string, prune bool) (*scope, error) {
	sc := &scope{prune: prune, matched: map[string]bool{}}
	for _, given := range only {
		path := strings.TrimPrefix(filepath.ToSlash(given), "./")
		if sectionOf(allSections(), path+"/") == nil {
			return nil, fmt.Errorf("-only %s is not a path of the layout; %s, without the source's own path", given, layoutHint)
		}
		if prefix, ok := importPrefix(path); ok && prefix != "" {
			path = keysDir + prefix
		}
		sc.only = append(sc.only, canonical(path))
	}
	return sc, nil
}

// isWithin reports whether a path is another path, or below it.
func isWithin(path, other string) bool {
	rest, ok := strings.CutPrefix(path, other)
	return ok && (rest == "" || rest[0] == '/' || strings.HasSuffix(other, "/"))
}

// has reports whether an object, or all of a directory, is selected.
func (sc *scope) has(path string) bool {
	path = canonical(path)
	return len(sc.only) == 0 || slices.ContainsFunc(sc.only, func(only string) bool { return isWithin(path, only) })
}

// touches reports whether anything in a directory is selected.
func (sc *scope) touches(dir string) bool {
	return sc.has(dir) || slices.ContainsFunc(sc.only, func(only string) bool { return isWithin(only, canonical(dir)) })
}

// selects is has for an object with several paths, such as its own and its file's. It records which -only flags have matched.
func (sc *scope) selects(paths ...string) (selected bool) {
	for _, only := range sc.only {
		if slices.ContainsFunc(paths, func(path string) bool { return isWithin(canonical(path), only) }) {
			sc.matched[only], selected = true, true
		}
	}
	return selected || len(sc.only) == 0
}

// checkMatched returns an error if an -only flag has selected nothing.
func (sc *scope) checkMatched(where string) error {
	for _, only := range sc.only {
		if !sc.matched[only] {
			return fmt.Errorf("-only %s selects nothing in %s; check the path, or omit it if its objects are gone", only, where)
		}
	}
	return nil
}

// needsAll reports whether the command must see every object in a directory, and not only the source's objects.
func (sc *scope) needsAll(dir string) bool { return (sc.prune || sc.exports) && sc.has(dir) }
