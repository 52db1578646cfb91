package wire

import (
	"bytes"
	"time"
)

// EncodeAround encodes a struct, and returns the bytes before and after the value of one of its fields.
// It returns false if the struct cannot be encoded, or has no such field.
func EncodeAround(v any, field string) (before, after []byte, ok bool) {
	entry, err := Encode(0, v)
	if err != nil {
		return nil, nil, false
	}
	all := entry[1:]
	e, _ := ParseElement(all)
	key := appendText(nil, field)
	rest, found := all[e.size():], false
	for i := range e.Children {
		next, _, err := skip(rest)
		switch {
		case err != nil:
			return nil, nil, false
		case found:
			return all[:len(all)-len(rest)], next, true
		}
		found, rest = i%2 == 0 && bytes.Equal(rest[:len(rest)-len(next)], key), next
	}
	return nil, nil, false
}

// EncodeDuration returns a duration in msgpack.
func EncodeDuration(d time.Duration) []byte {
	entry, _ := Encode(0, d) // a number can be encoded
	return entry[1:]
}
