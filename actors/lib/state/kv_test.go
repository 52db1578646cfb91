package state

import (
	"fmt"
	"testing"
	"time"

	"github.com/actor-consul/consul/messages/wire"
)

func TestKVSet(t *testing.T) {
	f := newFixture(t).set("a", "1").set("b", "2").set("a", "3")
	idx, e := f.View().KVSGet(nil, "a")
	equal(t, "index", idx, 3)
	equal(t, "CreateIndex", e.CreateIndex, 1)
	equal(t, "value", string(e.Value), "3")

	f.set("a", "3")
	idx, _ = f.View().KVSGet(nil, "a")
	equal(t, "index after an equal write", idx, 3)
	idx, _ = f.View().KVSList(nil, "")
	equal(t, "index of all", idx, 3)

	idx, none := f.View().KVSGet(nil, "A")
	equal(t, "another case", none, nil)
	equal(t, "index of a missing key", idx, 3)
}

func TestKVCAS(t *testing.T) {
	tests := []struct {
		name string
		key  string
		idx  uint64
		set  bool
		del  bool // the result of KVSDeleteCAS
	}{
		{name: "index_matches", key: "a", idx: 1, set: true, del: true},
		{name: "index_differs", key: "a", idx: 9},
		{name: "exists_but_index_is_0", key: "a"},
		{name: "missing_and_index_is_0", key: "new", set: true, del: true},
		{name: "missing_but_index_is_set", key: "new", idx: 1, del: true},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			f := newFixture(t).set("a", "1")
			f.do(func(tx *Tx) {
				equal(t, "set", tx.KVSCAS(&wire.DirEntry{Key: tt.key, Value: []byte("2"), RaftIndex: wire.RaftIndex{ModifyIndex: tt.idx}}), tt.set)
			})
			_, e := f.View().KVSGet(nil, tt.key)
			equal(t, "written", e != nil && string(e.Value) == "2", tt.set)

			f = newFixture(t).set("a", "1")
			f.do(func(tx *Tx) { equal(t, "deleted", tx.KVSDeleteCAS(tt.key, tt.idx), tt.del) })
			_, e = f.View().KVSGet(nil, tt.key)
			equal(t, "gone", e == nil, tt.del)
		})
	}
}

func TestKVListIndex(t *testing.T) {
	f := newFixture(t).set("a/1", "").set("a/2", "").set("b/1", "").set("ab", "")
	list := func(prefix string) string {
		idx, entries := f.View().KVSList(nil, prefix)
		return fmt.Sprint(idx, " ", keys(entries))
	}
	equal(t, "a prefix", list("a/"), "2 a/1 a/2")
	equal(t, "all", list(""), "4 a/1 a/2 ab b/1")
	equal(t, "a prefix without keys", list("z"), "4 ")
	f.do(func(tx *Tx) { tx.KVSDelete("a/2") })
	equal(t, "after a deletion", list("a/"), "5 a/1")
	equal(t, "another prefix after a deletion", list("b/"), "3 b/1")
	f.do(func(tx *Tx) { tx.KVSDelete("a/nope") })
	equal(t, "after deleting a missing key", list("a/"), "5 a/1")
	f.do(func(tx *Tx) { tx.KVSDeleteTree("a/") })
	equal(t, "after deleting the tree", list("a/"), "7 ")
	equal(t, "all after deleting the tree", list(""), "7 ab b/1")
	count, newest := f.View().Tombstones()
	equal(t, "tombstones", count, 2)
	equal(t, "index of the newest tombstone", newest, 7)
	f.do(func(tx *Tx) { tx.ReapTombstones(5) })
	count, _ = f.View().Tombstones()
	equal(t, "tombstones after reaping", count, 1)
	equal(t, "reaping keeps newer tombstones", list("a/"), "7 ")
	f.do(func(tx *Tx) { tx.KVSDeleteTree("") })
	equal(t, "after deleting all", list(""), "9 ")
	equal(t, "a prefix after deleting all", list("b/"), "9 ")
	equal(t, "a prefix with an older tombstone", list("a/"), "9 ")
	equal(t, "a prefix below an older tombstone", list("a/x/"), "9 ")
	f.do(func(tx *Tx) { tx.KVSDeleteTree("") })
	equal(t, "after deleting all keys of an empty store", list(""), "9 ")
}

