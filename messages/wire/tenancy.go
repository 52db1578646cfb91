package wire

import (
	"bytes"
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/identity"
)

// An object of another namespace or partition must not be taken for the default one's object of the same name. These checks find
// such names by their field names, so they also cover new types. They run before the log: applying an entry never depends on them.

// CheckTenancy returns an error if a struct field at any depth of v names a foreign namespace or partition. It skips free-form
// values, and structs of the types in except.
func CheckTenancy(v any, except ...reflect.Type) error {
	return checkTenancy(reflect.ValueOf(v), except)
}

func checkTenancy(v reflect.Value, except []reflect.Type) (err error) {
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		return checkTenancy(v.Elem(), except)
	case reflect.Slice:
		for i := 0; i < v.Len() && err == nil; i++ {
			err = checkTenancy(v.Index(i), except)
		}
	case reflect.Map:
		for all := v.MapRange(); err == nil && all.Next(); {
			err = checkTenancy(all.Value(), except)
		}
	case reflect.Struct:
		if !slices.Contains(except, v.Type()) {
			return checkStructTenancy(v, except)
		}
	}
	return err
}

func checkStructTenancy(v reflect.Value, except []reflect.Type) (err error) {
	if v.Type() == reflect.TypeFor[newerEntry]() {
		e, _ := reflect.TypeAssert[newerEntry](v)
		return cmp.Or(CheckTenancy(e.ConfigEntry, except...), e.newer.checkTenancy())
	}
	for _, f := range tenancyFieldsOf(v.Type()) {
		if f.scope != "" {
			err = f.scope.CheckIncludes(v.Field(f.index).String())
		} else if err = checkTenancy(v.Field(f.index), except); err != nil {
			err = fmt.Errorf("%s: %w", v.Type().Field(f.index).Name, err)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// tenancyField is a field that names a tenant or, without a scope, may contain such a field.
type tenancyField struct {
	index int
	scope identity.Scope
}

// otherTenancy lists the types that CheckTenancy never inspects.
var otherTenancy = []reflect.Type{
	reflect.TypeFor[PeerRemote](),          // the peer's own partition
	reflect.TypeFor[api.ServiceConsumer](), // an export to a partition reaches no consumer
	// The validation of resolvers rejects every value, with Consul's messages.
	reflect.TypeFor[api.ServiceResolverRedirect](), reflect.TypeFor[api.ServiceResolverFailover](),
}

var tenancyFields sync.Map // reflect.Type → []tenancyField

func tenancyFieldsOf(t reflect.Type) []tenancyField {
	if known, ok := tenancyFields.Load(t); ok {
		return known.([]tenancyField)
	}
	var all []tenancyField
	for f := range t.Fields() {
		if scope, ok := identity.ScopeOf(f.Name); ok && f.Type.Kind() == reflect.String {
			all = append(all, tenancyField{f.Index[0], scope})
		} else if (f.IsExported() || f.Anonymous) && mayHaveTenancy(f.Type) {
			all = append(all, tenancyField{index: f.Index[0]})
		}
	}
	tenancyFields.Store(t, all)
	return all
}

func mayHaveTenancy(t reflect.Type) bool {
	for t.Kind() == reflect.Pointer || t.Kind() == reflect.Slice || t.Kind() == reflect.Map {
		t = t.Elem()
	}
	return t.Kind() == reflect.Struct && !slices.Contains(otherTenancy, t) || t == reflect.TypeFor[ConfigEntry]()
}

func (n *newerFields) checkTenancy() error {
	if n == nil {
		return nil
	}
	err := CheckUntypedTenancy(n.here)
	for _, inner := range n.within {
		err = cmp.Or(err, inner.checkTenancy())
	}
	for _, element := range n.list {
		err = cmp.Or(err, element.newer.checkTenancy())
	}
	return err
}

// freeForm lists the fields whose keys are chosen by the user.
var freeForm = []string{"arguments", "config", "header", "meta"}

// CheckUntypedTenancy is CheckTenancy for parsed JSON or HCL.
func CheckUntypedTenancy(value any) (err error) {
	switch v := reflect.ValueOf(value); v.Kind() {
	case reflect.Slice:
		for i := 0; i < v.Len() && err == nil; i++ {
			err = CheckUntypedTenancy(v.Index(i).Interface())
		}
	case reflect.Map:
		fields, _ := value.(map[string]any)
		for key, field := range fields {
			name, isText := field.(string)
			if scope, ok := identity.ScopeOf(key); ok && isText {
				err = cmp.Or(err, scope.CheckIncludes(name))
			} else if !slices.Contains(freeForm, strings.ToLower(key)) {
				err = cmp.Or(err, CheckUntypedTenancy(field))
			}
		}
	}
	return err
}

// CheckDroppedTenancy returns an error if msgpack names a foreign namespace or partition in a field that the type of out lacks, and
// that Decode therefore drops. Consul Enterprise adds such fields to most requests and snapshot records.
func CheckDroppedTenancy(buf []byte, out any) error {
	if !setsField(buf, identity.Namespace) && !setsField(buf, identity.Partition) {
		return nil
	}
	_, err := targetPlan(out).check(buf, 0, visitor{unknown: checkDroppedField})
	return err
}

// setsField reports whether the end of a field name occurs without an empty string after it. It spares most messages the full walk.
func setsField(buf []byte, suffix identity.Scope) (found bool) {
	for {
		if _, buf, found = bytes.Cut(buf, []byte(suffix)); !found || len(buf) > 0 && buf[0] != tagShortText {
			return found
		}
	}
}

func checkDroppedField(field string, value []byte) (*plan, error) {
	if scope, ok := identity.ScopeOf(field); ok {
		name, _ := parseString(value) // a value of another type names nothing
		return discarded, scope.CheckIncludes(string(name))
	}
	return targetPlan(tenancyContainers[field]), nil
}

// tenancyContainers holds the shapes of Consul Enterprise's fields that have tenants inside them.
var tenancyContainers = map[string]any{"EnterpriseMeta": struct{}{}, "NamespaceRules": []struct{}{}}

// The protobuf fields that name a tenant. Unmarshal checks them, and Marshal omits them.
var (
	protoNamespace = ProtoField{scope: identity.Namespace}
	protoPartition = ProtoField{scope: identity.Partition}
	// peerTenancy is the EnterpriseMeta of an imported object. Its partition is the peer's own, so it may have any name.
	peerTenancy = ProtoField{Message: ProtoMessage{1: protoNamespace}}
)

// CheckPeeringTenancy returns an error if the protobuf of a peering or a trust bundle belongs to a foreign partition.
func CheckPeeringTenancy(proto []byte) error {
	return ProtoMessage{3: protoPartition}.Unmarshal(proto, &struct{}{})
}
