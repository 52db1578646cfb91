package state

import (
	"bytes"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/go-memdb"

	"github.com/actor-consul/consul/messages/wire"
)

const (
	// maxKeyChanges is how many changes of one key are kept, so that a key that changes all the time does not evict the others.
	maxKeyChanges = 10
	// keyChangeBytes is the memory that a change uses, excluding its strings and value.
	keyChangeBytes = 256
)

// keyChange records a write that changed a key's value or flags. It holds the replaced version. The new version is in the key's next change
// or, if there is none, in the table.
type keyChange struct {
	key    string
	before keyState // zero: the write has created the key
	index  uint64
	at     int64 // Unix time in milliseconds
	author wire.Author
}

func (c *keyChange) size() int {
	return keyChangeBytes + len(c.key) + len(c.author.Description) + len(c.before.value)
}

// keyState is one version of a key. It does not point to the entry, which would keep the value in memory.
type keyState struct {
	exists       bool
	index, flags uint64
	size         int
	value        []byte // nil if it is not kept
}

func keyStateOf(e *wire.DirEntry) keyState {
	if e == nil {
		return keyState{}
	}
	return keyState{exists: true, index: e.ModifyIndex, flags: e.Flags, size: len(e.Value), value: e.Value}
}

func (s keyState) version(key string) wire.KeyVersion {
	return wire.KeyVersion{Key: key, Index: s.index, Deleted: !s.exists, Size: s.size, Flags: s.flags, Value: s.value}
}

// keyHistory holds recent key changes, oldest first. If it contains a change, it also contains all later changes to that key.
type keyHistory struct {
	changes       []keyChange
	bytes, limit  int
	valuePrefixes []string

	writer *wire.ACLToken // caches the last writer's token, which the next write probably uses; reset when any token changes
}

func (h *keyHistory) keepsValues(key string) bool {
	return slices.ContainsFunc(h.valuePrefixes, func(prefix string) bool { return strings.HasPrefix(key, prefix) })
}

// KeepsValues reports whether the history of a key includes its previous values.
func (v *View) KeepsValues(key string) bool { return v.history.keys.keepsValues(key) }

// keyChanged records a write that replaces one version of a key with another. Either may be nil. Locking alone creates no version.
func (tx *Tx) keyChanged(key string, before, after *wire.DirEntry) {
	if tx.history == nil || tx.history.keys.limit <= 0 ||
		before != nil && after != nil && before.Flags == after.Flags && bytes.Equal(before.Value, after.Value) {
		return
	}
	c := keyChange{key: key, before: keyStateOf(before), index: tx.idx, at: tx.origin.at.UnixMilli(), author: tx.author()}
	h := &tx.history.keys
	if !h.keepsValues(key) {
		c.before.value = nil
	}
	h.changes = append(h.changes, c)
	if h.bytes += c.size(); h.bytes > h.limit {
		h.shrink()
	}
}

// author returns the token of this write.
func (tx *Tx) author() wire.Author {
	h, secret := &tx.history.keys, tx.origin.secret
	if secret == "" {
		return wire.Author{}
	}
	if h.writer == nil || h.writer.SecretID != secret { // the leader has already verified the secret, so timing reveals nothing
		if h.writer = first[wire.ACLToken](tx.tx, tableACLTokens, bySecret, secretKey(secret)); h.writer == nil {
			return wire.Author{}
		}
	}
	return wire.Author{AccessorID: h.writer.AccessorID, Description: h.writer.Label()}
}

// tokenChanged clears the cached token, so that the next key change looks it up again.
func (tx *Tx) tokenChanged() {
	if tx.history != nil {
		tx.history.keys.writer = nil
	}
}

// shrink keeps each key's latest changes. It trims the history to half of the limit, so that it rarely has to run.
func (h *keyHistory) shrink() {
	kept, ofKey := make([]keyChange, 0, len(h.changes)+1), make(map[string]int, len(h.changes)/2)
	h.bytes = 0
	for i := len(h.changes) - 1; i >= 0 && h.bytes+keyChangeBytes < h.limit/2; i-- {
		c := &h.changes[i]
		switch n := ofKey[c.key]; {
		case n == maxKeyChanges:
		case h.bytes+c.size() > h.limit/2:
			ofKey[c.key] = maxKeyChanges // older ones would leave a gap
		default:
			ofKey[c.key], h.bytes, kept = n+1, h.bytes+c.size(), append(kept, *c)
		}
	}
	slices.Reverse(kept)
	h.changes = kept
}

// version returns the version that the change created.
func (c *keyChange) version(after keyState) wire.KeyVersion {
	v := after.version(c.key)
	v.Index, v.Time, v.Created = c.index, time.UnixMilli(c.at).UTC(), !c.before.exists
	if author := c.author; author.AccessorID != "" {
		v.Author = &author
	}
	return v
}

// KeyVersions returns the versions of a key, the newest first. The last one has no time if its write is not remembered.
func (v *View) KeyVersions(ws memdb.WatchSet, key string) (all []wire.KeyVersion) {
	_, current := v.KVSGet(ws, key)
	e, changes := keyStateOf(current), v.history.keys.changes
	for i := len(changes) - 1; i >= 0 && len(all) < maxKeyChanges; i-- {
		c := &changes[i]
		if c.key != key {
			continue
		}
		if len(all) == 0 || all[len(all)-1].Index != c.index { // a transaction may write a key twice
			all = append(all, c.version(e))
		}
		e = c.before
	}
	if e.exists && (len(all) == 0 || e.index < all[len(all)-1].Index) {
		all = append(all, e.version(key))
	}
	return all
}

// ChangedKeys yields the last change of each key with a prefix, the newest first. That includes deleted keys.
func (v *View) ChangedKeys(ws memdb.WatchSet, prefix string) iter.Seq[wire.KeyVersion] {
	below, _ := scanWatch[wire.DirEntry](v.tx, tableKVs, byID+prefixOf, prefix)
	watch(ws, below)
	return func(yield func(wire.KeyVersion) bool) {
		seen := map[string]bool{}
		for _, c := range slices.Backward(v.history.keys.changes) {
			if !strings.HasPrefix(c.key, prefix) || seen[c.key] {
				continue
			}
			seen[c.key] = true
			if !yield(c.version(keyStateOf(first[wire.DirEntry](v.tx, tableKVs, byID, c.key)))) {
				return
			}
		}
	}
}