func TestKVListKeys(t *testing.T) {
	f := newFixture(t)
	for _, k := range []string{"a", "a/1", "a/b/c", "a/b/d", "a/e", "b/x"} {
		f.set(k, "")
	}
	tests := []struct {
		name, prefix, sep string
		want              []string
	}{
		{"all", "", "", []string{"a", "a/1", "a/b/c", "a/b/d", "a/e", "b/x"}},
		{"top_level", "", "/", []string{"a", "a/", "b/"}},
		{"below", "a/", "/", []string{"a/1", "a/b/", "a/e"}},
		{"long_separator", "a/", "b/", []string{"a/1", "a/b/", "a/e"}},
		{"separator_in_the_prefix_only", "a/b/", "/", []string{"a/b/c", "a/b/d"}},
		{"nothing", "z", "/", nil},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			_, got := f.View().KVSListKeys(nil, tt.prefix, tt.sep)
			equalSlices(t, "keys", got, tt.want)
		})
	}
}

func TestLock(t *testing.T) {
	f := newFixture(t).node("n1", "", "").session("s1", "n1", nil).session("s2", "n1", nil)
	get := func() string {
		_, e := f.View().KVSGet(nil, "k")
		if e == nil {
			return "none"
		}
		return fmt.Sprintf("%s lock=%d at=%d", e.Session, e.LockIndex, e.ModifyIndex)
	}
	unlock := func(session string) (ok bool) {
		f.must(func(tx *Tx) (err error) {
			ok, err = tx.KVSUnlock(&wire.DirEntry{Key: "k", Session: session})
			return err
		})
		return ok
	}
	equal(t, "unlock a missing key", unlock("s1"), false)
	equal(t, "locks", f.lock("k", "s1"), true)
	equal(t, "locked", get(), "s1 lock=1 at=5")
	equal(t, "another session locks", f.lock("k", "s2"), false)
	equal(t, "still locked", get(), "s1 lock=1 at=5")
	equal(t, "the holder locks again", f.lock("k", "s1"), true)
	equal(t, "an equal write changes nothing", get(), "s1 lock=1 at=5")
	f.set("k", "v")
	equal(t, "a write keeps the lock", get(), "s1 lock=1 at=8")
	equal(t, "another session unlocks", unlock("s2"), false)
	equal(t, "the holder unlocks", unlock("s1"), true)
	equal(t, "unlocked", get(), " lock=1 at=10")
	equal(t, "another session locks the released key", f.lock("k", "s2"), true)
	equal(t, "locked by the other session", get(), "s2 lock=2 at=11")

	for _, tt := range []struct{ name, session, err string }{
		{"no_session", "", "missing session"},
		{"unknown_session", "nope", `invalid session "nope"`},
	} {
		t.Run(tt.name, func(t *testing.T) {
			errorIs(t, f.try(func(tx *Tx) error {
				_, err := tx.KVSLock(&wire.DirEntry{Key: "k", Session: tt.session})
				return err
			}), tt.err)
		})
	}
	errorIs(t, f.try(func(tx *Tx) error {
		_, err := tx.KVSUnlock(&wire.DirEntry{Key: "k"})
		return err
	}), "missing session")
}

func TestLockDelay(t *testing.T) {
	tests := []struct {
		name  string
		delay time.Duration
		want  time.Time
	}{
		{"none", 0, time.Time{}},
		{"some", 15 * time.Second, noon.Add(15 * time.Second)},
		{"too_much", time.Hour, noon.Add(wire.MaxLockDelay)},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			f := newFixture(t).node("n1", "", "").session("s", "n1", func(s *wire.Session) { s.LockDelay = tt.delay })
			f.lock("k", "s")
			f.do(func(tx *Tx) { tx.SessionDestroy("s") })
			if got := f.View().LockDelay("k"); !got.Equal(tt.want) {
				t.Errorf("until %v, want %v", got, tt.want)
			}
			equal(t, "of another key", f.View().LockDelay("x").IsZero(), true)
		})
	}
	t.Run("is_deleted_after_its_end", func(t *testing.T) {
		f := newFixture(t).node("n1", "", "")
		for _, id := range []string{"s1", "s2"} {
			f.session(id, "n1", func(s *wire.Session) { s.LockDelay = time.Second })
			f.lock(id, id)
			f.do(func(tx *Tx) { tx.SessionDestroy(id) })
			f.now = f.now.Add(time.Second)
		}
		equal(t, "the first", f.View().LockDelay("s1").IsZero(), true)
		equal(t, "the second", f.View().LockDelay("s2").IsZero(), false)
	})
}

