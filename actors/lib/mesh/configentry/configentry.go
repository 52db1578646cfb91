// Package configentry defines the kinds of config entries. kinds.go is the table of kinds: one row holds a kind's permissions,
// replication, validation and display. Each kind's functions are in a file of its own.
//
//	actors/http, cmd/consul ──Decode, Render──────────────────▶ an entry is read from or written as JSON
//	actors/lib/request/endpoint ──────Normalize, Check, permissions───▶ a client writes an entry
//	actors/lib/request/dispatch ──────SetIntention, RemoveIntention───▶ a client changes one intention
//	actors/lib/state ─────────Conflicts, Related, CheckSources▶ a server applies a log entry
//
// Check looks at one entry, and runs only on writes by clients. Entries in the raft log, in snapshots and from another datacenter are
// not checked again, because earlier releases accepted more. actors/lib/state checks the discovery chains that entries form together.
package configentry

import (
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/wire"
)

// Normalize fills in an entry's defaults and converts its strings to their canonical form. No other goroutine may have the entry yet.
func Normalize(e wire.ConfigEntry) {
	if k, err := Lookup(e.GetKind()); err == nil {
		k.rules.normalize(wire.PlainEntry(e))
	}
}

// Check returns an error if a normalized entry is invalid by itself. The messages are Consul's, and clients match them.
func Check(e wire.ConfigEntry) error {
	k, err := Lookup(e.GetKind())
	if err != nil {
		return err
	}
	if e.GetName() == "" {
		return errNoName
	}
	if k.Name != api.ServiceDefaults { // which lists all errors
		if err := wire.ListErrors(checkMeta(e.GetMeta())); err != nil {
			return err
		}
	}
	return k.rules.check(wire.PlainEntry(e))
}

// Stored gives access to the config entries of a datacenter, as they are before a write.
type Stored interface {
	// Entry returns one entry, or nil.
	Entry(kind, name string) wire.ConfigEntry
	// Entries yields the entries of a kind, sorted by name.
	Entries(kind string) iter.Seq[wire.ConfigEntry]
}

// Conflicts returns an error if a write contradicts other entries. next is nil for a deletion, and was is nil for a new entry.
// Every server calls it when it applies the write, so its result must stay the same across releases.
func Conflicts(stored Stored, kind, name string, next, was wire.ConfigEntry) error {
	if k := byName[kind]; k != nil {
		return k.rules.conflicts(stored, name, next, was)
	}
	return nil
}

// Related yields the services whose discovery chains an entry depends on. A name may repeat.
func Related(e wire.ConfigEntry) iter.Seq[string] {
	return func(yield func(string) bool) {
		if k := byName[e.GetKind()]; k != nil {
			k.rules.related(e, func(name string) bool { return name == "" || yield(name) })
		}
	}
}

// Targets returns the services of this cluster that an entry sends traffic to, sorted. The entry's writer needs service:read on them.
func Targets(e wire.ConfigEntry) []string {
	k := byName[e.GetKind()]
	if k == nil {
		return nil
	}
	names := slices.DeleteFunc(k.rules.targets(wire.PlainEntry(e)), func(name string) bool { return name == "" })
	slices.Sort(names)
	return slices.Compact(names)
}

// Status returns the entry's status field, which the primary's leader maintains. It returns nil if e is nil or its kind has none.
func Status(e wire.ConfigEntry) *api.ConfigEntryStatus {
	if e == nil || byName[e.GetKind()] == nil {
		return nil
	}
	return byName[e.GetKind()].rules.status(wire.PlainEntry(e))
}

var errNoName = errors.New("Name is required")

// Limits for metadata.
const (
	maxMetaPairs = 64
	maxMetaKey   = 128
	maxMetaValue = 512
)

// checkMeta checks the metadata of an entry or of an intention.
func checkMeta(meta map[string]string) (texts []string) {
	if len(meta) > maxMetaPairs {
		return []string{fmt.Sprintf("Meta exceeds maximum element count %d", maxMetaPairs)}
	}
	for _, k := range slices.Sorted(maps.Keys(meta)) {
		if len(k) > maxMetaKey {
			texts = append(texts, fmt.Sprintf("Meta key %q exceeds maximum length %d", k, maxMetaKey))
		}
		if len(meta[k]) > maxMetaValue {
			texts = append(texts, fmt.Sprintf("Meta value for key %q exceeds maximum length %d", k, maxMetaValue))
		}
	}
	return texts
}

// count returns how many of the conditions are true.
func count(conditions ...bool) (n int) {
	for _, c := range conditions {
		if c {
			n++
		}
	}
	return n
}

// first returns the first error, or nil.
func first(all ...error) error {
	for _, err := range all {
		if err != nil {
			return err
		}
	}
	return nil
}
