package endpoint

import (
	"testing"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages/wire"
)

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
