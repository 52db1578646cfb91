package unknownfield

import (
	"bytes"
	"reflect"
	"slices"
	"strings"

	"github.com/actor-consul/consul/actors/lib/util/nearest"
	"github.com/actor-consul/consul/messages/keyname"
	"github.com/actor-consul/consul/messages/wire"
)

// sentByClients lists the fields that Consul's clients send, or that Consul accepts, although they have no effect here.
var sentByClients = folded(`WriteRequest Datacenter Token ServiceID ServiceTags Output ContentHash CreateIndex ModifyIndex PeerName AI
	DestinationNamespace DestinationPartition IntervalDuration TimeoutDuration DeregisterCriticalServiceAfterDuration`)

// checkFields lists the fields that only a check has.
var checkFields = folded(`HTTP TCP UDP GRPC H2PING TTL Args ScriptArgs Script AliasService AliasNode OSService DockerContainerID Interval
	DeregisterCriticalServiceAfter`)

func folded(names string) []string { return strings.Fields(keyname.Fold(names)) }

// Harmless reports whether dropping the field loses nothing: it is empty, or Consul also ignores it.
func (f *Field) Harmless() bool {
	empty := len(bytes.Trim(f.value, "{}[] \t\r\n")) == 0 || slices.Contains([]string{"null", `""`, "0", "false"}, string(f.value))
	respelled := slices.ContainsFunc(f.known, func(name string) bool { return keyname.Equal(name, f.Name) })
	return f.Tenant == "" && !f.repeated && (empty || !respelled && slices.Contains(sentByClients, keyname.Fold(f.Name)))
}

// Mistaken reports whether a field of a registration or session must be rejected: it misspells or shortens a known name, or it describes
// a check in the wrong place. Any other field may come from a newer client.
func (f *Field) Mistaken() bool {
	name := keyname.Fold(f.Name)
	switch {
	case f.Harmless():
		return false
	case f.Tenant != "", f.repeated, f.IsCatalogCheckID(), f.isTokenFile():
		return true
	case f.in == reflect.TypeFor[wire.CheckType]() && (f.alone || name == "url"): // an empty check would be dropped
		return true
	case f.in == reflect.TypeFor[wire.HealthCheck]() && f.alone: // a check without an ID cannot be stored
		return true
	case f.in == reflect.TypeFor[wire.HealthCheck]() && slices.Contains(checkFields, name): // some clients send an agent's check; neither runs
		return false
	case f.excess:
		return true
	}
	return nearest.Word(name, f.known) != "" || slices.ContainsFunc(f.known, func(known string) bool { return shortens(name, known) }) ||
		strings.Contains(name, "check") || slices.Contains(checkFields, name) || holdsCheck(&jsonCursor{rest: f.value})
}

// IsCatalogCheckID reports whether the field is the ID of a check for the catalog, which calls it CheckID.
func (f *Field) IsCatalogCheckID() bool {
	return f.in == reflect.TypeFor[wire.HealthCheck]() && strings.EqualFold(f.Name, "ID")
}

// isTokenFile reports whether the field is token_file. Dropping it would register the object with a different token.
func (f *Field) isTokenFile() bool { return keyname.Equal(f.Name, "TokenFile") }

// shortens reports whether a folded name is a known one with letters missing, such as deregisterafter.
func shortens(name, known string) bool {
	const shortest = 5 // a shorter name would match by chance
	rest := name
	for _, letter := range strings.ToLower(known) {
		rest = strings.TrimPrefix(rest, string(letter))
	}
	return len(name) >= shortest && rest == ""
}

// holdsCheck reports whether the value at the cursor is a check or a list with one.
func holdsCheck(in *jsonCursor) bool {
	begin := in.peek()
	for (begin == '{' || begin == '[') && in.next() {
		if begin == '{' && slices.Contains(checkFields, keyname.Fold(string(in.name()))) {
			return true
		}
		if value := in.skip(); begin == '[' && bytes.HasPrefix(value, []byte("{")) && holdsCheck(&jsonCursor{rest: value}) {
			return true
		}
	}
	return false
}
