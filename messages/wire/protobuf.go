package wire

import (
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/actor-consul/consul/messages/identity"
)

// Log entries and snapshot records of peerings and resources contain protobuf, not msgpack.

// ProtoMessage maps a message's field numbers to its known fields. Marshal and Unmarshal convert a message to and from a struct.
// Decode and Encode convert it to and from the state store's form: a map by field name that also keeps unknown fields.
// No ProtoMessage contains itself, so the depth of decoding is limited.
type ProtoMessage map[protowire.Number]ProtoField

// ProtoField is a field of a message. It is a message if Message is set, else a text or a
// number, as it comes.
type ProtoField struct {
	Name    string
	Message ProtoMessage
	List    bool // the values of several such fields
	Pairs   bool // each has a key (1) and a value (2), both texts

	scope    identity.Scope // set for a field without a Name that holds a namespace or partition
	verbatim bool           // Marshal does not replace invalid UTF-8
}

// unknownProto is the name under which Decode keeps unknown fields, as they came.
const unknownProto = ""

var errProtobuf = errors.New("invalid protobuf")

// ProtoValue is one field of an encoded message. Kind determines whether Varint or Bytes is set.
type ProtoValue struct {
	Number protowire.Number
	Kind   protowire.Type
	Varint uint64
	Bytes  []byte // shares memory with the message

	raw []byte // everything after the tag
}

// ProtoValues yields the fields of a message in order. It ends with an error at a malformed field.
func ProtoValues(data []byte) iter.Seq2[ProtoValue, error] {
	return func(yield func(ProtoValue, error) bool) {
		for rest := data; len(rest) > 0; {
			number, kind, tag := protowire.ConsumeTag(rest)
			v, size := ProtoValue{Number: number, Kind: kind}, tag
			switch {
			case tag < 0:
			case kind == protowire.VarintType:
				v.Varint, size = protowire.ConsumeVarint(rest[tag:])
			case kind == protowire.BytesType:
				v.Bytes, size = protowire.ConsumeBytes(rest[tag:])
			default:
				size = protowire.ConsumeFieldValue(number, kind, rest[tag:])
			}
			if size < 0 {
				yield(ProtoValue{}, protowire.ParseError(size))
				return
			}
			if v.raw, rest = rest[tag:tag+size], rest[tag+size:]; !yield(v, nil) {
				return
			}
		}
	}
}

func appendProtoVarint(data []byte, number protowire.Number, n uint64) []byte {
	return protowire.AppendVarint(protowire.AppendTag(data, number, protowire.VarintType), n)
}

func appendProtoBytes(data []byte, number protowire.Number, content []byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(data, number, protowire.BytesType), content)
}

// Decode returns the fields of a message: a string, a uint64, a map[string]any or, for a list,
// a []any.
func (m ProtoMessage) Decode(data []byte) (map[string]any, error) {
	fields := map[string]any{}
	for value, err := range ProtoValues(data) {
		if err != nil {
			return nil, errProtobuf
		}
		f, known := m[value.Number]
		if !known {
			rest, _ := fields[unknownProto].([]byte)
			fields[unknownProto] = append(protowire.AppendTag(rest, value.Number, value.Kind), value.raw...)
			continue
		}
		v, err := f.decode(value)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", f.Name, err)
		}
		f.add(fields, v)
	}
	return fields, nil
}

// pair is an element of a field with Pairs.
var pair = ProtoMessage{1: {Name: "key"}, 2: {Name: "value"}}

// Encode returns a message in protobuf. Fields with their zero value are left out.
func (m ProtoMessage) Encode(fields map[string]any) (data []byte) {
	for _, number := range slices.Sorted(maps.Keys(m)) {
		f := m[number]
		switch v := fields[f.Name].(type) {
		case string:
			if v != "" {
				data = appendProtoBytes(data, number, []byte(v))
			}
		case uint64:
			if v != 0 {
				data = appendProtoVarint(data, number, v)
			}
		case []any:
			for _, element := range v {
				text, _ := element.(string)
				data = appendProtoBytes(data, number, []byte(text))
			}
		case map[string]any:
			for _, key := range slices.Sorted(maps.Keys(v)) {
				if f.Pairs {
					data = appendProtoBytes(data, number, pair.Encode(map[string]any{"key": key, "value": v[key]}))
				}
			}
			if inner := f.Message.Encode(v); len(inner) > 0 {
				data = appendProtoBytes(data, number, inner)
			}
		}
	}
	rest, _ := fields[unknownProto].([]byte)
	return append(data, rest...)
}

func (f ProtoField) decode(value ProtoValue) (any, error) {
	switch {
	case value.Kind == protowire.VarintType && !f.Pairs:
		return value.Varint, nil
	case value.Kind != protowire.BytesType:
		return nil, errProtobuf
	case f.Pairs:
		return pair.Decode(value.Bytes)
	case f.Message != nil:
		return f.Message.Decode(value.Bytes)
	default:
		return string(value.Bytes), nil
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
