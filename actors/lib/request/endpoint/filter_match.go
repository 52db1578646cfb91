package endpoint

import (
	"fmt"
	"reflect"
	"regexp"
	"strconv"
	"strings"

	"github.com/hashicorp/go-bexpr/grammar"
)

// walk follows a selector from a value to the values that it names, and reports whether leaf
// returns true for any of them. At a nil pointer or a missing map key it returns absent, which
// is the result of the operator for a missing value.
type walk func(v reflect.Value, absent bool, leaf func(reflect.Value) bool) bool

func (c *compiler) match(e *grammar.MatchExpression, t reflect.Type) (func(reflect.Value) bool, error) {
	follow, end, err := selectorWalk(e.Selector, e.Selector.Path, t)
	if err != nil {
		return nil, err
	}
	leaf, err := c.operator(e, end)
	if err != nil {
		return nil, err
	}
	if dependsOn(e, c.unreadable) {
		return func(reflect.Value) bool { return c.assumed }, nil
	}
	absent := !c.known && e.Operator.NotPresentDisposition()
	return func(v reflect.Value) bool { return follow(v, absent, leaf) }, nil
}

// selectorWalk returns the walk along path from a value of type t, and the type of the values
// at its end.
func selectorWalk(sel grammar.Selector, path []string, t reflect.Type) (walk, reflect.Type, error) {
	if t.Kind() == reflect.Pointer {
		rest, end, err := selectorWalk(sel, path, t.Elem())
		return func(v reflect.Value, absent bool, leaf func(reflect.Value) bool) bool {
			if v.IsNil() {
				return absent
			}
			return rest(v.Elem(), absent, leaf)
		}, end, err
	}
	if len(path) == 0 {
		return func(v reflect.Value, _ bool, leaf func(reflect.Value) bool) bool { return leaf(v) }, t, nil
	}
	switch t.Kind() {
	case reflect.Struct:
		field, ok := selectableField(t, path[0])
		if !ok {
			break
		}
		rest, end, err := selectorWalk(sel, path[1:], field.Type)
		i := field.Index[0]
		return func(v reflect.Value, absent bool, leaf func(reflect.Value) bool) bool {
			return rest(v.Field(i), absent, leaf)
		}, end, err
	case reflect.Map:
		if t.Key().Kind() != reflect.String {
			break
		}
		key := reflect.ValueOf(path[0]).Convert(t.Key())
		rest, end, err := selectorWalk(sel, path[1:], t.Elem())
		return func(v reflect.Value, absent bool, leaf func(reflect.Value) bool) bool {
			if v = v.MapIndex(key); !v.IsValid() {
				return absent
			}
			return rest(v, absent, leaf)
		}, end, err
	case reflect.Slice:
		rest, end, err := selectorWalk(sel, path, t.Elem())
		return func(v reflect.Value, absent bool, leaf func(reflect.Value) bool) bool {
			for i := range v.Len() {
				if rest(v.Index(i), absent, leaf) {
					return true
				}
			}
			return false
		}, end, err
	}
	return nil, nil, fmt.Errorf("Selector %q is not valid", sel)
}

// selectableField returns the field that a selector names: with its tag bexpr, or with its own name if it
// has none. The tag "-" hides a field.
func selectableField(t reflect.Type, name string) (reflect.StructField, bool) {
	for i := range t.NumField() {
		if f := t.Field(i); f.Tag.Get("bexpr") == name && name != "-" {
			return f, true
		}
	}
	f, ok := t.FieldByName(name)
	return f, ok && len(f.Index) == 1 && f.IsExported() && f.Tag.Get("bexpr") == ""
}