// TestLockDelayInSnapshot: a server that starts from a snapshot keeps the lock delays.
func TestLockDelayInSnapshot(t *testing.T) {
	f := newFixture(t).node("n1", "", "").session("s", "n1", func(s *wire.Session) { s.LockDelay = 15 * time.Second })
	f.lock("Key", "s")
	f.lock("", "s")
	f.do(func(tx *Tx) { tx.SessionDestroy("s") })
	restored := restoreIndexes(t, f, noon)
	for _, key := range []string{"Key", ""} {
		if got := restored.LockDelay(key); !got.Equal(noon.Add(15 * time.Second)) {
			t.Errorf("%q: until %v", key, got)
		}
	}
	equal(t, "of another key", restored.LockDelay("key").IsZero(), true)
	equal(t, "index row of the lock delay", restored.maxIndex(lockDelayRecord+"Key"), 0)

	servicesOf := noon.Add(-24 * time.Hour) // by this server's clock; the one that wrote the snapshot was ahead
	if got := restoreIndexes(t, f, servicesOf).LockDelay("Key"); !got.Equal(servicesOf.Add(wire.MaxLockDelay)) {
		t.Errorf("by a clock that is behind: until %v, want the maximum delay", got)
	}
}

// restoreIndexes returns the view of a server that restores the index rows of a snapshot
// at the given time.
func restoreIndexes(t *testing.T, f *fixture, at time.Time) *View {
	t.Helper()
	r := NewRestorer(f.idx)
	r.SetNow(at)
	for kind, record := range f.View().Records() {
		row, ok := record.(*indexRow)
		if !ok {
			continue
		}
		if _, err := r.Add(kind, func(into any) error { *into.(*indexRow) = *row; return nil }); err != nil {
			t.Fatal(err)
		}
	}
	return r.Commit().View()
}

// TestLocks checks that the list of locks changes with the locks, and not with other writes.
func TestLocks(t *testing.T) {
	f := newFixture(t).node("n1", "", "").session("s1", "n1", nil).session("s2", "n1", nil)
	list := func() (text string) {
		_, locked := f.View().Locks(nil)
		for _, e := range locked {
			text += e.Session + " " + e.Key + " "
		}
		return text
	}
	steps := []struct {
		name    string
		write   func()
		changes bool
		want    string
	}{
		{"a key without a lock", func() { f.set("a", "1").set("b", "1") }, false, ""},
		{"lock", func() { f.lock("a", "s1"); f.lock("b/1", "s2"); f.lock("b/2", "s2") }, true, "s1 a s2 b/1 s2 b/2 "},
		{"write a locked key", func() {
			f.do(func(tx *Tx) {
				tx.kvSet(&wire.DirEntry{Key: "a", Value: []byte("2"), Session: "s1", LockIndex: 1}, true)
			})
		}, false, "s1 a s2 b/1 s2 b/2 "},
		{"delete a key without a lock", func() { f.do(func(tx *Tx) { tx.KVSDelete("b") }) }, false, "s1 a s2 b/1 s2 b/2 "},
		{"delete a locked key", func() { f.do(func(tx *Tx) { tx.KVSDelete("b/1") }) }, true, "s1 a s2 b/2 "},
		{"delete a folder with a lock", func() { f.do(func(tx *Tx) { tx.KVSDeleteTree("b/") }) }, true, "s1 a "},
		{"delete a folder without a lock", func() { f.set("c/1", "").do(func(tx *Tx) { tx.KVSDeleteTree("c/") }) }, false, "s1 a "},
		{"end the session", func() { f.do(func(tx *Tx) { tx.SessionDestroy("s1") }) }, true, ""},
	}
	for _, s := range steps {
		before := f.View().LastChange(Locks, "")
		s.write()
		equal(t, s.name, list(), s.want)
		equal(t, s.name+" changes the list", f.View().LastChange(Locks, "") != before, s.changes)
	}
}
