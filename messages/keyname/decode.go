package keyname

import (
	"cmp"
	"maps"
	"reflect"
	"slices"
)

// Resolve returns a mapstructure hook that chooses among several spellings of one key: the field's exact name, or else the first in
// sorted order. The library chooses at random, so a check and a proxy could read different values. match is the decoder's MatchName.
func Resolve(match func(key, field string) bool) func(from, to reflect.Type, value any) (any, error) {
	return func(_, to reflect.Type, value any) (any, error) {
		given, _ := value.(map[string]any)
		if len(given) < 2 || to.Kind() != reflect.Struct {
			return value, nil
		}
		keys, resolved := slices.Sorted(maps.Keys(given)), map[string]any{}
		for _, f := range reflect.VisibleFields(to) {
			name := cmp.Or(f.Tag.Get("mapstructure"), f.Name)
			if exact, ok := given[name]; ok {
				resolved[name] = exact
			} else if i := slices.IndexFunc(keys, func(key string) bool { return match(key, name) }); i >= 0 {
				resolved[name] = given[keys[i]]
			}
		}
		return resolved, nil
	}
}
