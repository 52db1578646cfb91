package wire

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
)

// Marshal and Unmarshal match the fields of a ProtoMessage and a struct by name. The Go type determines the protobuf type: a string,
// bytes, a number, a message, a list of strings or messages, or a map with string keys.

// taggedMessage derives a message from the field numbers in a struct's `proto` tags. It returns nil if t holds no struct.
func taggedMessage(t reflect.Type) ProtoMessage {
	if t.Kind() == reflect.Pointer || t.Kind() == reflect.Slice {
		return taggedMessage(t.Elem())
	}
	if t.Kind() != reflect.Struct {
		return nil
	}
	m := ProtoMessage{}
	for f := range t.Fields() {
		if number, err := strconv.Atoi(f.Tag.Get("proto")); err == nil {
			m[protowire.Number(number)] = ProtoField{Name: f.Name, Message: taggedMessage(f.Type), verbatim: true}
		}
	}
	return m
}

// maxProtoParts limits the number of list elements and map entries that Unmarshal creates. An empty one takes two bytes in the
// message, and hundreds in memory. A message may have more parts as long as they take at most maxProtoGrowth times its size.
const maxProtoParts, maxProtoGrowth = 200_000, 8

// protoEntrySize estimates the memory of a map entry.
const protoEntrySize = 64

// Marshal encodes the struct that v points to. Equal values have equal encodings.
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
	switch kind := v.Kind(); {
	case kind == reflect.Bool:
		return appendProtoVarint(data, number, protowire.EncodeBool(v.Bool()))
	case v.CanInt():
		return appendProtoVarint(data, number, uint64(v.Int()))
	case v.CanUint():
		return appendProtoVarint(data, number, v.Uint())
	case kind == reflect.String && f.verbatim:
		return appendProtoBytes(data, number, []byte(v.String()))
	case kind == reflect.String: // a receiver would reject the whole message for invalid UTF-8
		return appendProtoBytes(data, number, []byte(strings.ToValidUTF8(v.String(), "\uFFFD")))
	case kind == reflect.Struct, kind == reflect.Pointer:
		return appendProtoBytes(data, number, f.Message.appendStruct(nil, reflect.Indirect(v)))
	case kind == reflect.Map:
		keys := v.MapKeys()
		slices.SortFunc(keys, func(a, b reflect.Value) int { return strings.Compare(a.String(), b.String()) })
		for _, key := range keys {
			data = appendProtoBytes(data, number, f.appendValue(f.appendValue(nil, 1, key), 2, v.MapIndex(key)))
		}
	case v.Type() == reflect.TypeFor[[]byte]():
		return appendProtoBytes(data, number, v.Bytes())
	default:
		for i := range v.Len() {
			data = f.appendValue(data, number, v.Index(i))
		}
	}
	return data
}

// Unmarshal reads a message into the zero struct that v points to, and ignores unknown fields. It is safe for data from the
// network. Byte slices share memory with data.
func (m ProtoMessage) Unmarshal(data []byte, v any) error {
	return (&protoReader{spare: maxProtoGrowth * int64(len(data))}).readStruct(m, data, reflect.ValueOf(v).Elem())
}

// protoReader reads one message, and tracks the memory that it allocates.
type protoReader struct {
	parts int
	spare int64 // the bytes of memory that the size of the message still justifies
}

func (r *protoReader) readStruct(m ProtoMessage, data []byte, v reflect.Value) error {
	for value, err := range ProtoValues(data) {
		switch f, known := m[value.Number]; {
		case err != nil:
			err = errProtobuf
		case !known:
		case f.Name != "":
			if err = r.readValue(f, value, v.FieldByName(f.Name)); err != nil {
				err = fmt.Errorf("%s: %w", f.Name, err)
			}
		case f.Message != nil: // a field without a name is only checked; see protoNamespace
			err = r.readStruct(f.Message, value.Bytes, v)
		default:
			err = f.scope.CheckIncludes(string(value.Bytes))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (r *protoReader) readValue(f ProtoField, value ProtoValue, v reflect.Value) error {
	want := protowire.BytesType
	if v.Kind() == reflect.Bool || v.CanInt() || v.CanUint() {
		want = protowire.VarintType
	}
	switch content := value.Bytes; {
	case value.Kind != want:
		return errProtobuf
	case v.Kind() == reflect.Bool:
		v.SetBool(value.Varint != 0)
	case v.CanInt():
		v.SetInt(int64(value.Varint))
	case v.CanUint():
		v.SetUint(value.Varint)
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
		return r.readValue(f, value, v.Index(v.Len()-1))
	}
	return nil
}

// readEntry adds an entry to a map.
func (r *protoReader) readEntry(f ProtoField, data []byte, all reflect.Value) error {
	parts := map[protowire.Number]reflect.Value{1: reflect.New(all.Type().Key()).Elem(), 2: reflect.New(all.Type().Elem()).Elem()}
	for value, err := range ProtoValues(data) {
		if err != nil {
			return errProtobuf
		}
		if part, known := parts[value.Number]; known {
			if err := r.readValue(f, value, part); err != nil {
				return err
			}
		}
	}
	if all.IsNil() {
		all.Set(reflect.MakeMap(all.Type()))
	}
	all.SetMapIndex(parts[1], parts[2])
	return nil
}

// ProtoEntry is the protobuf body of a log entry. Encode copies it unchanged.
type ProtoEntry []byte

// Entry returns the struct that v points to as the body of a log entry.
func (m ProtoMessage) Entry(v any) *ProtoEntry {
	body := ProtoEntry(m.Marshal(v))
	return &body
}
