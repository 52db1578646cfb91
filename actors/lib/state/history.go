package state

import "time"

// history records recent changes for operators to inspect. Each server builds it from the log entries that it applies. It is not part of
// snapshots.
//
// It is stored outside the tables, so a write costs one append. Each view holds a copy of this struct, and the writer only appends past the
// ends of its slices, or replaces them. Entries appended by an aborted batch are overwritten later.
type history struct {
	keys   keyHistory
	health healthHistory
}

// KeepHistory makes the store record instance health changes, and up to keyBytes of key changes. Those include the previous value only if
// the key has one of valuePrefixes. Call it before the first write.
func (s *Store) KeepHistory(keyBytes int, valuePrefixes ...string) {
	s.history = history{keys: keyHistory{limit: keyBytes, valuePrefixes: valuePrefixes}, health: healthHistory{on: true}}
}

// origin says when and by whom a write was made.
type origin struct {
	at     time.Time
	secret string // the writing token's secret; may be empty
}

// SetOrigin records when the leader appended the write to the log, and which token made the write.
func (tx *Tx) SetOrigin(at time.Time, secret string) {
	tx.origin = origin{at, secret}
	if h := &tx.history.health; h.on && h.since.IsZero() {
		h.since = at
	}
}
