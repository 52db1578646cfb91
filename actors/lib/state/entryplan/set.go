package entryplan

import (
	"cmp"
	"maps"
	"reflect"
	"slices"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/discoverychain"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// Key identifies a config entry. The name is in lower case, because the state ignores case.
type Key struct{ Kind, Name string }

// KeyOf returns the key of an entry.
func KeyOf(kind, name string) Key { return Key{kind, identity.Fold(name)} }

// String implements fmt.Stringer.
func (k Key) String() string { return k.Kind + "/" + k.Name }

// Set is a set of config entries. In a set of changes, a nil value is a deletion.
type Set map[Key]wire.ConfigEntry

// SetOf returns the entries that have one of the kinds.
func SetOf(entries []wire.ConfigEntry, kinds []string) Set {
	set := make(Set, len(entries))
	for _, e := range entries {
		if slices.Contains(kinds, e.GetKind()) {
			set[KeyOf(e.GetKind(), e.GetName())] = e
		}
	}
	return set
}

// find returns an entry with the type of its kind, or nil.
func find[E wire.ConfigEntry](set Set, key Key) E {
	e, _ := wire.PlainEntry(set[key]).(E)
	return e
}

// edited returns a shallow copy of an entry after edit has changed it.
func edited[E wire.ConfigEntry](original wire.ConfigEntry, edit func(E)) wire.ConfigEntry {
	e := wire.EntryContent(original)
	edit(wire.PlainEntry(e).(E))
	return e
}

// With returns the set after some changes.
func (s Set) With(changes Set) Set {
	result := maps.Clone(s)
	maps.Copy(result, changes)
	maps.DeleteFunc(result, func(_ Key, e wire.ConfigEntry) bool { return e == nil })
	return result
}

// ChangesTo returns the changes that turn the set into the target. It compares content: indexes repeat after a restore.
func (s Set) ChangesTo(target Set) Set {
	changes := Set{}
	for key := range s {
		if target[key] == nil {
			changes[key] = nil
		}
	}
	for key, e := range target {
		if !Same(s[key], e) {
			changes[key] = e
		}
	}
	return changes
}

// Has reports whether the set has an entry of the kind.
func (s Set) Has(kind string) bool {
	for key := range s {
		if key.Kind == kind {
			return true
		}
	}
	return false
}

// MismatchedListeners returns the ingress gateways that have a TCP listener for a service with another protocol, by the key of that
// service's defaults. The state keeps such a gateway, but accepts it only while the service is TCP.
func (s Set) MismatchedListeners() map[Key][]Key {
	entries := discoverychain.Entries(func(kind, name string) wire.ConfigEntry { return wire.PlainEntry(s[KeyOf(kind, name)]) })
	gateways := map[Key][]Key{}
	for key := range s {
		for _, l := range cmp.Or(find[*api.IngressGatewayConfigEntry](s, key), new(api.IngressGatewayConfigEntry)).Listeners {
			if l.Protocol == "tcp" && len(l.Services) == 1 && entries.Protocol(l.Services[0].Name) != "tcp" {
				defaults := KeyOf(api.ServiceDefaults, l.Services[0].Name)
				gateways[defaults] = append(gateways[defaults], key)
			}
		}
	}
	return gateways
}

// Ordered returns the keys of a set of changes in the order that most likely succeeds: deletions, the mesh entry, and then the order in
// which their own datacenter accepted the entries.
func (s Set) Ordered() []Key {
	position := func(key Key) uint64 {
		switch {
		case s[key] == nil:
			return 0
		case key == meshKey:
			return 1
		default:
			return s[key].GetModifyIndex() + 2
		}
	}
	return slices.SortedFunc(maps.Keys(s), func(a, b Key) int {
		return cmp.Or(cmp.Compare(position(a), position(b)), cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Name, b.Name))
	})
}

// Same reports whether two config entries, which may be nil, differ at most in their indexes.
func Same(a, b wire.ConfigEntry) bool {
	if a == nil || b == nil || a == b {
		return a == b
	}
	return reflect.DeepEqual(wire.EntryContent(a), wire.EntryContent(b))
}
