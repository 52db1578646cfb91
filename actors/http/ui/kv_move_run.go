package ui

import (
	"fmt"
	"slices"

	"github.com/actor-consul/consul/messages/wire"
)

// maxMoveOps is how many operations a transaction has that moves keys. Other writes wait for each transaction.
const maxMoveOps = 64

// run moves the keys in several transactions. A renamed key has either the old name or the new one, at any time.
func (m *move) run() error {
	var ops []keyOp
	var waiting, moved []string // the keys of the next transaction, and those of all before
	var failed error
	size := 0
	apply := func() bool {
		if len(ops) > 0 {
			_, failed = m.transact(ops)
		}
		if failed == nil {
			moved, waiting, ops, size = append(moved, waiting...), nil, nil, 0
		}
		return failed == nil
	}
	err := m.entries(m.names, func(e *wire.DirEntry) bool {
		if m.rename && e.Session != "" {
			failed = m.lockedProblem([]string{e.Key})
			return false
		}
		more, bytes := m.ops(e)
		if (len(ops)+len(more) > maxMoveOps || int64(size+bytes) > m.ui.cfg.MaxValue) && !apply() {
			return false
		}
		waiting, ops, size = append(waiting, e.Key), append(ops, more...), size+bytes
		return true
	})
	if err == nil && failed == nil && apply() {
		return nil
	}
	if err == nil {
		err = failed
	}
	return interrupted(err, m.progress(moved, err))
}

// ops returns what moves a key, and its size in a transaction. It has no effect if the key has changed, or if there is
// a key with the new name.
func (m *move) ops(e *wire.DirEntry) (ops []keyOp, size int) {
	ops = []keyOp{{Verb: wire.KVCAS, Key: m.target(e.Key), Value: e.Value, Flags: e.Flags}}
	if m.rename {
		ops = append(ops, keyOp{Verb: wire.KVDeleteCAS, Key: e.Key, Index: e.ModifyIndex})
	}
	for _, op := range ops {
		size += opSize(op)
	}
	return ops, size
}

// progress says which keys were moved before an error, and which were not.
func (m *move) progress(moved []string, err error) string {
	did := "copied"
	if m.rename {
		did = "renamed"
	}
	text, rest := "No key was "+did+".", m.names
	if len(moved) > 0 {
		rest = rest[slices.Index(rest, moved[len(moved)-1])+1:]
		text = fmt.Sprintf("%s %s: %s. Not %s: %s, %s.", count(len(moved), "key"), did, ends(moved), did, count(len(rest), "key"), ends(rest))
	}
	return text + unconfirmed(err, did) + " Repeat the change for the rest."
}

// ends returns the first and the last of some names in their order.
func ends(names []string) string {
	first, last := visibleName(names[0]), visibleName(names[len(names)-1])
	if first == last {
		return first
	}
	return first + " … " + last
}
