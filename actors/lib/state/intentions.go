package state

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/configentry"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// Intentions are in config entries: that of a destination has its sources. Before version 1.9
// Consul had them in a table of their own, which its leaders empty once its intentions are in
// config entries. The table is kept for logs and snapshots that have it; queries ignore it.

var (
	errIntentionsMoved    = errors.New("Legacy intention modifications are disabled after the config entry migration.")
	errIntentionsNotMoved = errors.New("state: IntentionMutation() is not allowed when intentions are not stored in config entries")
	errIntentionID        = errors.New("Missing Intention ID")
)

// IntentionApply applies a request to the intentions.
func (tx *Tx) IntentionApply(r *wire.IntentionRequest) error {
	if r.Mutation != nil {
		return tx.changeIntention(r.Op, r.Mutation)
	}
	switch r.Op {
	case wire.IntentionDeleteAll:
		for _, row := range scanAll[wire.Intention](tx.tx, tableIntentions, byID+prefixOf) {
			remove(tx.tx, tableIntentions, row)
		}
		tx.raiseIndexes(tableIntentions, tableConfigEntries)
		return tx.SystemMetadataApply(&wire.SystemMetadataRequest{
			Op: wire.SystemMetadataUpsert, Entry: &wire.SystemMetadataEntry{Key: wire.MetadataIntentionFormat, Value: wire.IntentionsInConfigEntries},
		})
	case wire.IntentionCreate, wire.IntentionUpdate, wire.IntentionDelete:
	default:
		return fmt.Errorf("Invalid Intention operation '%s'", r.Op)
	}
	switch {
	case tx.sharesLog():
		return errIntentionsMoved
	case r.Intention == nil:
		return errIntentionID
	case r.Op == wire.IntentionDelete:
		if row := first[wire.Intention](tx.tx, tableIntentions, byID, r.Intention.ID); row != nil {
			remove(tx.tx, tableIntentions, row)
			tx.raiseIndexes(tableIntentions)
		}
		return nil
	default:
		return tx.setTableIntention(r.Intention)
	}
}

func (tx *Tx) setTableIntention(i *wire.Intention) error {
	if i.ID == "" {
		return errIntentionID
	}
	row := *i
	row.Precedence = wire.IntentionPrecedence(i.SourceName, i.DestinationName)
	row.CreateIndex, row.ModifyIndex = tx.idx, tx.idx
	if existing := first[wire.Intention](tx.tx, tableIntentions, byID, i.ID); existing != nil {
		row.CreateIndex, row.CreatedAt = existing.CreateIndex, existing.CreatedAt
	}
	for other := range scan[wire.Intention](tx.tx, tableIntentions, byID+prefixOf) {
		if !identity.Equal(other.ID, i.ID) && identity.Equal(other.SourceName, i.SourceName) && identity.Equal(other.DestinationName, i.DestinationName) {
			return fmt.Errorf("duplicate intention found: %s/%s => %s/%s (ID: %s, Precedence: %d, Action: %s)", other.SourceNS, other.SourceName,
				other.DestinationNS, other.DestinationName, other.ID, other.Precedence, strings.ToUpper(string(other.Action)))
		}
	}
	insert(tx.tx, tableIntentions, &row)
	tx.raiseIndexes(tableIntentions)
	return nil
}

// TableIntentions returns the intentions that are not in config entries yet.
func (q *Queries) TableIntentions() []*wire.Intention {
	return scanAll[wire.Intention](q.tx, tableIntentions, byID+prefixOf)
}

// IntentionsNeedMigration reports whether the leader has yet to move the table's intentions to config entries.
func (q *Queries) IntentionsNeedMigration() bool {
	return q.SystemMetadata(nil, wire.MetadataIntentionFormat) == "" && len(q.TableIntentions()) > 0
}

func (tx *Tx) restoreIntention(i *wire.Intention) error {
	insert(tx.tx, tableIntentions, i)
	tx.raiseIndexesTo(i.ModifyIndex, tableIntentions)
	return nil
}

// changeIntention changes one source in the config entry of a destination. byLegacyID is set
// if the intention has an ID, which only clients of old versions use.
func (tx *Tx) changeIntention(op wire.IntentionOp, m *wire.IntentionMutation) error {
	if !tx.sharesLog() {
		return errIntentionsNotMoved
	}
	switch {
	case m.Value == nil && (op == wire.IntentionCreate || op == wire.IntentionUpdate || op == wire.IntentionUpsert):
		return errors.New("the intention mutation has no source")
	case op == wire.IntentionCreate:
		return tx.createIntention(m)
	case op == wire.IntentionUpdate || op == wire.IntentionDelete && m.ID != "":
		return tx.changeIntentionByID(op, m)
	case op == wire.IntentionUpsert || op == wire.IntentionDelete:
		return tx.changeIntentionByName(op, m)
	default:
		return fmt.Errorf("Invalid Intention mutation operation '%s'", op)
	}
}

