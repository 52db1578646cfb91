package state

import (
	"fmt"
	"testing"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
)

// TestLastChangesAreForgotten ends more sessions than the table has room for. The index of a
// forgotten one may be too high, but never too low.
func TestLastChangesAreForgotten(t *testing.T) {
	f := newFixture(t)
	end := func(id string) { f.do(func(tx *Tx) { tx.changed(DeletedSession, id) }) }
	last := func(id string) uint64 { return f.View().LastChange(DeletedSession, id) }
	end("first")
	equal(t, "index of a session that has ended", last("FIRST"), 1)
	equal(t, "index of another session", last("none"), 0)
	for i := range maxLastChanges {
		end(fmt.Sprint(i))
	}
	equal(t, "index of a forgotten session", last("first"), f.idx-1)
	equal(t, "index of the newest session", last(fmt.Sprint(maxLastChanges-1)), f.idx)
	equal(t, "rows", len(scanAll[lastChange](f.View().tx, tableLastChanges, byID+prefixOf)), 2)
	end("first")
	equal(t, "index of a session that is known again", last("first"), f.idx)
}

// TestIndexOfAPrefixAfterTreeDeletion deletes the tree above a prefix that has an older
// tombstone of its own.
func TestIndexOfAPrefixAfterTreeDeletion(t *testing.T) {
	f := newFixture(t).set("a/b/1", "").set("a/b/2", "")
	f.do(func(tx *Tx) { tx.KVSDelete("a/b/1") })
	f.do(func(tx *Tx) { tx.KVSDeleteTree("a/") })
	f.set("x", "")
	idx, _ := f.View().KVSList(nil, "a/b/")
	equal(t, "index", idx, 4)
	equal(t, "last deletion below the prefix", f.View().LastTreeDeletion("a/b/"), 4)
	equal(t, "last deletion of the key", f.View().LastDeletion("a/b/2"), 4)
	equal(t, "last deletion of another key", f.View().LastDeletion("b"), 0)
	f.do(func(tx *Tx) { tx.ReapTombstones(4) })
	equal(t, "last deletion without tombstones", f.View().LastDeletion("a/b/2"), 4)
}

// TestWithoutManyNames compares so many names that the test would time out if each were compared with
// each: in the state machine, that would stop all servers.
func TestWithoutManyNames(t *testing.T) {
	names := make([]string, tier.Size(10_000, 1_000_000))
	for i := range names {
		names[i] = fmt.Sprint(i)
	}
	for _, n := range []int{2, len(names)} {
		rest := without(names[:n], append([]string{"other"}, names[1:n]...))
		equal(t, "names", fmt.Sprint(rest), "[0]")
	}
}
