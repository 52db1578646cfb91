package state

import (
	"slices"

	"github.com/actor-consul/consul/messages/identity"
)

// ReplicatedRows returns the rows of every table that a restore must reproduce, by table. It reads the tables and not the snapshot
// records, so that it also sees what a snapshot omits.
func (v *View) ReplicatedRows() map[string][]any {
	all := map[string][]any{}
	for table := range schema() {
		if slices.Contains([]string{tableLastChanges, tableStatusChanges}, table) { // local to a server
			continue
		}
		all[table] = nil
		for row := range v.tx.From(table) {
			all[table] = append(all[table], comparableRow(row))
		}
	}
	return all
}

// comparableRow returns a row without derived values and meaningless differences.
func comparableRow(row any) any {
	switch r := row.(type) {
	case *preparedQuery:
		return []any{r.PreparedQuery, r.template == nil, r.templateErr == nil}
	case *indexRow: // its key ignores case
		return &indexRow{identity.Fold(r.Key), r.Value}
	case *Tombstone: // treeIndex matters only for deletions after the snapshot; see KeyUpdatesStart
		return &Tombstone{Key: r.Key, Index: r.Index}
	case *lockDelay:
		return []any{r.Key, r.Until.UnixMilli()}
	case *peerRow:
		return &peerRow{r.Type, r.ID, withoutZeroFields(r.Fields)}
	case *importedRow:
		if !r.isNode() { // the node is only used as a key
			return []any{identity.Fold(r.Peer), identity.Fold(r.Node.Node), r.Service, r.Check}
		}
	case *nodeService: // the node's name is only used as a key
		return &nodeService{identity.Fold(r.Node), r.Service}
	}
	return row
}

// withoutZeroFields omits the fields that protobuf does not distinguish from missing ones.
func withoutZeroFields(fields map[string]any) map[string]any {
	kept := map[string]any{}
	for name, value := range fields {
		switch v := value.(type) {
		case map[string]any:
			if name != "Meta" {
				v = withoutZeroFields(v)
			}
			if len(v) > 0 {
				kept[name] = v
			}
		case []any:
			if len(v) > 0 {
				kept[name] = v
			}
		default:
			if v != nil && v != "" && v != uint64(0) {
				kept[name] = v
			}
		}
	}
	return kept
}
