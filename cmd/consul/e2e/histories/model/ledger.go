package model

import (
	"maps"
	"slices"
)

// Keys is a set of KV keys.
type Keys map[string]bool

// Ledger holds the acknowledged writes that must survive. Each write creates a new key.
type Ledger struct {
	keys      Keys
	epoch     int // changes when a restore begins or ends
	restoring int // restores that may still take effect
}

// NewLedger returns an empty ledger.
func NewLedger() *Ledger { return &Ledger{keys: Keys{}} }

// Epoch returns the value to pass to Acknowledge for a write that begins now.
func (l *Ledger) Epoch() int { return l.epoch }

// Acknowledge records a write, unless it overlapped with a restore.
func (l *Ledger) Acknowledge(key string, epoch int) {
	if epoch == l.epoch && l.restoring == 0 {
		l.keys[key] = true
	}
}

// Keys returns the keys that every consistent read or snapshot must contain if it begins now.
func (l *Ledger) Keys() Keys { return maps.Clone(l.keys) }

// BeginRestore forgets the writes that a snapshot may lack.
func (l *Ledger) BeginRestore(saved Keys) {
	l.epoch, l.restoring = l.epoch+1, l.restoring+1
	maps.DeleteFunc(l.keys, func(key string, _ bool) bool { return !saved[key] })
}

// EndRestore records that a restore has succeeded, or has failed without effect. After any other failure, it may take effect at any time.
func (l *Ledger) EndRestore() { l.epoch, l.restoring = l.epoch+1, l.restoring-1 }

// Missing returns the keys that are not among those found, in order.
func (k Keys) Missing(found []string) []string {
	rest := maps.Clone(k)
	for _, key := range found {
		delete(rest, key)
	}
	return slices.Sorted(maps.Keys(rest))
}
