package wire

import (
	"cmp"
	"encoding"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"

	"github.com/hashicorp/go-msgpack/v2/codec"
)

// CheckMaps returns an error if the first value in buf is truncated, or has another kind of value where the type of out has a map.
//
// The msgpack library takes almost any value there for the start of a map, and parses its content as entries. A string could thus
// carry lengths and elements past all checks of size and density.
func CheckMaps(buf []byte, out any) error {
	t := reflect.TypeOf(out)
	if v, ok := out.(reflect.Value); ok { // the library accepts both
		t = v.Type()
	}
	_, err := checkMaps(buf, t, 0, nil)
	return err
}

// unknownField inspects a field that its struct lacks. It returns a type to check the value as, or nil to skip it.
type unknownField func(name string, value []byte) (reflect.Type, error)

// checkMaps checks one value, and returns the bytes after it. t is nil for a value that the library discards.
func checkMaps(buf []byte, t reflect.Type, depth int, unknown unknownField) (rest []byte, err error) {
	if len(buf) == 0 {
		return nil, errTruncated
	}
	l, tag := layoutOf(t), buf[0]
	isMap, isArray := tag&0xf0 == 0x80 || tag == 0xde || tag == 0xdf, tag&0xf0 == 0x90 || tag == 0xdc || tag == 0xdd
	if l.kind == reflect.Map && !isMap && tag != 0xc0 {
		return nil, fmt.Errorf("expected a map for %s, got type byte 0x%02x", t, tag)
	}
	if l.kind == reflect.Invalid || !isMap && !isArray {
		rest, _, err = skip(buf)
		return rest, err
	}
	elements, size := element(buf)
	switch {
	case size+elements > int64(len(buf)):
		return nil, errTruncated
	case depth > MaxDepth:
		return nil, fmt.Errorf("the message is nested more than %d levels deep", MaxDepth)
	case l.kind == reflect.Struct && isMap:
		return l.checkFields(buf[size:], int(elements/2), depth+1, unknown)
	case l.shadowed && elements > 0:
		return nil, fmt.Errorf("expected a map for %s, got an array", t)
	}
	rest = buf[size:]
	for i := 0; i < int(elements) && err == nil; i++ {
		rest, err = checkMaps(rest, l.elementType(i), depth+1, unknown)
	}
	return rest, err
}

// checkFields checks the n entries of a map that is decoded into a struct.
func (l *layout) checkFields(buf []byte, n, depth int, unknown unknownField) (rest []byte, err error) {
	for range n {
		var name []byte
		if name, buf, err = cutFieldName(buf); err != nil {
			return nil, err
		}
		t := l.byName[string(name)].Type
		if t == nil && unknown != nil {
			if t, err = unknown(string(name), buf); err != nil {
				return nil, err
			}
		}
		if buf, err = checkMaps(buf, t, depth, unknown); err != nil {
			return nil, err
		}
	}
	return buf, nil
}

// cutFieldName returns the string or byte string at the beginning of buf, and the bytes after it.
func cutFieldName(buf []byte) (name, rest []byte, err error) {
	if rest, _, err = skip(buf); err != nil {
		return nil, nil, err
	}
	switch tag, end := buf[0], len(buf)-len(rest); {
	case tag&0xe0 == 0xa0:
		return buf[1:end], rest, nil
	case tag >= 0xc4 && tag <= 0xc6 || tag >= 0xd9 && tag <= 0xdb:
		return buf[1+formats[tag-0xc0].lengthSize : end], rest, nil
	default:
		return nil, nil, fmt.Errorf("expected a field name, got type byte 0x%02x", tag)
	}
}

// layout has the types that the library decodes a container's elements into.
type layout struct {
	kind     reflect.Kind   // Map, Slice or Struct; Invalid for scalars, interfaces and types that decode themselves
	elements []reflect.Type // a map's key and value, a slice's element, or a struct's fields in order
	byName   map[string]reflect.StructField
	shadowed bool // a struct has two fields of one name, so their positions are ambiguous
}

func (l *layout) elementType(i int) reflect.Type {
	if l.kind == reflect.Struct && i >= len(l.elements) {
		return nil
	}
	return l.elements[i%len(l.elements)]
}

var layouts sync.Map // reflect.Type → *layout

func layoutOf(t reflect.Type) *layout {
	known, ok := layouts.Load(t)
	if !ok {
		known, _ = layouts.LoadOrStore(t, newLayout(pointee(t)))
	}
	return known.(*layout)
}

func newLayout(t reflect.Type) *layout {
	switch {
	case t == nil || decodesItself(t):
	case t.Kind() == reflect.Map:
		return &layout{kind: reflect.Map, elements: []reflect.Type{t.Key(), t.Elem()}}
	case t.Kind() == reflect.Slice || t.Kind() == reflect.Array:
		return &layout{kind: reflect.Slice, elements: []reflect.Type{t.Elem()}}
	case t.Kind() == reflect.Struct:
		l := &layout{kind: reflect.Struct, byName: map[string]reflect.StructField{}}
		l.addFields(t, nil)
		return l
	}
	return &layout{}
}

// addFields adds the fields of a struct that is embedded at index. Of two fields with one name, the outer one is decoded.
func (l *layout) addFields(t reflect.Type, index []int) {
	for f := range t.Fields() {
		name, _, _ := strings.Cut(f.Tag.Get("codec"), ",")
		switch f.Index = slices.Concat(index, f.Index); {
		case f.Anonymous && name == "" && pointee(f.Type).Kind() == reflect.Struct:
			l.addFields(pointee(f.Type), f.Index)
		case f.IsExported() && name != "-":
			name = cmp.Or(name, f.Name)
			other, taken := l.byName[name]
			if !taken || len(f.Index) < len(other.Index) {
				l.byName[name] = f
			}
			l.elements, l.shadowed = append(l.elements, f.Type), l.shadowed || taken
		}
	}
}

func decodesItself(t reflect.Type) bool {
	p := reflect.PointerTo(t)
	return p.Implements(reflect.TypeFor[codec.Selfer]()) ||
		p.Implements(reflect.TypeFor[encoding.BinaryMarshaler]()) && p.Implements(reflect.TypeFor[encoding.BinaryUnmarshaler]())
}

func pointee(t reflect.Type) reflect.Type {
	for t != nil && t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return t
}
