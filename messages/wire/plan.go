package wire

import (
	"encoding"
	"reflect"
	"slices"
	"strings"
	"sync"

	"github.com/hashicorp/go-msgpack/v2/codec"
)

// The msgpack library looks up the type of each value that it encodes or decodes, and
// searches the name of each field. A plan has the results of these lookups for one type.
// plan_encode.go and plan_decode.go follow it, and leave all that is unusual to the library.
// The library defines the format: TestPlansMatchLibrary and FuzzPlans compare the two.

// plan says how the values of a type are encoded and decoded. It is immutable.
type plan struct {
	kind    planKind
	nilable bool        // the zero value is nil
	elem    *plan       // of a pointer, a slice or a map
	fields  []planField // of a struct, sorted by name as the library writes them
	sparse  bool        // a field has omitempty
}

type planKind uint8

const (
	byLibrary planKind = iota // interfaces, times, types with their own encoding, and others
	asBool
	asInt
	asUint
	asFloat
	asString
	asBytes
	asPointer
	asSlice
	asMap       // its keys are strings
	asStringMap // exactly map[string]string
	asStruct
)

// planField is a field of a struct, or of a struct that is embedded in it.
type planField struct {
	*plan
	name      string
	index     []int
	omitEmpty bool
	key       string // the encoded name
	zero      string // key and the encoded zero value; empty: only the library knows that value
}

// of returns the field in a struct.
func (f *planField) of(v reflect.Value) reflect.Value {
	for _, i := range f.index {
		v = v.Field(i)
	}
	return v
}

var plans sync.Map // reflect.Type → *plan

// planOf returns the plan of a type.
func planOf(t reflect.Type) *plan {
	if known, ok := plans.Load(t); ok {
		return known.(*plan)
	}
	made := planner{}
	p := made.plan(t)
	for t, p := range made {
		p.setZeros(t)
	}
	for t, p := range made {
		plans.Store(t, p)
	}
	return p
}

// planner has the plans that are being made. A type may contain itself.
type planner map[reflect.Type]*plan

func (made planner) plan(t reflect.Type) *plan {
	if known, ok := plans.Load(t); ok {
		return known.(*plan)
	}
	if p := made[t]; p != nil {
		return p
	}
	k := t.Kind()
	p := &plan{kind: planKindOf(t), nilable: k == reflect.Pointer || k == reflect.Slice || k == reflect.Map || k == reflect.Interface}
	made[t] = p
	switch p.kind {
	case asPointer, asSlice, asMap:
		p.elem = made.plan(t.Elem())
	case asStruct:
		fields, ok := made.fields(t, nil)
		slices.SortFunc(fields, func(a, b planField) int { return strings.Compare(a.name, b.name) })
		all := len(fields)
		if fields = slices.CompactFunc(fields, func(a, b planField) bool { return a.name == b.name }); !ok || len(fields) < all {
			p.kind = byLibrary
			break
		}
		p.fields, p.sparse = fields, slices.ContainsFunc(fields, func(f planField) bool { return f.omitEmpty })
	}
	return p
}

// ownFormats are the interfaces with which a type tells the library how to encode it.
var ownFormats = []reflect.Type{
	reflect.TypeFor[codec.Selfer](), reflect.TypeFor[codec.MissingFielder](), reflect.TypeFor[codec.MapBySlice](),
	reflect.TypeFor[encoding.BinaryMarshaler](),
}

func planKindOf(t reflect.Type) planKind {
	if t == reflect.TypeFor[codec.Raw]() || t == reflect.TypeFor[codec.RawExt]() || slices.ContainsFunc(ownFormats, reflect.PointerTo(t).Implements) {
		return byLibrary
	}
	switch k := t.Kind(); {
	case k == reflect.Bool:
		return asBool
	case reflect.Int <= k && k <= reflect.Int64:
		return asInt
	case reflect.Uint <= k && k <= reflect.Uint64:
		return asUint
	case k == reflect.Float64:
		return asFloat
	case k == reflect.String:
		return asString
	case k == reflect.Pointer:
		return asPointer
	case k == reflect.Slice && t.Elem() == reflect.TypeFor[byte]():
		return asBytes
	case k == reflect.Slice && t.Elem().Kind() != reflect.Uint8:
		return asSlice
	case t == reflect.TypeFor[map[string]string]():
		return asStringMap
	case k == reflect.Map && planKindOf(t.Key()) == asString && t.Elem().Kind() != reflect.Interface:
		return asMap
	case k == reflect.Struct:
		return asStruct
	default:
		return byLibrary
	}
}

// fields returns the fields of a struct that is embedded at index. It returns false if the
// library has special rules for one of them.
func (made planner) fields(t reflect.Type, index []int) (all []planField, ok bool) {
	for f := range t.Fields() {
		tag, at := f.Tag.Get("codec"), slices.Concat(index, f.Index)
		name, option, _ := strings.Cut(tag, ",")
		switch k := f.Type.Kind(); {
		case f.Name == "_struct": // its tag has options for the whole struct
			return nil, false
		case tag == "-" || !f.IsExported() && !f.Anonymous:
		case f.Anonymous && k == reflect.Struct && tag == "":
			embedded, ok := made.fields(f.Type, at)
			if !ok {
				return nil, false
			}
			all = append(all, embedded...)
		case f.Anonymous, option != "" && (option != "omitempty" || k == reflect.Struct || k == reflect.Array),
			k == reflect.Func, k == reflect.Chan, k == reflect.Complex64, k == reflect.Complex128, k == reflect.UnsafePointer:
			return nil, false
		default:
			if name == "" {
				name = f.Name
			}
			all = append(all, planField{plan: made.plan(f.Type), name: name, index: at, omitEmpty: option != "", key: string(appendText(nil, name))})
		}
	}
	return all, true
}

// setZeros sets planField.zero. Most fields of a message are empty, often whole structs of them. The decoder passes such
// a field with one comparison.
func (p *plan) setZeros(t reflect.Type) {
	for i := range p.fields {
		if f := &p.fields[i]; f.knowsZero() {
			f.zero = string(new(planEncoder).value([]byte(f.key), f.plan, f.of(reflect.Zero(t))))
		}
	}
}

// knowsZero reports whether the zero value is encoded without the library.
func (p *plan) knowsZero() bool {
	return p.nilable || p.kind != byLibrary && !slices.ContainsFunc(p.fields, func(f planField) bool { return !f.knowsZero() })
}
