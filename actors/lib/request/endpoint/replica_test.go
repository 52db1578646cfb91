package endpoint

import (
	"bytes"
	"errors"
	"testing"
	"time"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

// TestReplicaGoesOnAfterSnapshot has a server start from a snapshot that is newer than the last change of the catalog.
func TestReplicaGoesOnAfterSnapshot(t *testing.T) {
	changes := func(s *state.Store, after uint64) (reply wire.ReplicaChanges) {
		t.Helper()
		args := &wire.ReplicaChangesRequest{QueryOptions: wire.QueryOptions{AllowStale: true, MinQueryIndex: after}}
		if err := replicaChanges(&Env{View: s.View(), Rights: acl.Unrestricted(acl.Token(""))}, args, &reply); err != nil {
			t.Fatal(err)
		}
		return reply
	}
	before := state.NewStore()
	if err := before.Update(5, time.Now(), func(tx *state.Tx) error { return tx.EnsureNode(&wire.Node{Node: "n"}) }); err != nil {
		t.Fatal(err)
	}
	if err := before.Update(20, time.Now(), func(tx *state.Tx) error { tx.KVSSet(&wire.DirEntry{Key: "k"}); return nil }); err != nil {
		t.Fatal(err)
	}
	seen := changes(before, 5).UpTo
	if seen != 19 {
		t.Fatalf("UpTo is %d, want the index before the newest entry", seen)
	}
	for snapshot, tooOld := range map[uint64]bool{10: false, 19: false, 20: true} {
		after := state.NewStore()
		after.TakeOverAt(snapshot)
		if got := changes(after, seen).TooOld; got != tooOld {
			t.Errorf("with a snapshot of index %d, TooOld is %v", snapshot, got)
		}
	}
}

func TestReplicaNeedsWholeCatalog(t *testing.T) {
	const all = `service_prefix "" { policy = "read" } node_prefix "" { policy = "read" } `
	for deny, allowed := range map[string]bool{``: true, `service "db" { policy = "deny" }`: false, `node_prefix "n" { policy = "deny" }`: false} {
		env := &Env{View: testStore(t).View(), Rights: tokenWith(all + deny)}
		equal(t, "a snapshot with "+deny, replicaSnapshot(env, new(wire.ReplicaSnapshotRequest), new(wire.ReplicaSnapshot)) == nil, allowed)
		err := replicaChanges(env, new(wire.ReplicaChangesRequest), new(wire.ReplicaChanges))
		if allowed && err != nil || !allowed && !errors.Is(err, wire.ErrPermissionDenied) {
			t.Errorf("changes with %s: %v", deny, err)
		}
	}
}

func TestPartialReplica(t *testing.T) {
	const all = `service_prefix "" { policy = "read" } node_prefix "" { policy = "read" } `
	s, rights := testStore(t), tokenWith(all+`service "secret" { policy = "deny" } node_prefix "secret" { policy = "deny" }`)
	write(t, s, func(tx *state.Tx) error {
		entry := &wire.SystemMetadataEntry{Key: wire.SystemMetadataServerToken, Value: "key"}
		return tx.SystemMetadataApply(&wire.SystemMetadataRequest{Op: wire.SystemMetadataUpsert, Entry: entry})
	})
	register := func(tx *state.Tx, node, id, service string) error {
		return tx.EnsureRegistration(&wire.RegisterRequest{
			Node: node, Address: "10.0.0.9", Service: &wire.NodeService{ID: id, Service: service},
			Check: &wire.HealthCheck{Node: node, CheckID: "of-" + id, ServiceID: id},
		})
	}
	var page wire.ReplicaSnapshot
	if err := replicaSnapshot(&Env{View: s.View(), Rights: rights}, &wire.ReplicaSnapshotRequest{Partial: true}, &page); err != nil || page.Scope == 0 {
		t.Fatalf("scope %d, error %v", page.Scope, err)
	}
	args := wire.ReplicaChangesRequest{Partial: true, Scope: page.Scope}
	changes := func(r acl.Rights) (reply wire.ReplicaChanges) {
		if err := replicaChanges(&Env{View: s.View(), Rights: r}, &args, &reply); err != nil {
			t.Fatal(err)
		}
		return reply
	}
	for _, step := range []struct {
		name    string
		write   func(*state.Tx) error
		entries int
		reloads bool
	}{
		{"a visible service", func(tx *state.Tx) error { return register(tx, "n1", "api", "api") }, 1, false},
		{"a hidden service", func(tx *state.Tx) error { return register(tx, "n1", "secret-1", "SECRET") }, 0, false},
		{"a hidden node", func(tx *state.Tx) error { return register(tx, "secret-node", "secret-2", "api") }, 0, false},
		{"a new node with a hidden service", func(tx *state.Tx) error { return register(tx, "n3", "secret-3", "secret") }, 1, false},
		{"the deletion of that node", func(tx *state.Tx) error { tx.DeleteNode("n3"); return nil }, 1, false},
		{"the deletion of a hidden service", func(tx *state.Tx) error { tx.DeleteService("n1", "secret-1"); return nil }, 0, false},
		{"a service that becomes hidden", func(tx *state.Tx) error { return register(tx, "n1", "api", "secret") }, 0, true},
	} {
		args.MinQueryIndex = s.View().LastIndex()
		write(t, s, step.write)
		got := changes(rights)
		if len(got.Entries) != step.entries || got.TooOld != step.reloads || got.Differs || got.Digest == s.View().Digest() {
			t.Errorf("%s: %+v", step.name, got)
		}
		if bytes.Contains(bytes.ToLower(bytes.Join(got.Entries, nil)), []byte("secret")) {
			t.Errorf("%s leaks: %q", step.name, got.Entries)
		}
		if !got.TooOld && step.entries == 0 && got.UpTo != s.View().LastIndex() {
			t.Errorf("%s: the replica only advances to %d", step.name, got.UpTo)
		}
		args.Digest = got.Digest
	}
	args.MinQueryIndex = s.View().LastIndex()
	equal(t, "reload after an unrelated rule", changes(tokenWith(all+`service "secret" { policy = "deny" } node_prefix "secret" { policy = "deny" } key "k" { policy = "read" }`)).TooOld, false)
	equal(t, "reload after wider rules", changes(tokenWith(all+`service "secret" { policy = "deny" }`)).TooOld, true)
	equal(t, "reload after the last deny rule", changes(tokenWith(all)).TooOld, true)
	changed := *rights.(*acl.Grant)
	write(t, s, func(tx *state.Tx) error { tx.KVSSet(&wire.DirEntry{Key: "k"}); return nil })
	changed.Since = s.View().LastIndex()
	equal(t, "the index from which a changed token blocks", changes(&changed).UpTo, changed.Since)
	args.Digest++
	equal(t, "a different history", changes(rights).Differs, true)

	for after := ""; ; { // the cursor must not name a hidden node either
		_, filter, _ := (&Env{Rights: rights}).replicaScope(true)
		_, page.Records, page.Next = s.View().Registrations(after, 1, filter)
		if data, _ := wire.Encode(0, &page); bytes.Contains(data, []byte("secret")) || len(page.Records) == 0 {
			t.Errorf("the page after %q: %q", after, data)
		}
		if after = page.Next; after == "" {
			break
		}
	}
	err := replicaSnapshot(&Env{View: s.View(), Rights: tokenWith(`service "web" { policy = "read" }`)}, &wire.ReplicaSnapshotRequest{Partial: true}, &page)
	equal(t, "a token that reads no node is denied", errors.Is(err, wire.ErrPermissionDenied), true)
}
