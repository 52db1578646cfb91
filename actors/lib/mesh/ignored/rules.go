package ignored

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"

	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/keyname"
)

// pattern is one path of a row.
type pattern struct {
	subjects []string // empty: all
	keys     []string // folded
	anywhere bool     // any fields may precede keys
}

func patternsOf(subjects, paths string) (all []pattern) {
	for path := range strings.FieldsSeq(paths) {
		path, anywhere := strings.CutPrefix(path, "**.")
		all = append(all, pattern{strings.Fields(subjects), strings.Split(keyname.Fold(path), "."), anywhere})
	}
	return all
}

func (p pattern) matches(subject string, path []string) bool {
	if len(p.subjects) > 0 && !slices.Contains(p.subjects, subject) {
		return false
	}
	if p.anywhere {
		path = path[max(0, len(path)-len(p.keys)):]
	}
	return slices.EqualFunc(p.keys, path, func(want, key string) bool { return want == keyname.Fold(key) })
}

// rule decides whether the value of a field deserves a warning. owner is the struct or map that contains the field.
type rule struct {
	pattern
	warn func(value, owner reflect.Value) (w Warning, ok bool)
}

// rulesByName holds the rules by the last key of their paths.
var rulesByName = func() map[string][]rule {
	index := map[string][]rule{}
	for _, e := range Enumerations {
		for _, p := range patternsOf(e.In, e.Paths) {
			name := p.keys[len(p.keys)-1]
			index[name] = append(index[name], rule{p, e.warn})
		}
	}
	for _, c := range constraints {
		for _, p := range patternsOf(c.in, c.paths) {
			name := p.keys[len(p.keys)-1]
			index[name] = append(index[name], rule{p, c.warn})
		}
	}
	for _, row := range Table {
		for _, p := range patternsOf(row.In, row.Paths) {
			name := p.keys[len(p.keys)-1]
			switch {
			case row.Scope == Informational:
			case row.Scope == BuiltIn && strings.HasPrefix(name, "envoy"): // the name says so
			default:
				index[name] = append(index[name], rule{p, func(v, _ reflect.Value) (Warning, bool) {
					return Warning{Scope: row.Scope, Text: consequences[row.Scope] + ": " + row.Reason}, isSet(v) && !isDefaultTenant(name, v)
				}})
			}
		}
	}
	return index
}()

// structField is a field that has rules, or may contain a field that does.
type structField struct {
	index    int
	name     string
	embedded bool
	rules    []rule
}

var structFields sync.Map // reflect.Type → []structField

// fieldsOf returns the fields of a struct that can cause a warning.
func fieldsOf(t reflect.Type) []structField {
	if known, ok := structFields.Load(t); ok {
		return known.([]structField)
	}
	var all []structField
	for f := range t.Fields() {
		name := keyname.Fold(f.Name)
		if f.Anonymous || f.IsExported() && !slices.Contains(userKeyed, name) && (len(rulesByName[name]) > 0 || mayHaveFields(f.Type)) {
			all = append(all, structField{f.Index[0], f.Name, f.Anonymous, rulesByName[name]})
		}
	}
	structFields.Store(t, all)
	return all
}

func mayHaveFields(t reflect.Type) bool {
	for t.Kind() == reflect.Pointer || t.Kind() == reflect.Slice {
		t = t.Elem()
	}
	return t.Kind() == reflect.Struct || t.Kind() == reflect.Map || t.Kind() == reflect.Interface
}

var consequences = map[Scope]string{Everywhere: "has no effect", BuiltIn: "has no effect in the built-in proxy", Envoy: "has no effect in Envoy"}

// isDefaultTenant reports whether a field names the only namespace or partition, which many clients do.
func isDefaultTenant(name string, v reflect.Value) bool {
	return (strings.HasSuffix(name, "namespace") || strings.HasSuffix(name, "partition")) && v.Kind() == reflect.String && identity.IsDefault(v.String())
}

func (e Enumeration) warn(v, owner reflect.Value) (w Warning, ok bool) {
	if v.Kind() == reflect.Slice {
		for i := 0; i < v.Len() && !ok; i++ {
			w, ok = e.warn(indirect(v.Index(i)), owner)
		}
		return w, ok
	}
	if v.Kind() != reflect.String || v.String() == "" {
		return w, false
	}
	given := v.String()
	if slices.ContainsFunc(e.Values, func(valid string) bool { return valid == given || e.AnyCase && strings.EqualFold(valid, given) }) {
		return w, false
	}
	return Warning{Scope: Everywhere, Text: fmt.Sprintf("has the unknown value %+.40q, so %s; the valid values are %s", given, e.Fallback, strings.Join(e.Values, ", "))}, true
}
