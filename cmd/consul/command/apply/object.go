package apply

import (
	"crypto/sha256"
	jsonv1 "encoding/json"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"fmt"
	"maps"
	"path"
	"reflect"
	"slices"
)

// object is a key, a config entry or another object, in the source or in the cluster.
type object[T any] struct {
	value   T
	path    string // in the layout, without an extension
	content string // the normal form, which is equal for objects that do not differ
	index   uint64 // the ModifyIndex in the cluster
	kept    string // why -prune must not delete it from the cluster
	file    *file  // nil in the cluster
}

// modifyIndex returns the index for a check-and-set, which is 0 for a missing object.
func (o *object[T]) modifyIndex() uint64 {
	if o == nil {
		return 0
	}
	return o.index
}

// valueOf returns an object's value, or nil for a missing object.
func valueOf[T any](o *object[T]) (value T) {
	if o == nil {
		return value
	}
	return o.value
}

// fail returns an error with the object's path, file and line. It returns nil for nil.
func (o *object[T]) fail(err error) error {
	switch {
	case err == nil:
		return nil
	case o.file == nil:
		return fmt.Errorf("%s: %w", o.path, err)
	case o.file.path == o.path:
		return o.file.fail(err)
	default:
		return fmt.Errorf("%s: %s: %w", o.file.locate(err, path.Base(o.path)), o.path, err)
	}
}

// objects is a set of objects. Its zero value is empty.
type objects[T any] struct{ byPath map[string]*object[T] }

func (s *objects[T]) get(path string) *object[T] { return s.byPath[canonical(path)] }

func (s *objects[T]) put(o *object[T]) {
	if s.byPath == nil {
		s.byPath = map[string]*object[T]{}
	}
	s.byPath[canonical(o.path)] = o
}

// declare adds an object of a file, which must be the only one with its path.
func (s *objects[T]) declare(o *object[T], f *file) error {
	if first := s.get(o.path); first != nil {
		return fmt.Errorf("%s is also defined in %s; remove one of the two", o.path, first.file.name)
	}
	o.file = f
	s.put(o)
	return nil
}

// offer declares an object if it is selected.
func (s *objects[T]) offer(o *object[T], f *file, sc *scope) error {
	if !sc.selects(o.path, f.path) {
		return nil
	}
	return s.declare(o, f)
}

func (s *objects[T]) sorted() []*object[T] {
	all := make([]*object[T], 0, len(s.byPath))
	for _, path := range slices.Sorted(maps.Keys(s.byPath)) {
		all = append(all, s.byPath[path])
	}
	return all
}

// sides holds the objects of one type in the source and in the cluster.
type sides[T any] struct{ source, cluster objects[T] }

func (s *sides[T]) isEmpty() bool { return len(s.source.byPath) == 0 }

// missing returns the source's objects that the cluster lacks, or hides.
func (s *sides[T]) missing() []*object[T] {
	return slices.DeleteFunc(s.source.sorted(), func(o *object[T]) bool { return s.cluster.get(o.path) != nil })
}

// prepare calls a function that validates and completes an object, for each one that differs from the cluster. was may be nil. An
// unchanged object is valid, even if the servers accepted it under earlier rules.
func (s *sides[T]) prepare(p *plan, prepare func(next, was *object[T]) error) {
	for _, next := range s.source.sorted() {
		if was := s.cluster.get(next.path); was == nil || was.content != next.content {
			p.problems.add(next.fail(prepare(next, was)))
		}
	}
}

var documentOptions = json.JoinOptions(jsonv1.DefaultOptionsV1(), json.OmitZeroStructFields(true), jsontext.EscapeForHTML(false), jsontext.WithIndent("  "))

// document returns an object as JSON without its empty fields.
func document[T any](v T) string {
	clearEmpty(reflect.ValueOf(&v))
	text, err := json.Marshal(v, documentOptions)
	if err != nil {
		panic(err) // all values were decoded from JSON or msgpack, into types of the API
	}
	return string(text) + "\n"
}

// clearEmpty sets the empty slices and maps in structs to nil. Servers return either for an omitted field.
func clearEmpty(v reflect.Value) {
	switch v.Kind() {
	case reflect.Pointer:
		clearEmpty(v.Elem())
	case reflect.Struct:
		for _, field := range v.Fields() {
			clearEmpty(field)
		}
	case reflect.Slice, reflect.Map:
		if v.Len() == 0 && v.CanSet() {
			v.SetZero()
		}
		for i := 0; v.Kind() == reflect.Slice && i < v.Len(); i++ {
			clearEmpty(v.Index(i))
		}
	}
}

// masked returns a placeholder for a token or a private key, which differs if they do.
func masked(secret string) string {
	if secret == "" {
		return ""
	}
	digest := sha256.Sum256([]byte(secret))
	return fmt.Sprintf("(hidden, SHA-256 %x…)", digest[:8])
}
