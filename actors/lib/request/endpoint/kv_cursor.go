package endpoint

import (
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"hash/fnv"
	"strings"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
)

// KeyCursor describes a client's copy of a prefix. The client reads the changes in passes of one or more pages, in key order. Each pass
// returns the changes since the previous pass began. The zero value stands for no copy.
type KeyCursor struct {
	Index uint64 // of the state that the latest page came from

	since uint64 // the pass returns the changes after this index; 0 lists all keys
	began uint64 // the index of the pass's first page; 0 before that page
	after string // the last key of the pass's latest page
	check uint64 // see checksum
}

var errKeyCursor = errors.New("since must be 0 to start, or the Cursor of the previous response; an index alone cannot reveal a restore or a policy change")

// ParseKeyCursor parses the result of KeyCursor.String. It returns the zero value for "" and "0".
func ParseKeyCursor(text string) (c KeyCursor, err error) {
	if text == "" || text == "0" {
		return c, nil
	}
	numbers, key, _ := strings.Cut(text, ".")
	after, keyErr := base64.RawURLEncoding.DecodeString(key)
	c.after = string(after)
	_, err = fmt.Sscanf(numbers, "%d-%d-%d-%x", &c.Index, &c.since, &c.began, &c.check)
	if err != nil || keyErr != nil || c.String() != text {
		return KeyCursor{}, errKeyCursor
	}
	return c, nil
}

// String returns a text that needs no escaping in a URL.
func (c KeyCursor) String() string {
	text := fmt.Sprintf("%d-%d-%d-%016x", c.Index, c.since, c.began, c.check)
	if c.after != "" {
		text += "." + base64.RawURLEncoding.EncodeToString([]byte(c.after))
	}
	return text
}

// checksum ties the cursor to the Raft log that its indexes refer to, and to the keys that the caller could read. It grants nothing, so
// it need not be secret.
func (c KeyCursor) checksum(env *Env, prefix string) uint64 {
	c.check = 0
	sum := fnv.New64a()
	_, _ = fmt.Fprintln(sum, c, env.Raft.ClusterID(), env.View.TermAt(c.Index), acl.KeyScope(env.rights(), prefix))
	return sum.Sum64()
}

// continues reports whether this server knows everything that has changed for the client.
func (c KeyCursor) continues(env *Env, prefix string) bool {
	return c.Index > 0 && c.Index <= env.View.LogIndex() && c.check == c.checksum(env, prefix) &&
		cmp.Or(c.since, c.began) >= env.View.KeyUpdatesStart(prefix)
}

// advance returns the cursor after a page from the state at an index. lastKey is "" if the page ends the pass.
func (c KeyCursor) advance(index uint64, lastKey string) KeyCursor {
	began := cmp.Or(c.began, index)
	if lastKey == "" {
		return KeyCursor{Index: index, since: began}
	}
	return KeyCursor{Index: index, since: c.since, began: began, after: lastKey}
}

// complete reports whether the copy equals the state at Index.
func (c KeyCursor) complete() bool { return c.Index > 0 && c.since == c.Index }
