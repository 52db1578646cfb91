package wire

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
)

// Marshal and Unmarshal connect a ProtoMessage with a struct whose fields have the same names. The type of a field in the struct says
// what it is in protobuf: a text, bytes, a number, a message, a list of texts or messages, or a map with texts as keys.

// maxProtoParts limits the number of list elements and map entries that Unmarshal makes. An empty one takes two bytes in the
// message, and hundreds in memory. A message may have more parts as long as they take at most maxProtoGrowth times its size.
const maxProtoParts, maxProtoGrowth = 200_000, 8

// protoEntrySize estimates the memory of a map entry.
const protoEntrySize = 64

// Marshal returns the struct that v points to in protobuf. Equal values have equal encodings.
func (m ProtoMessage) Marshal(v any) []byte { return m.appendStruct(nil, reflect.ValueOf(v).Elem()) }

func (m ProtoMessage) appendStruct(data []byte, v reflect.Value) []byte {
	for _, number := range slices.Sorted(maps.Keys(m)) {
		f := m[number]
		if value := v.FieldByName(f.Name); f.Name != "" && (!value.IsZero() || value.Kind() == reflect.Struct) {
			data = f.appendValue(data, number, value)
		}
	}
	return data
}

func (f ProtoField) appendValue(data []byte, number protowire.Number, v reflect.Value) []byte {
	varint := func(n uint64) []byte {
		return protowire.AppendVarint(protowire.AppendTag(data, number, protowire.VarintType), n)
	}
	bytes := func(content []byte) []byte {
		return protowire.AppendBytes(protowire.AppendTag(data, number, protowire.BytesType), content)
	}
	switch kind := v.Kind(); {
	case kind == reflect.Bool:
		return varint(protowire.EncodeBool(v.Bool()))
	case v.CanInt():
		return varint(uint64(v.Int()))
	case v.CanUint():
		return varint(v.Uint())
	case kind == reflect.String: // a receiver would refuse the whole message for invalid UTF-8
		return bytes([]byte(strings.ToValidUTF8(v.String(), "\uFFFD")))
	case kind == reflect.Struct, kind == reflect.Pointer:
		return bytes(f.Message.appendStruct(nil, reflect.Indirect(v)))
	case kind == reflect.Map:
		keys := v.MapKeys()
		slices.SortFunc(keys, func(a, b reflect.Value) int { return strings.Compare(a.String(), b.String()) })
		for _, key := range keys {
			data = bytes(f.appendValue(f.appendValue(nil, 1, key), 2, v.MapIndex(key)))
		}
	case v.Type() == reflect.TypeFor[[]byte]():
		return bytes(v.Bytes())
	default:
		for i := range v.Len() {
			data = f.appendValue(data, number, v.Index(i))
		}
	}
	return data
}

// Unmarshal reads a message into the zero struct that v points to, and ignores unknown fields. It is safe for data from the
// network. Fields of bytes share memory with data.
func (m ProtoMessage) Unmarshal(data []byte, v any) error {
	return (&protoReader{spare: maxProtoGrowth * int64(len(data))}).readStruct(m, data, reflect.ValueOf(v).Elem())
}

// protoReader reads one message. No ProtoMessage contains itself, so the depth is limited.
type protoReader struct {
	parts int
	spare int64 // the bytes of memory that the size of the message still justifies
}

// eachProtoField calls use with the encoded value of each field of a message.
func eachProtoField(data []byte, use func(protowire.Number, protowire.Type, []byte) error) error {
	for len(data) > 0 {
		number, kind, n := protowire.ConsumeTag(data)
		if n < 0 {
			return errProtobuf
		}
		size := protowire.ConsumeFieldValue(number, kind, data[n:])
		if size < 0 {
			return errProtobuf
		}
		if err := use(number, kind, data[n:][:size]); err != nil {
			return err
		}
		data = data[n+size:]
	}
	return nil
}

func (r *protoReader) readStruct(m ProtoMessage, data []byte, v reflect.Value) error {
	return eachProtoField(data, func(number protowire.Number, kind protowire.Type, value []byte) error {
		f, known := m[number]
		if !known {
			return nil
		}
		if f.Name == "" { // only checked; see protoNamespace
			content, _ := protowire.ConsumeBytes(value)
			if f.Message != nil {
				return r.readStruct(f.Message, content, v)
			}
			return f.scope.CheckIncludes(string(content))
		}
		if err := r.readValue(f, kind, value, v.FieldByName(f.Name)); err != nil {
			return fmt.Errorf("%s: %w", f.Name, err)
		}
		return nil
	})
}

func (r *protoReader) readValue(f ProtoField, kind protowire.Type, value []byte, v reflect.Value) error {
	if v.Kind() == reflect.Bool || v.CanInt() || v.CanUint() {
		return readNumber(kind, value, v)
	}
	if kind != protowire.BytesType {
		return errProtobuf
	}
	content, _ := protowire.ConsumeBytes(value)
	switch {
	case v.Kind() == reflect.String:
		v.SetString(string(content))
	case v.Kind() == reflect.Struct:
		return r.readStruct(f.Message, content, v)
	case v.Kind() == reflect.Pointer:
		if v.IsNil() {
			r.spare -= int64(v.Type().Elem().Size()) //nolint:gosec // the size of a struct
			v.Set(reflect.New(v.Type().Elem()))
		}
		return r.readStruct(f.Message, content, v.Elem())
	case v.Type() == reflect.TypeFor[[]byte]():
		v.SetBytes(content)
	case r.parts >= maxProtoParts && r.spare <= 0:
		return fmt.Errorf("%w: the message has more than %d parts", ErrTooLarge, maxProtoParts)
	case v.Kind() == reflect.Map:
		r.parts, r.spare = r.parts+1, r.spare-protoEntrySize
		return r.readEntry(f, content, v)
	default:
		r.parts, r.spare = r.parts+1, r.spare-int64(v.Type().Elem().Size()) //nolint:gosec // the size of an element
		v.Set(reflect.Append(v, reflect.Zero(v.Type().Elem())))
		return r.readValue(f, kind, value, v.Index(v.Len()-1))
	}
	return nil
}

func readNumber(kind protowire.Type, value []byte, v reflect.Value) error {
	n, _ := protowire.ConsumeVarint(value)
	switch {
	case kind != protowire.VarintType:
		return errProtobuf
	case v.CanInt():
		v.SetInt(int64(n))
	case v.CanUint():
		v.SetUint(n)
	default:
		v.SetBool(n != 0)
	}
	return nil
}

// readEntry adds an entry to a map.
func (r *protoReader) readEntry(f ProtoField, data []byte, all reflect.Value) error {
	parts := map[protowire.Number]reflect.Value{1: reflect.New(all.Type().Key()).Elem(), 2: reflect.New(all.Type().Elem()).Elem()}
	err := eachProtoField(data, func(number protowire.Number, kind protowire.Type, value []byte) error {
		if part, known := parts[number]; known {
			return r.readValue(f, kind, value, part)
		}
		return nil
	})
	if all.IsNil() {
		all.Set(reflect.MakeMap(all.Type()))
	}
	all.SetMapIndex(parts[1], parts[2])
	return err
}

// ProtoEntry is the body of a log entry that is protobuf. Encode takes it as it is.
type ProtoEntry []byte

// Entry returns the struct that v points to as the body of a log entry.
func (m ProtoMessage) Entry(v any) *ProtoEntry {
	body := ProtoEntry(m.Marshal(v))
	return &body
}
