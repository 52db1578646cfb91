package endpoint

import (
	"unicode/utf8"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

// A page ends with the key that reaches one of these limits.
const (
	maxPageKeys  = 10000
	maxPageBytes = 4 << 20
)

// KVChanges returns a page of the keys under a prefix that have changed since a cursor. Consul has no such method.
var KVChanges = Read[wire.KeyChangesRequest, wire.IndexedKeyChanges]{"KVS.Changes", AnyDC, kvChanges}

func kvChanges(env *Env, args *wire.KeyChangesRequest, reply *wire.IndexedKeyChanges) error {
	if err := env.may(acl.KeyList(args.Prefix)); err != nil {
		return err
	}
	cursor, err := ParseKeyCursor(args.Since)
	if err != nil {
		return err
	}
	var page *keyPage
	if cursor.continues(env, args.Prefix) {
		page = readKeyPage(env, args, cursor)
	}
	if page == nil {
		cursor = KeyCursor{}
		page = readKeyPage(env, args, cursor)
		page.Reset = true
	}
	next := cursor.advance(max(env.View.LogIndex(), 1), page.lastKey)
	next.check = next.checksum(env, args.Prefix)
	page.Cursor, page.More = next.String(), !next.complete()
	reply.Changes, reply.Index = page.KeyChanges, next.Index
	env.noteFiltered(&reply.QueryMeta, page.hidden)
	// Hidden changes also end the wait. Otherwise each further write would make the server filter them all again.
	env.LastChange, env.changed = cursor.Index, !cursor.complete() || page.keys+page.hidden > 0
	return nil
}

// keyPage is a response under construction.
type keyPage struct {
	wire.KeyChanges
	keys, bytes, hidden int
	lastKey             string // "" if no page follows in this pass
}

// readKeyPage returns nil if it cannot name a deletion that affects the copy, because the caller must not see the name, or JSON would alter it.
func readKeyPage(env *Env, args *wire.KeyChangesRequest, cursor KeyCursor) *keyPage {
	page, limit := new(keyPage), maxPageKeys
	if args.Limit > 0 {
		limit = min(args.Limit, maxPageKeys)
	}
	for update := range env.View.KeyUpdates(env.Watch, args.Prefix, cursor.after+"\x00", cursor.since) {
		readable := env.allows(acl.KeyRead(update.Key))
		switch {
		case !readable && update.TreeDeleted && acl.ReadsAnyKey(env.rights(), update.Key):
			return nil
		case !readable:
			page.hidden++
		case (update.TreeDeleted || update.Entry == nil) && !utf8.ValidString(update.Key):
			return nil
		case page.keys == limit || page.bytes >= maxPageBytes:
			return page
		default:
			page.add(update)
		}
	}
	page.lastKey = ""
	return page
}

func (p *keyPage) add(update state.KeyUpdate) {
	p.keys, p.bytes, p.lastKey = p.keys+1, p.bytes+len(update.Key), update.Key
	switch {
	case update.TreeDeleted:
		p.DeletedPrefixes = append(p.DeletedPrefixes, update.Key)
	case update.Entry == nil:
		p.Deleted = append(p.Deleted, update.Key)
	}
	if update.Entry != nil {
		p.Entries, p.bytes = append(p.Entries, update.Entry), p.bytes+len(update.Entry.Value)
	}
}
