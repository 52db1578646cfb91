// Package identitytest generates inputs that name a namespace or partition.
package identitytest

import (
	"encoding"
	"iter"
	"maps"
	"reflect"
	"regexp"
	"slices"
)

// tenancyField is independent of identity.ScopeOf, so that a field which ScopeOf lacks fails the tests.
var tenancyField = regexp.MustCompile(`(Namespace|Partition|[a-z]NS)$`)

// Documents yields documents for a type, by the path of the one field that each sets to tenant. It covers every namespace and
// partition field at any depth. It also adds both fields to each struct that lacks them, as Consul Enterprise may.
func Documents(t reflect.Type, tenant string) iter.Seq2[string, any] {
	return maps.All(documents(t, tenant, nil))
}

func documents(t reflect.Type, tenant string, above []reflect.Type) map[string]any {
	all := map[string]any{}
	switch t.Kind() {
	case reflect.Pointer:
		return documents(t.Elem(), tenant, above)
	case reflect.Slice:
		for path, inner := range documents(t.Elem(), tenant, above) {
			all[path] = []any{inner}
		}
	case reflect.Map:
		for path, inner := range documents(t.Elem(), tenant, above) {
			all[path] = map[string]any{"*": inner}
		}
	case reflect.Struct:
		if !slices.Contains(above, t) && !reflect.PointerTo(t).Implements(reflect.TypeFor[encoding.BinaryUnmarshaler]()) {
			return structDocuments(t, tenant, append(above, t))
		}
	}
	return all
}

func structDocuments(t reflect.Type, tenant string, above []reflect.Type) map[string]any {
	all := map[string]any{"Namespace": map[string]any{"Namespace": tenant}, "Partition": map[string]any{"Partition": tenant}}
	for _, f := range reflect.VisibleFields(t) {
		switch {
		case !f.IsExported() || f.Anonymous || f.Tag.Get("json") == "-" || f.Tag.Get("codec") == "-":
		case f.Type.Kind() == reflect.String && tenancyField.MatchString(f.Name):
			all[f.Name] = map[string]any{f.Name: tenant}
		default:
			for path, inner := range documents(f.Type, tenant, above) {
				all[f.Name+"."+path] = map[string]any{f.Name: inner}
			}
		}
	}
	return all
}
