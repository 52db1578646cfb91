// Package keystest applies the responses of KVS.Changes as a client must. It is for tests.
package keystest

import (
	"maps"
	"strings"

	"github.com/actor-consul/consul/messages/wire"
)

// Copy is a client's copy of a prefix. The zero value has read nothing yet.
type Copy struct {
	Cursor  string
	Entries map[string]*wire.DirEntry
}

// Apply applies one page.
func (c *Copy) Apply(page wire.KeyChanges) {
	if page.Reset {
		c.Entries = map[string]*wire.DirEntry{}
	}
	for _, prefix := range page.DeletedPrefixes {
		maps.DeleteFunc(c.Entries, func(key string, _ *wire.DirEntry) bool { return strings.HasPrefix(key, prefix) })
	}
	for _, key := range page.Deleted {
		delete(c.Entries, key)
	}
	for _, e := range page.Entries {
		c.Entries[e.Key] = e
	}
	c.Cursor = page.Cursor
}
