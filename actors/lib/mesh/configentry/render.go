package configentry

import (
	"encoding/json"
	"hash/fnv"
	"reflect"
	"strconv"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/wire"
)

// Render returns an entry in the form that the HTTP API encodes. Consul's servers and its Go client omit different empty fields, and the
// client's types lack the content hash. A kind's Render function therefore wraps the client's type in one with the servers' JSON tags.
// Fields newer than Consul 1.16 are omitted when they are empty.
func Render(e wire.ConfigEntry) json.Marshaler { return rendered{e} }

// RenderAll is Render for a list.
func RenderAll(entries []wire.ConfigEntry) []json.Marshaler {
	all := make([]json.Marshaler, len(entries))
	for i, e := range entries {
		all[i] = Render(e)
	}
	return all
}

// rendered exports its field, so that the memory for a response is estimated from the entry.
type rendered struct{ Entry wire.ConfigEntry }

// MarshalJSON implements json.Marshaler.
func (r rendered) MarshalJSON() ([]byte, error) {
	plain, kind := wire.PlainEntry(r.Entry), byName[r.Entry.GetKind()]
	if _, opaque := plain.(*wire.OpaqueConfigEntry); opaque || kind == nil {
		return json.Marshal(r.Entry)
	}
	text, err := json.Marshal(wire.EntryContent(plain))
	if err != nil {
		return nil, err
	}
	hash := fnv.New64a()
	_, _ = hash.Write(text) // never fails
	if text, err = json.Marshal(kind.rules.render(plain)); err != nil {
		return nil, err
	}
	text = append(text[:len(text)-1], `,"Hash":`...)
	return wire.AddNewerFields(append(strconv.AppendUint(text, hash.Sum64(), 10), '}'), r.Entry)
}

// ForRequest returns an entry for the Go client to write. For API gateways and HTTP routes, the client would send empty fields that
// Consul 1.16 rejects.
func ForRequest(e wire.ConfigEntry) wire.ConfigEntry {
	if e.GetKind() == api.APIGateway || e.GetKind() == api.HTTPRoute {
		return requested{e}
	}
	return e
}

type requested struct{ wire.ConfigEntry }

// MarshalJSON implements json.Marshaler.
func (r requested) MarshalJSON() ([]byte, error) {
	return json.Marshal(byName[r.GetKind()].rules.render(r.ConfigEntry))
}

// orZero returns the pointer, or one to a zero value for nil.
func orZero[T any](p *T) *T {
	if p == nil {
		return new(T)
	}
	return p
}

// orNone returns a pointer to the value, or nil if it is empty.
func orNone[T any](v T) *T {
	if reflect.ValueOf(v).IsZero() {
		return nil
	}
	return &v
}
