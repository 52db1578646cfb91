package secret

import (
	"reflect"
	"slices"
	"strings"
	"time"
)

// A rule says how the strings in a value are hidden.
type rule int

const (
	public    rule = iota // shown
	asText                // replaced by Hidden
	asURL                 // see HideURL
	asArgs                // the first element of a list is shown
	freeForm              // a value that users define; keyRule decides for each key in it
	publicKey             // like freeForm, but below a key whose strings are shown
)

// Hide returns a deep copy of a value without its secrets. It hides:
//
//   - values of this package's types, and fields with the tag secret
//   - the credentials in Consul's config entries (apiFields)
//   - the strings in free-form values, that is below a field of type any, unless their key is known to be public
//   - in any other string, a PEM private key or the user information of a URL
//
// Empty strings stay empty. Unexported fields are zero in the copy. The value must not contain cycles.
func Hide[T any](value T) T {
	var copied T
	hide(reflect.ValueOf(&copied).Elem(), reflect.ValueOf(&value).Elem(), public)
	return copied
}

// hide copies from to the zero value to.
func hide(to, from reflect.Value, r rule) {
	if own, ok := typeRules[from.Type()]; ok && r != asText {
		r = own
	}
	switch kind := from.Kind(); {
	case kind == reflect.String:
		to.SetString(r.apply(from.String()))
	case kind == reflect.Struct:
		hideStruct(to, from, r)
	case kind != reflect.Pointer && kind != reflect.Interface && kind != reflect.Slice && kind != reflect.Map:
		to.Set(from)
	case from.IsNil():
	case kind == reflect.Pointer:
		to.Set(hidden(from.Elem(), r).Addr())
	case kind == reflect.Interface:
		if r == public && from.NumMethod() == 0 {
			r = freeForm
		}
		to.Set(hidden(from.Elem(), r))
	case kind == reflect.Slice:
		hideSlice(to, from, r)
	default:
		hideMap(to, from, r)
	}
}

func hidden(from reflect.Value, r rule) reflect.Value {
	to := reflect.New(from.Type()).Elem()
	hide(to, from, r)
	return to
}

func hideStruct(to, from reflect.Value, r rule) {
	t := from.Type()
	if t == reflect.TypeFor[time.Time]() || t.PkgPath() == "net/netip" {
		to.Set(from)
		return
	}
	if r == freeForm || r == publicKey {
		r = public
	}
	for i := range t.NumField() {
		if f := t.Field(i); f.IsExported() {
			own := r
			if r == public {
				own = fieldRule(t, f)
			}
			hide(to.Field(i), from.Field(i), own)
		}
	}
}

func hideSlice(to, from reflect.Value, r rule) {
	if from.Type().Elem().Kind() == reflect.Uint8 {
		if r == public {
			to.SetBytes(slices.Clone(from.Bytes()))
		}
		return
	}
	to.Set(reflect.MakeSlice(from.Type(), from.Len(), from.Len()))
	for i := range from.Len() {
		element := r
		if r == asArgs && i > 0 {
			element = asText
		}
		hide(to.Index(i), from.Index(i), element)
	}
}

func hideMap(to, from reflect.Value, r rule) {
	byKey := from.Type().Key().Kind() == reflect.String && (r == freeForm || r == publicKey || r == public && from.Type().Elem() == reflect.TypeFor[any]())
	to.Set(reflect.MakeMapWithSize(from.Type(), from.Len()))
	for key, value := range from.Seq2() {
		element := r
		if byKey {
			element = keyRule(key.String())
		}
		to.SetMapIndex(key, hidden(value, element))
	}
}

// apply returns what may be shown of a string.
func (r rule) apply(text string) string {
	switch {
	case text == "":
		return ""
	case r == asText, r == freeForm, strings.Contains(text, "PRIVATE KEY-----"):
		return Hidden
	case r == asURL:
		return HideURL(text)
	case strings.Contains(text, "://"):
		return hideUser(text)
	}
	return text
}
