package http

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"sync"

	"github.com/actor-consul/consul/messages/lib/identity"
	"github.com/actor-consul/consul/messages/lib/keyname"
	"github.com/actor-consul/consul/messages/lib/nearest"
	"github.com/actor-consul/consul/messages/wire"
)

// An ignored field can change what a request means: without ServiceID, /v1/catalog/deregister
// removes the whole node. So unknown fields are refused, as in Consul. Only sessions and registrations are
// accepted with them, because programs newer than this agent send more; the log names the fields.

// unknownField is a field of a body that the type of the body does not have.
type unknownField struct {
	name   string
	known  []string // the fields that the type has
	tenant string   // "Namespaces" or "Partitions", if the field names a tenant

	// ofRegistration says that the field describes a node, a service or a check.
	ofRegistration bool
}

// Error implements error. The text begins like that of package json, which clients match.
func (f *unknownField) Error() string {
	text := fmt.Sprintf("json: unknown field %.64q", f.name)
	if f.tenant != "" {
		return text + " - " + f.tenant + " are a Consul Enterprise feature"
	}
	if near := nearest.Word(f.name, f.known); near != "" {
		return text + "; did you mean " + near + "?"
	}
	return text + "; the known fields are " + strings.Join(f.known, ", ")
}

// otherNames are names that a type accepts beside those of its fields.
var otherNames = map[reflect.Type][]string{
	reflect.TypeFor[wire.CheckType]():         {"Args", "Script"},
	reflect.TypeFor[wire.CheckDefinition]():   {"ID", "Args", "Script"},
	reflect.TypeFor[wire.NodeService]():       {"ContentHash", "Datacenter"}, // from a service that was read before
	reflect.TypeFor[wire.DeregisterRequest](): {"Address"},                   // clients send it; Consul ignores it, too
}

// unknownFields returns the fields of a body that decoding into a value of type t ignores. The body
// begins with valid JSON.
func unknownFields(body []byte, t reflect.Type) []*unknownField {
	return unknownIn(&jsonCursor{rest: body}, t)
}

// unknownIn returns the unknown fields of the value at the cursor, and moves behind it.
func unknownIn(in *jsonCursor, t reflect.Type) (found []*unknownField) {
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

func unknownInStruct(in *jsonCursor, t reflect.Type) (found []*unknownField) {
	fields := jsonFieldsOf(t)
	for in.next() {
		key := in.name()
		field, ok := fields.byName[string(key)]
		name := ""
		if !ok {
			name = fields.fold(string(key))
			field, ok = fields.byName[name]
		}
		switch {
		case ok && field != nil:
			found = append(found, unknownIn(in, field)...)
		case ok:
			in.skip()
		case name == "namespace" || name == "partition":
			var tenant string
			if json.Unmarshal(in.skip(), &tenant) != nil || !identity.IsDefault(tenant) {
				found = append(found, &unknownField{name: string(key), tenant: strings.ToUpper(name[:1]) + name[1:] + "s"})
			}
		case name == "enterprisemeta":
			found = append(found, unknownIn(in, reflect.TypeFor[struct{}]())...)
		default:
			in.skip()
			found = append(found, &unknownField{name: string(key), known: fields.names})
		}
	}
	if t == reflect.TypeFor[wire.Node]() || t == reflect.TypeFor[wire.NodeService]() || t == reflect.TypeFor[wire.HealthCheck]() {
		for _, f := range found {
			f.ofRegistration = true
		}
	}
	return found
}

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
		snake: t != reflect.TypeFor[wire.Session]() && t != reflect.TypeFor[autopilotJSON]() &&
			reflect.PointerTo(t).Implements(reflect.TypeFor[json.Unmarshaler]()),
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

// refuseUnknownInTxn is refuseUnknown for a transaction. It accepts and logs the unknown fields of
// registrations, unless the transaction also deregisters something.
func (r *request) refuseUnknownInTxn(prefix string, ops wire.TxnOps, fields []*unknownField) error {
	deregisters := slices.ContainsFunc(ops, deregistersSomething)
	var accepted, refused []*unknownField
	for _, f := range fields {
		if f.ofRegistration && f.tenant == "" && !deregisters {
			accepted = append(accepted, f)
		} else {
			refused = append(refused, f)
		}
	}
	r.warnOfUnknown("transaction", accepted)
	return refuseUnknown(prefix, refused)
}

func deregistersSomething(op *wire.TxnOp) bool {
	var verb wire.CatalogOp
	switch {
	case op.Node != nil:
		verb = op.Node.Verb
	case op.Service != nil:
		verb = op.Service.Verb
	case op.Check != nil:
		verb = op.Check.Verb
	}
	return verb == wire.CatalogDelete || verb == wire.CatalogDeleteCAS
}

// refuseUnknown returns an error for the first unknown field. prefix begins its text.
func refuseUnknown(prefix string, fields []*unknownField) error {
	if len(fields) == 0 {
		return nil
	}
	return newError(http.StatusBadRequest, prefix+": "+fields[0].Error())
}

// refuseTenants is refuseUnknown for only the fields that name a foreign namespace or partition.
func refuseTenants(prefix string, fields []*unknownField) error {
	return refuseUnknown(prefix, slices.DeleteFunc(slices.Clone(fields), func(f *unknownField) bool { return f.tenant == "" }))
}
