package endpoint

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

// keyByKey denies reading a whole tree, so that a list has to check each key.
type keyByKey struct{ acl.Rights }

func (k keyByKey) Allows(r acl.Right) bool { return r.Access != acl.ReadPrefix && k.Rights.Allows(r) }

// TestKeyListsFollowEachKeysRule compares lists under generated rules with lists that check each key.
func TestKeyListsFollowEachKeysRule(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	pick := func(options ...string) string { return options[random.IntN(len(options))] }
	name := func(most int) (key string) {
		for range random.IntN(most + 1) {
			key += pick("a", "b", "/")
		}
		return key
	}
	s := testStore(t)
	for range 60 {
		write(t, s, func(tx *state.Tx) error { tx.KVSSet(&wire.DirEntry{Key: "a" + name(4)}); return nil })
	}
	for range 2000 {
		rules := ""
		for range random.IntN(4) {
			rules += fmt.Sprintf("%s %q { policy = %q }\n", pick("key", "key_prefix", "key_prefix"), name(3), pick("deny", "read", "list", "write"))
		}
		rights := acl.Compile([]acl.NamedPolicy{{Policy: acl.ParseStored(rules)}}, acl.Options{DefaultAllow: random.IntN(2) == 0})
		args := &wire.KeyListRequest{Prefix: name(2), Seperator: pick("", "/", "b")}
		var keys [2]wire.IndexedKeyList
		var entries [2]wire.IndexedDirEntries
		for i, r := range []acl.Rights{rights, keyByKey{rights}} {
			env := &Env{View: s.View(), Rights: &acl.Grant{Rights: r}}
			if err := errors.Join(kvListKeys(env, args, &keys[i]), kvList(env, &wire.KeyRequest{Key: args.Prefix}, &entries[i])); err != nil {
				t.Fatal(err)
			}
		}
		_, all := s.View().KVSList(nil, args.Prefix)
		readable := slices.DeleteFunc(all, func(e *wire.DirEntry) bool { return !rights.Allows(acl.KeyRead(e.Key)) })
		if !reflect.DeepEqual(keys[0], keys[1]) || !reflect.DeepEqual(entries[0], entries[1]) || !slices.Equal(entries[0].Entries, readable) {
			t.Fatalf("%+v with %s:\n%+v\n%+v", args, rules, keys, entries)
		}
	}
}

func TestTrialReportsEachListedKey(t *testing.T) {
	var reported []acl.Right
	trial := acl.NewTrial(acl.Compile(nil, acl.Options{DefaultAllow: true}), func(r acl.Right) { reported = append(reported, r) })
	err := kvList(&Env{View: testStore(t).View(), Rights: &acl.Grant{Rights: trial}}, &wire.KeyRequest{Key: "a/"}, new(wire.IndexedDirEntries))
	if want := []acl.Right{acl.KeyRead("a/1"), acl.KeyRead("a/b/2")}; err != nil || !slices.Equal(reported, want) {
		t.Errorf("reported %v, %v; want %v", reported, err, want)
	}
}

func TestTrialReportsOnlyNeededPermissions(t *testing.T) {
	var reported []acl.Right
	trial := acl.NewTrial(acl.Compile(nil, acl.Options{DefaultAllow: true}), func(r acl.Right) { reported = append(reported, r) })
	env := &Env{View: linkedStore(t).View(), Rights: &acl.Grant{Rights: trial}}
	err := errors.Join(listNodes(env, new(wire.DCSpecificRequest), new(wire.IndexedNodes)),
		meshMap(env, &wire.ServiceSpecificRequest{ServiceName: "web"}, new(wire.IndexedMeshMap)))
	if err != nil || !slices.Contains(reported, acl.NodeRead("n")) || slices.Contains(reported, acl.NodeReadAll) || slices.Contains(reported, acl.ServiceReadAll) {
		t.Errorf("reported %v, %v; want single names", reported, err)
	}
}

// TestDeleteTreeNeedsAllKeys: whoever deletes a tree needs the right to write each key that may be in it.
func TestDeleteTreeNeedsAllKeys(t *testing.T) {
	for _, tt := range []struct {
		rules, tree string
		ok          bool
	}{
		{`key_prefix "a/" { policy = "write" }`, "a/", true},
		{`key_prefix "a/" { policy = "write" }`, "a/b", true},
		{`key_prefix "a/" { policy = "write" }`, "a", false},
		{`key_prefix "a/" { policy = "write" }`, "", false},
		{`key "a" { policy = "write" }`, "a", false},
		{`key_prefix "a/" { policy = "write" } key "a/b/2" { policy = "read" }`, "a/", false},
		{`key_prefix "a/" { policy = "write" } key_prefix "a/b" { policy = "deny" }`, "a/", false},
		{`key_prefix "a/" { policy = "write" } key_prefix "b" { policy = "deny" }`, "a/", true},
	} {
		rights := acl.Compile([]acl.NamedPolicy{{Name: "p", Policy: acl.ParseStored(tt.rules)}}, acl.Options{}).Rights()
		err := checkKV(&Env{Rights: rights}, wire.KVDeleteTree, &wire.DirEntry{Key: tt.tree})
		if (err == nil) != tt.ok {
			t.Errorf("delete the tree %q with %s: %v", tt.tree, tt.rules, err)
		}
	}
}
