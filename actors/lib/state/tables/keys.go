package tables

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/actor-consul/consul/messages/identity"
)

// keySize is up to which size a key needs no memory of its own while it is looked up.
const keySize = 128

// appendKey appends the key that fields make. Each field ends with a NUL.
func (ix *Index) appendKey(key []byte, fields ...string) []byte {
	for _, f := range fields {
		begin := len(key)
		if key = append(key, f...); ix.Open && !ix.Fold {
			continue
		}
		if !ix.convertASCII(key[begin:]) {
			key = append(key[:begin], ix.convert(strings.Clone(f))...) // a copy, so that no other field needs memory of its own
		}
		if !ix.Open {
			key = append(key, 0)
		}
	}
	return key
}

// convert returns a field as it is in a key.
func (ix *Index) convert(field string) string {
	if ix.Fold {
		field = identity.Fold(field)
	}
	if !ix.Open {
		field = withoutNUL.Replace(field)
	}
	return field
}

// convertASCII is convert in place. It returns false if the field has unusual bytes.
func (ix *Index) convertASCII(field []byte) bool {
	for i, b := range field {
		switch {
		case 'A' <= b && b <= 'Z' && ix.Fold:
			field[i] += 'a' - 'A'
		case b <= 1, b >= utf8.RuneSelf && ix.Fold:
			return false
		}
	}
	return true
}

// withoutNUL replaces the bytes NUL in a field, so that none of them ends it. The order of the keys stays the same.
var withoutNUL = strings.NewReplacer("\x00", "\x01\x01", "\x01", "\x01\x02")

// keyList has the keys of a row in all indexes of its table. They are parts of one text, so they are one object in memory.
type keyList struct {
	text []byte
	keys []keyPart // sorted by tree and text, so the ID is the first
}

// keyPart is a key in keyList.text.
type keyPart struct{ tree, begin, end int }

func (l *keyList) bytes(k keyPart) []byte { return l.text[k.begin:k.end] }

// set replaces the list by the keys of a row.
func (l *keyList) set(indexes []*Index, row any, id []string) {
	l.text = indexes[0].appendKey(l.text[:0], id...)
	l.keys = append(l.keys[:0], keyPart{0, 0, len(l.text)})
	for tree := 1; tree < len(indexes); tree++ {
		ix := indexes[tree]
		switch fields := ix.Fields(row); {
		case ix.Many:
			from, suffix := len(l.keys), shortID(l.bytes(l.keys[0]))
			for _, f := range fields {
				l.add(ix, tree, suffix, f)
			}
			slices.SortFunc(l.keys[from:], func(a, b keyPart) int { return bytes.Compare(l.bytes(a), l.bytes(b)) })
		case len(fields) > 0:
			l.add(ix, tree, l.bytes(l.keys[0]), fields...)
		}
	}
}

// shortID replaces the end of a long ID with its hash. Otherwise a row with many keys would need memory quadratic in its size.
func shortID(id []byte) []byte {
	if len(id) <= 2*keySize {
		return id
	}
	sum := sha256.Sum256(id)
	return slices.Concat(id[:2*keySize], sum[:])
}

func (l *keyList) add(ix *Index, tree int, id []byte, fields ...string) {
	begin := len(l.text)
	if l.text = ix.appendKey(l.text, fields...); !ix.Unique {
		l.text = append(l.text, id...)
	}
	l.keys = append(l.keys, keyPart{tree, begin, len(l.text)})
}

// has reports whether a key is in the list.
func (l *keyList) has(tree int, key []byte) bool {
	_, found := slices.BinarySearchFunc(l.keys, key, func(k keyPart, key []byte) int { return cmp.Or(k.tree-tree, bytes.Compare(l.bytes(k), key)) })
	return found
}
