package wire

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/actor-consul/consul/messages/lib/identity"
)

// Log entries and snapshot records of peerings and resources contain protobuf, not msgpack.

// ProtoMessage has the known fields of a message by their numbers. Decode reads a message into a
// map by their names, and Encode writes it again, with the fields that this version does not know.
type ProtoMessage map[protowire.Number]ProtoField

// ProtoField is a field of a message. It is a message if Message is set, else a text or a
// number, as it comes.
type ProtoField struct {
	Name    string
	Message ProtoMessage
	List    bool // the values of several such fields
	Pairs   bool // each has a key (1) and a value (2), both texts

	scope identity.Scope // set for a field without a Name that holds a namespace or partition
}

// unknownProto is the name under which Decode keeps unknown fields, as they came.
const unknownProto = ""

var errProtobuf = errors.New("invalid protobuf")

// Decode returns the fields of a message: a string, a uint64, a map[string]any or, for a list,
// a []any.
func (m ProtoMessage) Decode(data []byte) (map[string]any, error) { return m.decode(data, 0) }

func (m ProtoMessage) decode(data []byte, depth int) (map[string]any, error) {
	if depth > MaxDepth {
		return nil, errProtobuf
	}
	fields := map[string]any{}
	err := eachProtoField(data, func(number protowire.Number, kind protowire.Type, value []byte) error {
		f, known := m[number]
		if !known {
			rest, _ := fields[unknownProto].([]byte)
			fields[unknownProto] = append(protowire.AppendTag(rest, number, kind), value...)
			return nil
		}
		v, err := f.decode(kind, value, depth)
		if err != nil {
			return fmt.Errorf("%s: %w", f.Name, err)
		}
		f.add(fields, v)
		return nil
	})
	if err != nil {
		return nil, err
	}
	return fields, nil
}

// pair is an element of a field with Pairs.
var pair = ProtoMessage{1: {Name: "key"}, 2: {Name: "value"}}

// Encode returns a message in protobuf. Fields with their zero value are left out.
func (m ProtoMessage) Encode(fields map[string]any) (data []byte) {
	for _, number := range slices.Sorted(maps.Keys(m)) {
		f := m[number]
		add := func(content []byte) {
			data = protowire.AppendBytes(protowire.AppendTag(data, number, protowire.BytesType), content)
		}
		switch v := fields[f.Name].(type) {
		case string:
			if v != "" {
				add([]byte(v))
			}
		case uint64:
			if v != 0 {
				data = protowire.AppendVarint(protowire.AppendTag(data, number, protowire.VarintType), v)
			}
		case []any:
			for _, element := range v {
				text, _ := element.(string)
				add([]byte(text))
			}
		case map[string]any:
			for _, key := range slices.Sorted(maps.Keys(v)) {
				if f.Pairs {
					add(pair.Encode(map[string]any{"key": key, "value": v[key]}))
				}
			}
			if inner := f.Message.Encode(v); len(inner) > 0 {
				add(inner)
			}
		}
	}
	rest, _ := fields[unknownProto].([]byte)
	return append(data, rest...)
}

func (f ProtoField) decode(kind protowire.Type, value []byte, depth int) (any, error) {
	if kind == protowire.VarintType {
		number, _ := protowire.ConsumeVarint(value)
		return number, nil
	}
	content, n := protowire.ConsumeBytes(value)
	switch {
	case kind != protowire.BytesType || n < 0:
		return nil, errProtobuf
	case f.Pairs:
		return pair.decode(content, depth+1)
	case f.Message != nil:
		return f.Message.decode(content, depth+1)
	default:
		return strings.Clone(string(content)), nil
	}
}

// add adds a value to the fields of the message.
func (f ProtoField) add(fields map[string]any, v any) {
	switch {
	case f.Pairs:
		all, ok := fields[f.Name].(map[string]any)
		if !ok {
			all = map[string]any{}
			fields[f.Name] = all
		}
		p := v.(map[string]any)
		key, _ := p["key"].(string)
		value, _ := p["value"].(string)
		all[key] = value
	case f.List:
		all, _ := fields[f.Name].([]any)
		fields[f.Name] = append(all, v)
	default:
		fields[f.Name] = v
	}
}
