package intentionaudit

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/wire"
)

// description marks the intentions that Write creates.
const description = "Created by the intention audit"

// Store accesses the service-intentions config entries. It must read from the primary datacenter's leader, whose indexes are the
// ones that check-and-set compares.
type Store interface {
	// Entry returns the JSON of a destination's entry, or nil if there is none.
	Entry(destination string) (json.RawMessage, error)
	// CheckAndSet writes an entry if its ModifyIndex is still current. An index of 0 requires that there is no entry.
	CheckAndSet(entry *wire.ServiceIntentions) (written bool, err error)
}

// Status is the outcome of writing one intention.
type Status string

// The outcomes of Write.
const (
	Created Status = "created"
	Exists  Status = "exists"  // an intention already allows the connection
	Skipped Status = "skipped" // nothing was written, because that would be unsafe or the entry has changed
	Failed  Status = "failed"  // a request failed; after a timeout, the write may still have been applied
)

// Result reports what Write did for one connection.
type Result struct {
	Connection
	Status Status
	Reason string `json:",omitempty"`
	Err    error  `json:"-"` // the Store's error, if Status is Failed
}

// OK reports that an intention now allows the connection.
func (r Result) OK() bool { return r.Status == Created || r.Status == Exists }

// String returns a line such as "Created: web => db (allow)".
func (r Result) String() string {
	switch r.Status {
	case Created:
		return fmt.Sprintf("Created: %s (allow)", r.Connection)
	case Exists:
		return fmt.Sprintf("Already allowed: %s", r.Connection)
	case Skipped:
		return fmt.Sprintf("Skipped: %s: %s", r.Connection, r.Reason)
	default:
		return fmt.Sprintf("Failed: %s: %s", r.Connection, r.Reason)
	}
}

// Write creates an allow intention for each connection, and returns one result for each. It never changes an existing intention.
// The user may have confirmed the list long ago, so Write checks it again, and skips a connection that a deny or L7 intention now
// decides. Each destination is one atomic write, and a failure does not stop the others.
func Write(store Store, connections []Connection) (results []Result) {
	byDestination := map[string][]Connection{}
	for _, c := range slices.Compact(slices.SortedFunc(slices.Values(connections), compare)) {
		if err := checkNames(c); err != nil {
			results = append(results, Result{Connection: c, Status: Skipped, Reason: err.Error()})
		} else {
			byDestination[c.Destination] = append(byDestination[c.Destination], c)
		}
	}
	for _, destination := range slices.Sorted(maps.Keys(byDestination)) {
		results = append(results, writeEntry(store, destination, byDestination[destination])...)
	}
	return results
}

// writeEntry adds the sources of one destination.
func writeEntry(store Store, destination string, connections []Connection) (results []Result) {
	entry, err := readEntry(store, destination)
	if err != nil {
		return outcome(connections, false, err)
	}
	wildcard, err := readEntry(store, wire.WildcardName)
	if err != nil {
		return outcome(connections, false, err)
	}
	current := newRules(wire.Intentions([]wire.ConfigEntry{entry, wildcard}))
	var added []Connection
	for _, c := range connections {
		switch d, conflict := current.decide(c), current.conflict(c); {
		case d.Allowed && !isCatchAll(d.By):
			results = append(results, Result{Connection: c, Status: Exists})
		case conflict != nil:
			results = append(results, Result{Connection: c, Status: Skipped, Reason: conflict.Error()})
		default:
			added = append(added, c)
			entry.Sources = append(entry.Sources, &api.SourceIntention{
				Name: c.Source, Peer: c.SourcePeer, Action: api.IntentionActionAllow, Type: api.IntentionSourceConsul, Description: description,
				Precedence: wire.IntentionPrecedence(c.Source, destination),
			})
		}
	}
	if len(added) == 0 {
		return results
	}
	written, err := store.CheckAndSet(entry)
	return append(results, outcome(added, written, err)...)
}

// outcome returns the results for connections that share one write.
func outcome(connections []Connection, written bool, err error) (results []Result) {
	for _, c := range connections {
		switch {
		case err != nil:
			results = append(results, Result{Connection: c, Status: Failed, Reason: err.Error(), Err: err})
		case written:
			results = append(results, Result{Connection: c, Status: Created})
		default:
			results = append(results, Result{Connection: c, Status: Skipped, Reason: "another client changed the intentions for " + c.Destination + "; run the audit again"})
		}
	}
	return results
}

var errUnreadable = errors.New("the config entry cannot be rewritten without loss, probably because a newer version wrote it")

// readEntry returns a destination's entry, or an empty one. It rejects unknown fields, because dropping one could widen access.
func readEntry(store Store, destination string) (*wire.ServiceIntentions, error) {
	text, err := store.Entry(destination)
	if err != nil || text == nil {
		return &wire.ServiceIntentions{Kind: wire.IntentionKind, Name: destination}, err
	}
	var stored struct {
		wire.ServiceIntentions
		Hash uint64 // derived from the other fields
	}
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&stored); err != nil {
		return nil, fmt.Errorf("%w: %w", errUnreadable, err)
	}
	return &stored.ServiceIntentions, nil
}
