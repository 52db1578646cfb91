package state

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/actor-consul/consul/messages/wire"
)

// remembering returns a store with a history.
func remembering(t testing.TB, keyBytes int) *fixture {
	f := newFixture(t)
	f.KeepHistory(keyBytes, "")
	return f
}

// versions describes the versions of a key, such as "+a@1" for its creation with the value a at index 1.
func versions(v *View, key string) string {
	var all []string
	for _, version := range v.KeyVersions(nil, key) {
		text := fmt.Sprintf("%s@%d", version.Value, version.Index)
		switch {
		case version.Deleted:
			text = "-" + text
		case version.Created:
			text = "+" + text
		}
		all = append(all, text)
	}
	return strings.Join(all, " ")
}

func TestKeyVersions(t *testing.T) {
	f := remembering(t, 1<<20).set("k", "a").set("k", "a").set("k", "b").set("other", "x")
	earlier := f.View()
	f.node("n", "", "").session("aaaaaaaa-0000-0000-0000-000000000001", "n", nil)
	f.must(func(tx *Tx) error {
		_, err := tx.KVSLock(&wire.DirEntry{Key: "k", Value: []byte("b"), Session: "aaaaaaaa-0000-0000-0000-000000000001"})
		return err
	})
	equal(t, "after a lock", versions(f.View(), "k"), "b@3 +a@1")
	_ = f.try(func(tx *Tx) error { tx.KVSDelete("k"); return errors.New("refused") })
	f.do(func(tx *Tx) {
		tx.KVSSet(&wire.DirEntry{Key: "k", Value: []byte("unseen")})
		tx.KVSSet(&wire.DirEntry{Key: "k", Value: []byte("c")})
	})
	f.do(func(tx *Tx) { tx.KVSDeleteTree("") }).set("k", "d")
	equal(t, "versions", versions(f.View(), "k"), "+d@11 -@10 c@9 b@3 +a@1")
	equal(t, "versions of an earlier view", versions(earlier, "k"), "b@3 +a@1")
	var changed []string
	for v := range f.View().ChangedKeys(nil, "") {
		changed = append(changed, fmt.Sprint(v.Key, " ", v.Deleted))
	}
	equalSlices(t, "changed keys", changed, []string{"k false", "other true"})

	f = newFixture(t).set("k", "a").set("k", "b")
	equal(t, "without a history", versions(f.View(), "k"), "b@2")
	f.KeepHistory(1<<20, "") // as after a snapshot
	equal(t, "a value from before the history", versions(f.set("k", "c").View(), "k"), "c@3 b@2")
}

func TestValuesAreKeptOnlyUnderListedPrefixes(t *testing.T) {
	f := newFixture(t)
	f.KeepHistory(1<<20, "config/", "flag")
	for key, listed := range map[string]bool{"config/a": true, "flags/a": true, "config": false, "Config/a": false, "secret/config/a": false} {
		at := f.idx
		f.set(key, "old").set(key, "older").do(func(tx *Tx) { tx.KVSDeleteTree(key) }).set(key, "new")
		want := "+new@%d -@%d @%d +@%d"
		if listed {
			want = "+new@%d -@%d older@%d +old@%d"
		}
		equal(t, key, versions(f.View(), key), fmt.Sprintf(want, at+4, at+3, at+2, at+1))
		equal(t, "size of the deleted value", f.View().KeyVersions(nil, key)[2].Size, len("older"))
	}
}

func TestKeyHistoryHasItsLimit(t *testing.T) {
	const limit = 64 << 10
	f := remembering(t, limit).set("rare", "a").set("rare", "b")
	for i := range 2000 {
		f.set("busy", fmt.Sprint(i))
	}
	equal(t, "a key beside a busy one", versions(f.View(), "rare"), "b@2 +a@1")
	equal(t, "versions of the busy key", len(f.View().KeyVersions(nil, "busy")), maxKeyChanges+1)

	f.set("large", "a").set("large", strings.Repeat("x", limit)).set("large", "c")
	equal(t, "a value that does not fit", versions(f.View(), "large"), fmt.Sprint("c@", f.idx))
	equal(t, "a key beside it", versions(f.View(), "rare"), "b@2 +a@1")

	for i := range 2000 {
		f.set(fmt.Sprint("many/", i%500), fmt.Sprint(i))
		bytes := 0
		for _, c := range f.history.keys.changes {
			bytes += c.size()
		}
		if bytes > limit || bytes != f.history.keys.bytes {
			t.Fatalf("the history has %d bytes, and counts %d", bytes, f.history.keys.bytes)
		}
	}
	equal(t, "an evicted key", versions(f.View(), "rare"), "b@2")
}

// TestFlappingEvictsNothing changes one instance more often than the history has room for.
func TestFlappingEvictsNothing(t *testing.T) {
	f := remembering(t, 0).node("n", "", "").service("n", "calm", "web").service("n", "wild", "web")
	set := func(id, status string, at time.Duration) {
		f.must(func(tx *Tx) error {
			tx.SetOrigin(noon.Add(at), "")
			return tx.EnsureCheck(&wire.HealthCheck{Node: "n", CheckID: id, ServiceID: id, Status: status, Output: strings.Repeat("é", 500)})
		})
	}
	set("calm", wire.HealthWarning, 0)
	for i := range maxInstanceChanges + 1 {
		set("wild", []string{wire.HealthCritical, wire.HealthPassing, wire.HealthWarning}[i%3], time.Duration(i)*100*time.Millisecond)
	}
	_, changes := f.View().InstanceChanges()
	next, n := map[string]string{}, 0
	for _, c := range changes {
		if from, ok := next[c.ServiceID]; ok && from != c.To || len(c.Output) > maxKeptOutput {
			t.Fatalf("%+v is followed by a change from %q", c, from)
		}
		next[c.ServiceID], n = c.From, n+1
	}
	if n > 100 || next["calm"] != wire.HealthPassing || next["wild"] != wire.HealthPassing {
		t.Errorf("%d changes, which begin with %v", n, next)
	}
}
