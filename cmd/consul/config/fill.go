package config

import (
	"cmp"
	"fmt"
	"reflect"
	"strings"
	"time"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/secret"
)

// tagName is the struct tag that connects a field to a key: `config:"name"`. On a field of a struct type, the name is that
// of a section, and the struct has the keys of the section. With the name ".", they are keys of the section around it.
// A name that begins with a slash is a full name. With `config:"name,other"` on a field of a struct type, the tag `other` of
// the fields in it has their names, for two sections that share the struct.
const tagName = "config"

// field is a tagged field of a struct, or of a struct nested in it.
type field struct {
	path  string // full name of the key
	index []int  // for reflect.Value.FieldByIndex
	typ   reflect.Type
}

// fieldsOf returns the tagged fields of a struct type.
func fieldsOf(t reflect.Type) []field { return appendFields(nil, t, tagName, "", nil) }

func appendFields(list []field, t reflect.Type, tag, prefix string, index []int) []field {
	for i := range t.NumField() {
		f := t.Field(i)
		name, option, _ := strings.Cut(f.Tag.Get(tag), ",")
		if name == "" {
			continue
		}
		fieldIndex := append(append([]int(nil), index...), i)
		path, full := strings.CutPrefix(name, "/")
		switch {
		case name == ".":
			path = prefix
		case !full:
			path = join(prefix, name)
		}
		if f.Type.Kind() == reflect.Struct {
			list = appendFields(list, f.Type, cmp.Or(option, tagName), path, fieldIndex)
			continue
		}
		list = append(list, field{path: path, index: fieldIndex, typ: f.Type})
	}
	return list
}

// fill stores settings in the tagged fields of the struct that dst points to. It does not change the fields of keys that
// were not set.
func fill(dst any, fields []field, from settings) {
	v := reflect.ValueOf(dst).Elem()
	for _, f := range fields {
		if s, ok := from[f.path]; ok {
			v.FieldByIndex(f.index).Set(reflect.ValueOf(s.value).Convert(f.typ)) // an int may become a uint
		}
	}
}

// typeOf returns the Go type of a value of a kind.
func typeOf(k Kind) reflect.Type { //nolint:funlen // a table
	switch k {
	case Bool:
		return reflect.TypeFor[bool]()
	case Int, Count, Port:
		return reflect.TypeFor[int]()
	case Number:
		return reflect.TypeFor[float64]()
	case Text, Secret, CommaList:
		return reflect.TypeFor[string]()
	case Duration:
		return reflect.TypeFor[time.Duration]()
	case Texts:
		return reflect.TypeFor[[]string]()
	case Ints:
		return reflect.TypeFor[[]int]()
	case TextMap:
		return reflect.TypeFor[map[string]string]()
	case Durations:
		return reflect.TypeFor[map[string]time.Duration]()
	case Switches:
		return reflect.TypeFor[map[string]bool]()
	case Headers:
		return reflect.TypeFor[map[string][]string]()
	case ServicePorts:
		return reflect.TypeFor[[]ServicePort]()
	case Endpoints:
		return reflect.TypeFor[map[string]Endpoint]()
	case Services:
		return reflect.TypeFor[[]Service]()
	case Checks:
		return reflect.TypeFor[[]Check]()
	case Policies:
		return reflect.TypeFor[[]Policy]()
	case Tokens:
		return reflect.TypeFor[[]Token]()
	case KeyQuotas:
		return reflect.TypeFor[[]messages.KeyQuota]()
	case ServiceQuotas:
		return reflect.TypeFor[[]messages.ServiceQuota]()
	case Object:
		return reflect.TypeFor[map[string]any]()
	case Objects:
		return reflect.TypeFor[[]map[string]any]()
	case Any:
		return reflect.TypeFor[any]()
	}
	panic(fmt.Sprintf("config: unknown kind %d", k))
}

// kindOf returns the kind for a field of a definition: the first one with the field's Go type.
func kindOf(f field) Kind {
	if f.typ == reflect.TypeFor[secret.Text]() {
		return Secret
	}
	for k := Bool; k <= Any; k++ {
		if holds(f.typ, k) {
			return k
		}
	}
	panic(fmt.Sprintf("config: field %s has type %s, which no kind decodes to", f.path, f.typ))
}

// holds reports whether a type is the Go type of a kind, or its equivalent in package secret.
func holds(t reflect.Type, k Kind) bool {
	plain := typeOf(k)
	return t == plain || isSecretType(t) && t.Kind() == plain.Kind() && t.ConvertibleTo(plain)
}

func isSecretType(t reflect.Type) bool {
	return t.PkgPath() == reflect.TypeFor[secret.Text]().PkgPath()
}
