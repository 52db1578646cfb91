package extension

import (
	"fmt"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/actor-consul/consul/actors/lib/mesh/envoytype"
)

// PropertyOverride sets or removes fields of resources.
type PropertyOverride struct {
	ProxyType string
	Debug     bool // errors list all available fields
	Patches   []Patch
}

// Patch changes one field.
type Patch struct {
	ResourceFilter struct {
		ResourceType     string // a key of resources
		TrafficDirection string
		Services         []Service // the upstreams to patch; empty: all
	}
	Op, Path string
	Value    any
}

// resources maps the patchable resource types to their protobuf names.
var resources = map[string]string{
	"cluster": "envoy.config.cluster.v3.Cluster", "cluster-load-assignment": "envoy.config.endpoint.v3.ClusterLoadAssignment",
	"listener": "envoy.config.listener.v3.Listener", "route": "envoy.config.route.v3.RouteConfiguration",
}

func (o *PropertyOverride) check() (found []string) {
	if len(o.Patches) == 0 {
		return []string{"at least one patch is required"}
	}
	for i := range o.Patches {
		if err := o.Patches[i].check(o.Debug); err != nil {
			found = append(found, fmt.Sprintf("invalid Patches[%d]: %v", i, err))
		}
	}
	if o.ProxyType != "" && o.ProxyType != sidecar {
		found = append(found, fmt.Sprintf("invalid ProxyType '%q'; supported values: %s", o.ProxyType, sidecar))
	}
	return found
}

func (p *Patch) check(all bool) error {
	f := &p.ResourceFilter
	if f.ResourceType == "" && f.TrafficDirection == "" && len(f.Services) == 0 {
		return fmt.Errorf("field ResourceFilter is required")
	}
	for _, c := range []struct {
		field, value string
		can          []string
	}{
		{"ResourceType", f.ResourceType, []string{"cluster", "cluster-load-assignment", "listener", "route"}},
		{"TrafficDirection", f.TrafficDirection, []string{inbound, outbound}},
		{"Op", p.Op, []string{"add", "remove"}},
	} {
		if err := oneOf(c.field, c.value, c.can); err != nil {
			return err
		}
	}
	if len(f.Services) > 0 && f.TrafficDirection != outbound {
		return fmt.Errorf("patch contains non-empty ResourceFilter.Services but ResourceFilter.TrafficDirection is not %q", outbound)
	}
	for _, s := range f.Services {
		if s.Name == "" {
			return fmt.Errorf("service name is required")
		}
	}
	if p.Value != nil && p.Op != "add" {
		return fmt.Errorf("field Value is not supported for %s operation", p.Op)
	}
	example, err := envoytype.New(resources[f.ResourceType])
	if err != nil {
		return err
	}
	return p.Apply(example, all)
}

func oneOf(field, value string, can []string) error {
	for _, c := range can {
		if c == value {
			return nil
		}
	}
	if value == "" {
		return fmt.Errorf("field %s is required", field)
	}
	return fmt.Errorf("invalid %s '%q'; supported values: %s", field, value, strings.Join(can, ", "))
}

// Apply patches a resource. With all, errors list every available field.
func (p *Patch) Apply(resource proto.Message, all bool) error {
	m := resource.ProtoReflect()
	path := strings.Split(strings.TrimLeft(p.Path, "/"), "/")
	if path[0] == "" {
		return fmt.Errorf("non-empty, non-root Path is required;\n%s", fieldsOf(m.Descriptor(), all))
	}
	for i, name := range path {
		field := m.Descriptor().Fields().ByName(protoreflect.Name(name))
		switch {
		case name == "":
			return fmt.Errorf("empty field name in path")
		case field == nil:
			return fmt.Errorf("no match for field '%s'!\n%s", name, fieldsOf(m.Descriptor(), all))
		case i == len(path)-1 && p.Op == "remove":
			m.Clear(field)
			return nil
		case i == len(path)-1:
			return set(m, field, p.Value)
		case field.IsList():
			return fmt.Errorf("path contains member of repeated field '%s'; repeated field member access is not supported", name)
		case field.IsMap():
			return fmt.Errorf("path contains member of map field '%s'; map field member access is not supported", name)
		case field.Message() == nil:
			return fmt.Errorf("path contains member of non-message field '%s' (type '%s'); this type does not support child fields", name, field.Kind())
		case field.Message().FullName() == "google.protobuf.Any":
			return fmt.Errorf("variant-type message fields (google.protobuf.Any) are not supported")
		}
		m = m.Mutable(field).Message()
	}
	return nil
}

// set sets a field to a value, interpreted as protobuf JSON.
func set(m protoreflect.Message, field protoreflect.FieldDescriptor, value any) error {
	if value == nil {
		return fmt.Errorf("non-nil Value is required; use an empty map to reset all fields on a message or the 'remove' op to unset fields")
	}
	parts, isMap := value.(map[string]any)
	if isMap && field.Message() != nil && !field.IsMap() && plainText[field.Message().FullName()] {
		inner := m.NewField(field).Message()
		for name, part := range parts {
			f := inner.Descriptor().Fields().ByName(protoreflect.Name(name))
			if f == nil {
				return fmt.Errorf("no match for field '%s'!\n%s", name, fieldsOf(inner.Descriptor(), true))
			}
			if err := set(inner, f, part); err != nil {
				return err
			}
		}
		m.Set(field, protoreflect.ValueOfMessage(inner))
		return nil
	}
	read := m.New()
	if plainText[m.Descriptor().FullName()] { // a duration's JSON form has no seconds and nanos fields
		number, err := envoytype.New("google.protobuf.Int64Value")
		if err != nil {
			return err
		}
		if err := envoytype.FillValue(number, value); err != nil {
			return mismatch(field, value, err)
		}
		n := number.ProtoReflect().Get(number.ProtoReflect().Descriptor().Fields().ByNumber(1)).Int()
		if field.Kind() == protoreflect.Int32Kind {
			m.Set(field, protoreflect.ValueOfInt32(int32(n)))
		} else {
			m.Set(field, protoreflect.ValueOfInt64(n))
		}
		return nil
	}
	if err := envoytype.Fill(read.Interface(), envoytype.Fields{string(field.Name()): value}); err != nil {
		return mismatch(field, value, err)
	}
	if !read.Has(field) {
		m.Clear(field)
		return nil
	}
	m.Set(field, read.Get(field))
	return nil
}

// plainText lists the types whose JSON form is a string, but whose fields can still be patched.
var plainText = map[protoreflect.FullName]bool{"google.protobuf.Duration": true, "google.protobuf.Timestamp": true}

func mismatch(field protoreflect.FieldDescriptor, value any, err error) error {
	kind := field.Kind().String()
	if field.Message() != nil {
		kind = string(field.Message().FullName())
	}
	if field.IsList() {
		kind = "repeated " + kind
	}
	return fmt.Errorf("patch value type %T could not be applied to target field type '%s': %w", value, kind, err)
}

// fieldsOf lists a message's fields: all of them, or the first ten.
func fieldsOf(m protoreflect.MessageDescriptor, all bool) string {
	const few = 10
	var text strings.Builder
	fmt.Fprintf(&text, "available %s fields:\n", m.FullName())
	for i := range m.Fields().Len() {
		if i == few && !all {
			text.WriteString("First 10 fields for this message included, configure with `Debug = true` to print all.")
			break
		}
		text.WriteString(string(m.Fields().Get(i).Name()) + "\n")
	}
	return text.String()
}
