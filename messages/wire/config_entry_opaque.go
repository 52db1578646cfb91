package wire

import (
	"encoding/json"
	"fmt"

	"github.com/hashicorp/go-msgpack/v2/codec"
)

// BoundAPIGateway is the kind of the entries in which leaders of Consul record the routes that an API gateway
// serves. Users cannot write them.
const BoundAPIGateway = "bound-api-gateway"

// OpaqueConfigEntry is an entry of a kind that the Go client does not know, such as those
// that only servers of Consul write. It is stored and copied to other servers, but users
// cannot write one.
type OpaqueConfigEntry struct {
	Fields map[string]codec.Raw // by their names, each as it was received
}

var (
	_ ConfigEntry  = (*OpaqueConfigEntry)(nil)
	_ codec.Selfer = (*OpaqueConfigEntry)(nil)
)

// NewOpaqueConfigEntry returns an entry with these fields.
func NewOpaqueConfigEntry(fields map[string]any) (*OpaqueConfigEntry, error) {
	e := &OpaqueConfigEntry{Fields: map[string]codec.Raw{}}
	for name, value := range fields {
		raw, err := encodeAll(value)
		if err != nil {
			return nil, err
		}
		e.Fields[name] = raw
	}
	return e, nil
}

// field reads a field. A missing field, or one of another type, is the zero value.
func field[T any](e *OpaqueConfigEntry, name string) (value T) {
	if raw := e.Fields[name]; len(raw) > 0 && decode(raw, &value) != nil {
		return *new(T)
	}
	return value
}

// setIndex sets the raft indexes.
func (e *OpaqueConfigEntry) setIndex(index RaftIndex) {
	fields, _ := NewOpaqueConfigEntry(map[string]any{"CreateIndex": index.CreateIndex, "ModifyIndex": index.ModifyIndex}) // numbers can be encoded
	if e.Fields == nil {
		e.Fields = map[string]codec.Raw{}
	}
	for name, value := range fields.Fields {
		e.Fields[name] = value
	}
}

// GetKind implements ConfigEntry.
func (e *OpaqueConfigEntry) GetKind() string { return field[string](e, "Kind") }

// GetName implements ConfigEntry.
func (e *OpaqueConfigEntry) GetName() string { return field[string](e, "Name") }

// GetPartition implements ConfigEntry.
func (e *OpaqueConfigEntry) GetPartition() string { return "" }

// GetNamespace implements ConfigEntry.
func (e *OpaqueConfigEntry) GetNamespace() string { return "" }

// GetMeta implements ConfigEntry.
func (e *OpaqueConfigEntry) GetMeta() map[string]string { return nil }

// GetCreateIndex implements ConfigEntry.
func (e *OpaqueConfigEntry) GetCreateIndex() uint64 { return field[uint64](e, "CreateIndex") }

// GetModifyIndex implements ConfigEntry.
func (e *OpaqueConfigEntry) GetModifyIndex() uint64 { return field[uint64](e, "ModifyIndex") }

// MarshalJSON implements json.Marshaler.
func (e *OpaqueConfigEntry) MarshalJSON() ([]byte, error) {
	shown := make(map[string]any, len(e.Fields))
	for name, raw := range e.Fields {
		value, err := PlainValue(raw)
		if err != nil {
			return nil, fmt.Errorf("field %s: %w", name, err)
		}
		shown[name] = value
	}
	return json.Marshal(shown)
}

// CodecEncodeSelf implements codec.Selfer.
func (e *OpaqueConfigEntry) CodecEncodeSelf(enc *codec.Encoder) { enc.MustEncode(e.Fields) }

// CodecDecodeSelf implements codec.Selfer.
func (e *OpaqueConfigEntry) CodecDecodeSelf(dec *codec.Decoder) {
	var raw codec.Raw
	dec.MustDecode(&raw)
	values, isMap, err := elementsOf(raw)
	if err != nil {
		panic(err) // the decoder returns it
	}
	if e.Fields = nil; !isMap {
		return // checkKind refuses it
	}
	e.Fields = make(map[string]codec.Raw, len(values)/2)
	for i := 0; i < len(values); i += 2 {
		var name string
		if err := decode(values[i], &name); err != nil {
			panic(err)
		}
		e.Fields[name] = values[i+1]
	}
}

// elementsOf returns the elements of an array, or the keys and values of a map in turn, each in msgpack. Another value has none.
func elementsOf(raw codec.Raw) (values []codec.Raw, isMap bool, err error) {
	e, fits := ParseElement(raw)
	if !fits {
		return nil, false, errTruncated
	}
	rest := raw[e.size():]
	for range e.Children {
		length, ok := ValueSize(rest)
		if !ok {
			return nil, false, errTruncated
		}
		values, rest = append(values, rest[:length]), rest[length:]
	}
	return values, e.Kind == MapElement, nil
}

// PlainValue reads a msgpack value into what JSON can show. Servers of Consul have maps whose keys are the names of services, as
// structs. The text of such a key is its field Name.
func PlainValue(raw codec.Raw) (any, error) {
	elements, isMap, err := elementsOf(raw)
	if err != nil || len(elements) == 0 {
		var value any
		if err == nil {
			err = decode(raw, &value)
		}
		return value, err
	}
	values := make([]any, len(elements))
	for i, e := range elements {
		if values[i], err = PlainValue(e); err != nil {
			return nil, err
		}
	}
	if !isMap {
		return values, nil
	}
	fields := make(map[string]any, len(values)/2)
	for i := 0; i < len(values); i += 2 {
		key := values[i]
		if name, ok := key.(map[string]any); ok {
			key = name["Name"]
		}
		fields[fmt.Sprint(key)] = values[i+1]
	}
	return fields, nil
}