func (tx *Tx) intentionsOf(destination string) *wire.ServiceIntentions {
	row := first[configEntry](tx.tx, tableConfigEntries, byID, wire.IntentionKind, destination)
	if row == nil {
		return nil
	}
	e, _ := row.ConfigEntry.(*wire.ServiceIntentions)
	return e
}

func (tx *Tx) createIntention(m *wire.IntentionMutation) error {
	e := tx.intentionsOf(m.Destination.Name)
	if err := mayChangeByID(e); err != nil {
		return err
	}
	return tx.setSources(e, m.Destination.Name, append(sourcesOf(e), m.Value), true)
}

func (tx *Tx) changeIntentionByID(op wire.IntentionOp, m *wire.IntentionMutation) error {
	verb := map[wire.IntentionOp]string{wire.IntentionUpdate: "modify", wire.IntentionDelete: "delete"}[op]
	for row := range scan[configEntry](tx.tx, tableConfigEntries, byMention, m.ID) {
		e, _ := row.ConfigEntry.(*wire.ServiceIntentions)
		sources := sourcesOf(e)
		at := slices.IndexFunc(sources, func(s *api.SourceIntention) bool { return m.ID != "" && s.LegacyID == m.ID })
		if at < 0 {
			continue
		}
		if err := mayChangeByID(e); err != nil {
			return err
		}
		if op == wire.IntentionDelete {
			sources = slices.Delete(sources, at, at+1)
		} else {
			sources[at] = m.Value
		}
		return tx.setSources(e, e.Name, sources, true)
	}
	return fmt.Errorf("Cannot %s non-existent intention: '%s'", verb, m.ID)
}

func (tx *Tx) changeIntentionByName(op wire.IntentionOp, m *wire.IntentionMutation) error {
	e := tx.intentionsOf(m.Destination.Name)
	sources := sourcesOf(e)
	at := slices.IndexFunc(sources, func(s *api.SourceIntention) bool { return s.Name == m.Source.Name })
	switch {
	case op == wire.IntentionDelete && at < 0:
		return nil
	case op == wire.IntentionDelete:
		sources = slices.Delete(sources, at, at+1)
	case at < 0:
		sources = append(sources, m.Value)
	default:
		sources[at] = m.Value
	}
	return tx.setSources(e, m.Destination.Name, sources, false)
}

// sourcesOf returns copies of the sources of an entry, or none if e is nil.
func sourcesOf(e *wire.ServiceIntentions) (sources []*api.SourceIntention) {
	if e == nil {
		return nil
	}
	for _, s := range e.Sources {
		own := *s
		sources = append(sources, &own)
	}
	return sources
}

// mayChangeByID returns an error if an intention in the entry has no ID: clients that use IDs
// would not see it.
func mayChangeByID(e *wire.ServiceIntentions) error {
	if e != nil && slices.ContainsFunc(e.Sources, func(s *api.SourceIntention) bool { return s.LegacyID == "" }) {
		return fmt.Errorf("cannot use legacy intention API to edit intentions with a destination of %q after editing them via a service-intentions config entry", e.Name)
	}
	return nil
}

// setSources replaces the sources in the config entry that has the intentions of a destination. Without sources, it deletes the
// entry. was has the other fields of the entry; nil: they are empty. ids says whether the sources have IDs, because
// clients name these intentions by ID. Only Consul's leaders write such changes, so Consul's rules apply.
func (tx *Tx) setSources(was *wire.ServiceIntentions, destination string, sources []*api.SourceIntention, ids bool) error {
	existing := first[configEntry](tx.tx, tableConfigEntries, byID, wire.IntentionKind, destination)
	if len(sources) == 0 && existing != nil {
		return tx.deleteConfigEntry(existing, wire.ConsulChainRules)
	}
	next := &wire.ServiceIntentions{Kind: wire.IntentionKind, Name: destination}
	if was != nil {
		*next = *was
	}
	next.Sources = sources
	configentry.NormalizeSources(next, ids)
	if err := configentry.CheckSources(next, ids); err != nil {
		return err
	}
	if existing != nil {
		return tx.setConfigEntry(wire.WithNewerFields(next, existing.whole), existing, false, wire.ConsulChainRules)
	}
	return tx.setConfigEntry(next, nil, false, wire.ConsulChainRules)
}
