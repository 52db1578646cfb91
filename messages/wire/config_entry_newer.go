package wire

import (
	"bytes"
	"encoding/json"
	"maps"
	"reflect"
	"slices"

	"github.com/hashicorp/consul/api"
	"github.com/hashicorp/go-msgpack/v2/codec"
)

// newerEntry is a config entry with fields that its Go type does not have, because a newer agent has
// written it. They are stored, and sent to everybody who reads the entry.
type newerEntry struct {
	ConfigEntry
	newer *newerFields
}

// PlainEntry returns an entry without the fields that this version does not know. Its type is that of its
// kind in the Go client.
func PlainEntry(e ConfigEntry) ConfigEntry {
	if n, ok := e.(*newerEntry); ok {
		return n.ConfigEntry
	}
	return e
}

// WithNewerFields returns a changed entry with the fields of the original that this version does not know.
func WithNewerFields(changed, original ConfigEntry) ConfigEntry {
	if n, ok := original.(*newerEntry); ok {
		return &newerEntry{PlainEntry(changed), n.newer}
	}
	return changed
}

// EntryContent returns a copy of an entry that has no indexes.
func EntryContent(e ConfigEntry) ConfigEntry {
	var c ConfigEntry
	if opaque, ok := e.(*OpaqueConfigEntry); ok {
		c = &OpaqueConfigEntry{Fields: maps.Clone(opaque.Fields)}
	} else {
		plain := reflect.ValueOf(PlainEntry(e)).Elem()
		fields := reflect.New(plain.Type())
		fields.Elem().Set(plain)
		c = fields.Interface().(ConfigEntry)
	}
	SetConfigEntryIndex(c, RaftIndex{})
	return WithNewerFields(c, e)
}

// newerFields are the fields that the type of a value does not have.
type newerFields struct {
	here   map[string]any          // fields of the value itself
	within map[string]*newerFields // fields of the values of its other fields or keys
	list   []newerElement          // fields of its elements
}

// newerElement is an element of a list. Its name is better known than its place: the state sorts some lists.
type newerElement struct {
	name  elementName
	index int
	newer *newerFields
}

type elementName struct{ peer, name string }

func nameOf(element any) (n elementName) {
	if fields, ok := element.(map[string]any); ok {
		n.peer, _ = fields["Peer"].(string)
		n.name, _ = fields["Name"].(string)
	}
	return n
}

// findNewer returns the fields of a decoded value that its type does not have, or nil.
func findNewer(value any, t reflect.Type) *newerFields {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	found := newerFields{here: map[string]any{}, within: map[string]*newerFields{}}
	switch v := value.(type) {
	case []any:
		if t.Kind() != reflect.Slice {
			return nil
		}
		for i, element := range v {
			if newer := findNewer(element, t.Elem()); newer != nil {
				found.list = append(found.list, newerElement{nameOf(element), i, newer})
			}
		}
	case map[string]any:
		for key, field := range v {
			var newer *newerFields
			switch t.Kind() {
			case reflect.Map:
				newer = findNewer(field, t.Elem())
			case reflect.Struct:
				if f, ok := t.FieldByName(key); ok && f.IsExported() && !f.Anonymous {
					newer = findNewer(field, f.Type)
				} else if !isEmpty(field) {
					found.here[key] = field
				}
			}
			if newer != nil {
				found.within[key] = newer
			}
		}
	}
	if len(found.here)+len(found.within)+len(found.list) == 0 {
		return nil
	}
	return &found
}

// isEmpty reports whether a decoded value is the same as none.
func isEmpty(value any) bool {
	v := reflect.ValueOf(value)
	return !v.IsValid() || v.IsZero() || (v.Kind() == reflect.Map || v.Kind() == reflect.Slice) && v.Len() == 0
}

// addTo adds the fields to a value that was encoded without them, and decoded again.
func (n *newerFields) addTo(value any) {
	switch v := value.(type) {
	case map[string]any:
		maps.Copy(v, n.here)
		for key, newer := range n.within {
			newer.addTo(v[key])
		}
	case []any:
		for _, e := range n.list {
			at := e.index
			if at >= len(v) || nameOf(v[at]) != e.name {
				at = slices.IndexFunc(v, func(other any) bool { return e.name.name != "" && nameOf(other) == e.name })
			}
			if at >= 0 {
				e.newer.addTo(v[at])
			}
		}
	}
}

// MarshalJSON implements json.Marshaler. The Go client ignores fields that it does not know.
func (e *newerEntry) MarshalJSON() ([]byte, error) {
	text, err := json.Marshal(e.ConfigEntry)
	if err != nil {
		return nil, err
	}
	return AddNewerFields(text, e)
}

