package configentry

import (
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/util/nearest"
	"github.com/actor-consul/consul/messages/keyname"
	"github.com/actor-consul/consul/messages/wire"
)

// ErrLeaderOnly rejects a client's write of a kind that only the leader writes. The message is Consul's.
var ErrLeaderOnly = fmt.Errorf("%w: only writeable by controller", wire.ErrPermissionDenied)

// DecodeJSON is Decode for JSON.
func DecodeJSON(text []byte) (wire.ConfigEntry, error) {
	var raw map[string]any
	if err := json.Unmarshal(text, &raw); err != nil {
		return nil, err
	}
	return Decode(raw)
}

// Decode makes an entry from parsed HCL or JSON. A key may be written as in Go
// or with underscores (PathPrefix, path_prefix), in any case. An unknown key is an error
// that names the one that was probably meant: without the key, an intention could allow
// more than its author wants.
func Decode(raw map[string]any) (wire.ConfigEntry, error) {
	kind, err := kindOf(raw)
	if err != nil {
		return nil, err
	}
	blank, err := wire.NewConfigEntry(kind, "")
	if err != nil {
		return nil, err
	}
	if _, opaque := blank.(*wire.OpaqueConfigEntry); opaque {
		return nil, ErrLeaderOnly
	}
	named, err := fieldNames(raw, reflect.TypeOf(blank), nil)
	if err != nil {
		return nil, err
	}
	e, err := api.DecodeConfigEntry(named.(map[string]any))
	if err != nil {
		return nil, err
	}
	return e, wire.CheckTenancy(e)
}

func kindOf(raw map[string]any) (string, error) {
	for key, value := range raw {
		if strings.EqualFold(key, "kind") {
			if kind, ok := value.(string); ok {
				return kind, nil
			}
			return "", fmt.Errorf("Kind value in payload is not a string")
		}
	}
	return "", fmt.Errorf("Payload does not contain a kind/Kind key at the top level")
}

// serverFields are keys that servers add to an entry and that the Go client has no fields
// for. An entry that was read from a server can be written back with them.
var serverFields = []string{"createindex", "modifyindex", "hash", "enterprisemeta", "raftindex"}

// fieldNames returns a parsed value in which the keys are the names of the fields of t. Keys
// of maps are the user's own and stay as they are. path is where the value stands.
func fieldNames(value any, t reflect.Type, path *keyPath) (any, error) {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	switch v := value.(type) {
	case []map[string]any: // blocks of HCL
		list := make([]any, len(v))
		for i := range v {
			list[i] = v[i]
		}
		return fieldNames(list, t, path)
	case []any:
		if t.Kind() == reflect.Struct && len(v) == 1 { // HCL has each block as a list
			return fieldNames(v[0], t, path)
		}
		if t.Kind() == reflect.Slice {
			t = t.Elem()
		}
		list := make([]any, len(v))
		for i, element := range v {
			var err error
			if list[i], err = fieldNames(element, t, &keyPath{above: path, index: i}); err != nil {
				return nil, err
			}
		}
		return list, nil
	case map[string]any:
		switch t.Kind() {
		case reflect.Slice: // a single block where a list is meant
			return fieldNames(v, t.Elem(), path)
		case reflect.Map:
			return mapValues(v, t.Elem(), path)
		case reflect.Struct:
			return structFields(v, t, path)
		}
	}
	return wire.LimitInt(nil, t, value) // the client's decoder accepts no hooks
}

func mapValues(v map[string]any, element reflect.Type, path *keyPath) (any, error) {
	named := make(map[string]any, len(v))
	for _, key := range slices.Sorted(maps.Keys(v)) {
		var err error
		if named[key], err = fieldNames(v[key], element, &keyPath{above: path, key: key}); err != nil {
			return nil, err
		}
	}
	return named, nil
}

func structFields(v map[string]any, t reflect.Type, path *keyPath) (any, error) {
	fields := fieldsOf(t)
	named := make(map[string]any, len(v))
	for _, key := range slices.Sorted(maps.Keys(v)) {
		f, ok := fields.find(key)
		at := &keyPath{above: path, key: key}
		switch {
		case !ok && path == nil && keyname.Fold(key) == "kind": // some entries have no field for it
			named["Kind"] = v[key]
			continue
		case !ok && slices.Contains(serverFields, keyname.Fold(key)):
			if err := wire.CheckUntypedTenancy(v[key]); err != nil {
				return nil, err
			}
			continue
		case !ok:
			return nil, fields.unknown(at, key)
		}
		if _, twice := named[f.Name]; twice {
			return nil, fmt.Errorf("config key %.200q is given twice, in two spellings", at.String())
		}
		var err error
		if named[f.Name], err = fieldNames(v[key], f.Type, at); err != nil {
			return nil, err
		}
	}
	return named, nil
}

// keyPath says where a value stands: below a key, or in a list. nil is the entry itself. Its text is
// made for an error only, because a key may be long and have many values below it.
type keyPath struct {
	above *keyPath
	key   string // empty: an element of a list
	index int
}

// String implements fmt.Stringer.
func (p *keyPath) String() string {
	switch {
	case p == nil:
		return ""
	case p.key == "":
		return fmt.Sprintf("%s[%d]", p.above, p.index)
	case p.above == nil:
		return p.key
	default:
		return p.above.String() + "." + p.key
	}
}

// structKeys has the fields of a struct by keyname.Fold.
type structKeys map[string]reflect.StructField

var knownFields sync.Map // by reflect.Type: structKeys

func fieldsOf(t reflect.Type) structKeys {
	if known, ok := knownFields.Load(t); ok {
		return known.(structKeys)
	}
	keys := structKeys{}
	for _, f := range reflect.VisibleFields(t) {
		if !f.IsExported() || f.Anonymous {
			continue
		}
		keys[keyname.Fold(f.Name)] = f
		if alias := f.Tag.Get("alias"); alias != "" {
			keys[keyname.Fold(alias)] = f
		}
	}
	knownFields.Store(t, keys)
	return keys
}

func (k structKeys) find(key string) (reflect.StructField, bool) {
	f, ok := k[keyname.Fold(key)]
	return f, ok
}

// unknown returns the error for a key that the struct has no field for.
func (k structKeys) unknown(path *keyPath, key string) error {
	var names []string
	for _, f := range k {
		if f.Name != "Namespace" && f.Name != "Partition" { // those of Consul Enterprise
			names = append(names, f.Name)
		}
	}
	slices.Sort(names)
	names = slices.Compact(names)
	text := fmt.Sprintf("invalid config key %.200q", path.String())
	if near := nearest.Word(strings.ReplaceAll(key, "_", ""), names); near != "" {
		text += "; did you mean " + near + "?"
	}
	return wire.ListErrors([]string{text})
}
