package memory

import (
	"reflect"
	"sync"

	"github.com/actor-consul/consul/messages/wire"
)

// SizeOf estimates how many bytes a value has in JSON or msgpack, without encoding it.
func SizeOf(v any) int64 {
	switch v := v.(type) {
	case nil:
		return 0
	case wire.DirEntries: // most requests are for a key, and are short
		return sizeOfEntries(v)
	case *wire.IndexedDirEntries:
		return sizeOfEntries(v.Entries)
	}
	value := reflect.ValueOf(v)
	return sizerOf(value.Type())(value)
}

func sizeOfEntries(all wire.DirEntries) int64 {
	const names = 100
	size := int64(names)
	for _, e := range all {
		size += int64(len(e.Key)+len(e.Value)*4/3+len(e.Session)) + names
	}
	return size
}

// sizer returns the size of a value of one type.
type sizer func(reflect.Value) int64

// sizers has the sizer of each reflect.Type that was needed.
var sizers sync.Map

// scalar is the size of a number or a boolean.
const scalar = 8

func sizeOfScalar(reflect.Value) int64 { return scalar }

func sizerOf(t reflect.Type) sizer {
	if s, ok := sizers.Load(t); ok {
		return s.(sizer)
	}
	s, _ := sizers.LoadOrStore(t, newSizer(t))
	return s.(sizer)
}

func newSizer(t reflect.Type) sizer {
	switch t.Kind() {
	case reflect.String:
		return func(v reflect.Value) int64 { return int64(v.Len()) + 2 }
	case reflect.Interface:
		return func(v reflect.Value) int64 {
			if v.IsNil() {
				return scalar
			}
			v = v.Elem()
			return sizerOf(v.Type())(v)
		}
	case reflect.Pointer:
		to := later(t.Elem())
		return func(v reflect.Value) int64 {
			if v.IsNil() {
				return scalar
			}
			return to()(v.Elem())
		}
	case reflect.Struct:
		return structSizer(t)
	case reflect.Slice, reflect.Array:
		if t.Elem().Kind() == reflect.Uint8 {
			return func(v reflect.Value) int64 { return int64(v.Len())*4/3 + 4 } // base64
		}
		return listSizer(later(t.Elem()))
	case reflect.Map:
		if t == reflect.TypeFor[map[string]string]() {
			return sizeOfStringMap
		}
		return mapSizer(later(t.Key()), later(t.Elem()))
	default:
		return sizeOfScalar
	}
}

// later returns the sizer of a type when it is needed for the first time: a type may contain itself.
func later(t reflect.Type) func() sizer {
	return sync.OnceValue(func() sizer { return sizerOf(t) })
}

func listSizer(element func() sizer) sizer {
	return func(v reflect.Value) int64 {
		size, sizeOf := int64(2), element()
		for i := range v.Len() {
			size += sizeOf(v.Index(i)) + 1
		}
		return size
	}
}

func mapSizer(key, element func() sizer) sizer {
	return func(v reflect.Value) int64 {
		size := int64(2)
		if v.Len() == 0 {
			return size
		}
		for pairs := v.MapRange(); pairs.Next(); {
			size += key()(pairs.Key()) + element()(pairs.Value()) + 2
		}
		return size
	}
}

// sizeOfStringMap is mapSizer for the most common map, without an allocation for each key and value.
func sizeOfStringMap(v reflect.Value) int64 {
	size := 2
	for key, value := range v.Interface().(map[string]string) {
		size += len(key) + len(value) + 6
	}
	return int64(size)
}

// structSizer returns a sizer that looks only at the fields whose sizes differ.
func structSizer(t reflect.Type) sizer {
	type field struct {
		index int
		size  sizer
	}
	var fields []field
	var texts []int // the string fields, which need no call
	fixed := int64(2)
	for i := range t.NumField() {
		f := t.Field(i)
		if !f.IsExported() && !f.Anonymous {
			continue
		}
		fixed += int64(len(f.Name)) + 4
		switch f.Type.Kind() {
		case reflect.String:
			texts, fixed = append(texts, i), fixed+2
		case reflect.Pointer, reflect.Interface, reflect.Struct, reflect.Slice, reflect.Array, reflect.Map:
			fields = append(fields, field{i, sizerOf(f.Type)})
		default:
			fixed += scalar
		}
	}
	return func(v reflect.Value) int64 {
		size := fixed
		for _, i := range texts {
			size += int64(v.Field(i).Len())
		}
		for _, f := range fields {
			size += f.size(v.Field(f.index))
		}
		return size
	}
}