// operator returns the function that applies the operator to a value of type t.
func (c *compiler) operator(e *grammar.MatchExpression, t reflect.Type) (func(reflect.Value) bool, error) {
	var test func(reflect.Value) bool
	var err error
	switch e.Operator {
	case grammar.MatchEqual, grammar.MatchNotEqual:
		test, err = compileEqual(e, t)
	case grammar.MatchIn, grammar.MatchNotIn, grammar.MatchContains, grammar.MatchNotContains:
		test, err = compileIn(e, t)
	case grammar.MatchIsEmpty, grammar.MatchIsNotEmpty:
		switch t.Kind() {
		case reflect.Map, reflect.Slice, reflect.String:
			test = func(v reflect.Value) bool { return v.Len() == 0 }
		}
	case grammar.MatchMatches, grammar.MatchNotMatches:
		if t.Kind() == reflect.String {
			var re *regexp.Regexp
			if re, err = regexp.Compile(e.Value.Raw); err == nil {
				test = func(v reflect.Value) bool { return c.effort.matches(re, v.String()) }
			}
		}
	case grammar.MatchIsNil, grammar.MatchIsNotNil: // walk handles nil pointers
		switch t.Kind() {
		case reflect.Map, reflect.Slice:
			test = reflect.Value.IsNil
		default:
			test = func(reflect.Value) bool { return false }
		}
	}
	if err != nil {
		return nil, err
	}
	if test == nil {
		return nil, fmt.Errorf("Invalid match operator %q for selector %q", e.Operator, e.Selector)
	}
	switch e.Operator {
	case grammar.MatchNotEqual, grammar.MatchNotIn, grammar.MatchNotContains,
		grammar.MatchIsNotEmpty, grammar.MatchNotMatches, grammar.MatchIsNotNil:
		return func(v reflect.Value) bool { return !test(v) }, nil
	default:
		return test, nil
	}
}

// compileEqual returns the function that compares a value with that of the expression, nil if
// values of type t cannot be compared.
func compileEqual(e *grammar.MatchExpression, t reflect.Type) (func(reflect.Value) bool, error) {
	raw := e.Value.Raw
	fail := func(err error) (func(reflect.Value) bool, error) {
		return nil, fmt.Errorf("Failed to coerce value %q for selector %q: %w", raw, e.Selector, err)
	}
	switch t.Kind() {
	case reflect.String:
		return func(v reflect.Value) bool { return v.String() == raw }, nil
	case reflect.Bool:
		want, err := strconv.ParseBool(raw)
		if err != nil {
			return fail(err)
		}
		return func(v reflect.Value) bool { return v.Bool() == want }, nil
	case reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		want, err := strconv.ParseInt(raw, 0, t.Bits())
		if err != nil {
			return fail(err)
		}
		return func(v reflect.Value) bool { return v.Int() == want }, nil
	case reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		want, err := strconv.ParseUint(raw, 0, t.Bits())
		if err != nil {
			return fail(err)
		}
		return func(v reflect.Value) bool { return v.Uint() == want }, nil
	case reflect.Float32, reflect.Float64:
		want, err := strconv.ParseFloat(raw, t.Bits())
		if err != nil {
			return fail(err)
		}
		return func(v reflect.Value) bool { return v.Float() == want }, nil
	default:
		return nil, nil
	}
}

// compileIn returns the function that looks for the value of the expression in a list, among
// the keys of a map, or in a string; nil if t is none of these types.
func compileIn(e *grammar.MatchExpression, t reflect.Type) (func(reflect.Value) bool, error) {
	switch t.Kind() {
	case reflect.String:
		return func(v reflect.Value) bool { return strings.Contains(v.String(), e.Value.Raw) }, nil
	case reflect.Map:
		if t.Key().Kind() != reflect.String {
			return nil, nil
		}
		key := reflect.ValueOf(e.Value.Raw).Convert(t.Key())
		return func(v reflect.Value) bool { return v.MapIndex(key).IsValid() }, nil
	case reflect.Slice:
		equal, err := compileEqual(e, t.Elem())
		if equal == nil {
			return nil, err
		}
		return func(v reflect.Value) bool {
			for i := range v.Len() {
				if equal(v.Index(i)) {
					return true
				}
			}
			return false
		}, nil
	default:
		return nil, nil
	}
}
