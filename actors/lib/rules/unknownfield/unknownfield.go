// Package unknownfield finds the fields that decoding JSON would drop, for request bodies and for the untyped parts of configuration files.
package unknownfield

import (
	"cmp"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"

	"github.com/actor-consul/consul/actors/lib/util/nearest"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/keyname"
	"github.com/actor-consul/consul/messages/wire"
)

// Field is a member of a JSON object that decoding drops.
type Field struct {
	Name   string
	known  []string // the fields that the type has
	Tenant string   // "Namespaces" or "Partitions", if the field names a tenant

	// OfRegistration says that the field describes a node, a service or a check.
	OfRegistration bool

	in       reflect.Type
	value    []byte
	repeated bool // the name is known, but the object has it twice
	alone    bool // the object has no known field with a value
	excess   bool // it comes after maxCompared others
}

// Error implements error. The text begins like that of package json, which clients match.
func (f *Field) Error() string {
	text := fmt.Sprintf("json: unknown field %.64q", f.Name)
	if f.Tenant != "" {
		return text + " - " + f.Tenant + " are a Consul Enterprise feature"
	}
	if f.repeated {
		return fmt.Sprintf("json: field %.64q is given twice; put several checks into one Checks list", f.Name)
	}
	if f.isTokenFile() {
		return text + "; only services, checks and watches in configuration files have a token file, and a request sends its token in X-Consul-Token"
	}
	if near := nearest.Word(f.Name, f.known); near != "" {
		return text + "; did you mean " + near + "?"
	}
	return text + "; the known fields are " + strings.Join(f.known, ", ")
}

// otherNames are names that a type accepts beside those of its fields.
var otherNames = map[reflect.Type][]string{
	reflect.TypeFor[wire.CheckType]():         {"ID", "Args", "Script"},
	reflect.TypeFor[wire.CheckDefinition]():   {"ID", "Args", "Script"},
	reflect.TypeFor[wire.NodeService]():       {"ContentHash", "Datacenter"}, // from a service that was read before
	reflect.TypeFor[wire.DeregisterRequest](): {"Address"},                   // clients send it; Consul ignores it, too
}

// Find returns the fields of a body that decoding into a value of type t ignores. The body
// begins with valid JSON.
func Find(body []byte, t reflect.Type) []*Field {
	found := unknownIn(&jsonCursor{rest: body}, t)
	for _, f := range found[min(len(found), maxCompared):] {
		f.excess = true
	}
	return found
}

// maxCompared is the number of a body's unknown fields that are compared with the known names, which is slow. Later ones count as mistakes.
const maxCompared = 4096

// unknownIn returns the unknown fields of the value at the cursor, and moves behind it.
func unknownIn(in *jsonCursor, t reflect.Type) (found []*Field) {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	switch begin, kind := in.peek(), t.Kind(); {
	case begin == '{' && kind == reflect.Struct:
		return unknownInStruct(in, t)
	case begin == '{' && kind == reflect.Map:
		for in.next() {
			in.name()
			found = append(found, unknownIn(in, t.Elem())...)
		}
	case begin == '[' && (kind == reflect.Slice || kind == reflect.Array):
		for in.next() {
			found = append(found, unknownIn(in, t.Elem())...)
		}
	default:
		in.skip()
	}
	return found
}

// CheckTargets lists the fields that say what a check tests.
var CheckTargets = []string{"HTTP", "TCP", "UDP", "GRPC", "H2PING", "Args", "Script", "ScriptArgs", "OSService", "AliasService"}

// onlyOnce lists the fields whose repetition would replace a check.
var onlyOnce = append([]string{"Check", "Checks"}, CheckTargets...)

func unknownInStruct(in *jsonCursor, t reflect.Type) (found []*Field) {
	fields := jsonFieldsOf(t)
	var seen uint // a bit for each of onlyOnce
	empty := true
	for in.next() {
		key := in.name()
		field, ok := fields.byName[string(key)]
		name := ""
		if !ok {
			name = fields.fold(string(key))
			field, ok = fields.byName[name]
		}
		if i := slices.IndexFunc(onlyOnce, func(once string) bool { return strings.EqualFold(once, string(key)) }); ok && i >= 0 {
			if seen&(1<<i) != 0 {
				found = append(found, &Field{Name: string(key), repeated: true})
			}
			if in.peek() != 'n' { // null
				seen |= 1 << i
			}
		}
		empty = empty && (!ok || in.peek() == 'n') // null
		switch {
		case ok && field != nil:
			found = append(found, unknownIn(in, field)...)
		case ok:
			in.skip()
		case name == "namespace" || name == "partition":
			var tenant string
			if json.Unmarshal(in.skip(), &tenant) != nil || !identity.IsDefault(tenant) {
				found = append(found, &Field{Name: string(key), Tenant: strings.ToUpper(name[:1]) + name[1:] + "s"})
			}
		case name == "enterprisemeta":
			found = append(found, unknownIn(in, reflect.TypeFor[struct{}]())...)
		default:
			found = append(found, &Field{Name: string(key), known: fields.names, in: t, value: in.skip()})
		}
	}
	for _, f := range found {
		f.alone = f.alone || empty && f.in == t
		f.OfRegistration = f.OfRegistration || t == reflect.TypeFor[wire.Node]() || t == reflect.TypeFor[wire.NodeService]() || t == reflect.TypeFor[wire.HealthCheck]()
	}
	return found
}

// Exact marks a type that has its own UnmarshalJSON, but does not accept names in snake case.
type Exact interface{ ExactFieldNames() }

// jsonFields are the fields of a struct that package json fills in.
type jsonFields struct {
	names  []string                // sorted
	byName map[string]reflect.Type // by their names, and by these in lower case; nil for otherNames
	snake  bool                    // the type's own UnmarshalJSON also accepts service_id for ServiceID
}

// fold returns a name of a body as byName has it.
func (f *jsonFields) fold(name string) string {
	if f.snake {
		return keyname.Fold(name)
	}
	return strings.ToLower(name)
}

// knownFields has the results of jsonFieldsOf by type.
var knownFields sync.Map

func jsonFieldsOf(t reflect.Type) *jsonFields {
	if known, ok := knownFields.Load(t); ok {
		return known.(*jsonFields)
	}
	fields := &jsonFields{
		byName: map[string]reflect.Type{},
		snake:  reflect.PointerTo(t).Implements(reflect.TypeFor[json.Unmarshaler]()) && !reflect.PointerTo(t).Implements(reflect.TypeFor[Exact]()),
	}
	add := func(name string, t reflect.Type) {
		fields.byName[name], fields.byName[strings.ToLower(name)] = t, t
		fields.names = append(fields.names, name)
	}
	for _, f := range reflect.VisibleFields(t) {
		if name, _, _ := strings.Cut(f.Tag.Get("json"), ","); f.IsExported() && name != "-" && (name != "" || !f.Anonymous) {
			add(cmp.Or(name, f.Name), f.Type)
		}
	}
	for _, name := range otherNames[t] {
		add(name, nil)
	}
	slices.Sort(fields.names)
	fields.names = slices.Compact(fields.names)
	knownFields.Store(t, fields)
	return fields
}