// AddNewerFields adds the entry's fields that this version does not know to the JSON encoding of its known fields.
func AddNewerFields(text []byte, entry ConfigEntry) ([]byte, error) {
	e, ok := entry.(*newerEntry)
	if !ok {
		return text, nil
	}
	var all map[string]any
	numbers := json.NewDecoder(bytes.NewReader(text))
	numbers.UseNumber()
	if err := numbers.Decode(&all); err != nil {
		return nil, err
	}
	e.newer.addTo(all)
	return json.Marshal(all)
}

// sentEntry is a config entry in the form in which it is encoded. Consul encodes a proxy-defaults entry
// as a byte string that contains msgpack. Its servers crash when they find anything else in a snapshot or
// in the log.
type sentEntry struct {
	ConfigEntry
	allowance int        // when decoding, allow as many arrays and maps as for an entry of this many bytes
	rules     ChainRules // set by decoding
}

var _ codec.Selfer = (*sentEntry)(nil)

// sent returns the form in which an entry is encoded, and decoded.
func sent(e ConfigEntry) ConfigEntry {
	if e == nil || reflect.ValueOf(e).IsNil() {
		return e
	}
	return &sentEntry{ConfigEntry: e}
}

// CodecEncodeSelf implements codec.Selfer.
func (s *sentEntry) CodecEncodeSelf(enc *codec.Encoder) {
	plain := PlainEntry(s.ConfigEntry)
	var value any = plain
	if n, ok := s.ConfigEntry.(*newerEntry); ok {
		text, err := encodeAll(plain)
		if err != nil {
			panic(err) // the encoder returns it
		}
		var all map[string]any
		codec.NewDecoderBytes(text, Handle).MustDecode(&all)
		n.newer.addTo(all)
		value = all
	}
	if _, packed := plain.(*api.ProxyConfigEntry); packed {
		text, err := encodeAll(value)
		if err != nil {
			panic(err) // the encoder returns it
		}
		value = text
	}
	enc.MustEncode(value)
}

// notNewer are fields of entries that Consul's servers have and our types do not need. The state of each server
// computes the hash, and the protocol of proxy-defaults. The types of some kinds have a method for the kind.
var notNewer = []string{"Hash", "Protocol", "Kind"}

// CodecDecodeSelf implements codec.Selfer. It also accepts a proxy-defaults entry that is not packed, as
// earlier versions of this agent wrote them.
func (s *sentEntry) CodecDecodeSelf(dec *codec.Decoder) {
	if _, opaque := s.ConfigEntry.(*OpaqueConfigEntry); opaque {
		dec.MustDecode(s.ConfigEntry)
		return
	}
	var raw codec.Raw
	dec.MustDecode(&raw)
	if _, proxies := s.ConfigEntry.(*api.ProxyConfigEntry); proxies {
		if e, _ := ParseElement(raw); e.Children == 0 { // a byte string, not a map
			var text []byte
			codec.NewDecoderBytes(raw, Handle).MustDecode(&text)
			raw = text
		}
	}
	if err := skipAllWithin(raw, max(len(raw), s.allowance)); err != nil {
		panic(err) // the decoder returns it
	}
	if own := reflect.New(reflect.TypeOf(s.ConfigEntry).Elem()).Interface().(ConfigEntry); decodeByPlan(raw, own) {
		if again, err := Encode(0, own); err == nil && bytes.Equal(again[1:], raw) { // so it has all fields of the type, and no others
			s.ConfigEntry, s.rules = own, OwnChainRules
			return
		}
	}
	var all map[string]any
	for _, out := range []any{s.ConfigEntry, &all} {
		if err := decode(raw, out); err != nil {
			panic(err) // the decoder returns it
		}
	}
	if resolver, ok := s.ConfigEntry.(*api.ServiceResolverConfigEntry); ok {
		if err := separateFailovers(raw, resolver); err != nil {
			panic(err) // the decoder returns it
		}
	}
	s.rules = encoderRules(s.ConfigEntry, all)
	for _, field := range notNewer {
		delete(all, field)
	}
	if newer := findNewer(all, reflect.TypeOf(s.ConfigEntry)); newer != nil {
		s.ConfigEntry = &newerEntry{s.ConfigEntry, newer}
	}
}

// separateFailovers decodes a resolver's failovers again. The library decodes all struct values of a map into one variable, so that
// they share their lists, and the last overwrites the others. It allocates a pointer's value each time.
func separateFailovers(raw []byte, resolver *api.ServiceResolverConfigEntry) error {
	var separate struct {
		Failover map[string]*api.ServiceResolverFailover
	}
	err := decode(raw, &separate)
	for subset, failover := range separate.Failover {
		if failover != nil {
			resolver.Failover[subset] = *failover
		}
	}
	return err
}
