package wire

import (
	"errors"
	"fmt"
)

// The msgpack decoder allocates memory for the whole length that an array or a map
// states, before any element has arrived: half a megabyte for five bytes, and again on
// each of MaxDepth levels. The functions in this file therefore check the lengths first,
// and reject data that is shorter than it states.

var errTruncated = errors.New("the message is truncated")

// scan tracks the progress through one value, which may arrive in parts.
type scan struct {
	// Elements counts all elements so far, and Containers the arrays and maps. A nil after a nil also counts as a container: it is
	// in an array, because a map has a name between them, and may stand for a struct.
	Elements, Containers int

	missing   int64 // the elements that must still follow; each takes at least one byte
	afterNil  bool
	malformed error // describes the first invalid element
}

func (s *scan) add(e Element) {
	isNil := e.Kind == NilElement
	if e.isContainer() || isNil && s.afterNil {
		s.Containers++
	}
	s.Elements++
	s.missing += e.Children - 1
	s.afterNil = isNil
}

// advance adds the elements at the start of buf, and returns their size. It stops at the end of the value, or before an element that
// is incomplete or makes the rest of the value longer than room.
func (s *scan) advance(buf []byte, room int) (n int) {
	for s.missing > 0 && n < len(buf) {
		tag := buf[n]
		if end := n + 1 + int(tag&31); tag&^31 == tagShortText && end <= len(buf) && s.missing <= int64(room-end) { // most elements
			s.add(Element{Kind: StringElement})
			n = end
			continue
		}
		e := formats[tag]
		if e.Header > 1 {
			e, _ = ParseElement(buf[n:])
		}
		if e.size() > int64(len(buf)-n) || e.size()+e.Children+s.missing-1 > int64(room-n) {
			break
		}
		if e.Kind == InvalidElement && s.malformed == nil {
			s.malformed = invalidElement(tag)
		}
		s.add(e)
		n += int(e.size())
	}
	return n
}

func invalidElement(tag byte) error {
	if tag != tagUnused {
		return fmt.Errorf("%w: an extension has no data", ErrMalformed)
	}
	return fmt.Errorf("%w: invalid type byte 0x%02x", ErrMalformed, tag)
}

// skip checks that buf begins with a complete, valid value. It returns the bytes after that value, and its number of containers.
func skip(buf []byte) (rest []byte, containers int, err error) {
	s := scan{missing: 1}
	n := s.advance(buf, len(buf))
	if s.missing > 0 {
		return nil, 0, errTruncated
	}
	return buf[n:], s.Containers, s.malformed
}

// ValueSize returns the size of the value at the beginning of buf, which may be invalid. It returns false if buf
// does not have all of it.
func ValueSize(buf []byte) (int, bool) {
	rest, _, err := skip(buf)
	return len(buf) - len(rest), !errors.Is(err, errTruncated)
}

// Containers returns the number of arrays and maps in the msgpack value at the start of buf, without decoding it. An empty map
// takes one byte in the message but may be decoded into a large struct, so this number bounds the memory that Decode needs.
func Containers(buf []byte) (int, error) {
	_, containers, err := skip(buf)
	return containers, err
}

// The limits for the number of arrays and maps in a config entry. Config entries are
// encoded as bytes within a message, where the limits of port 8300 do not apply. An
// empty map takes one byte there and may take the memory of a large struct. Real
// entries have far fewer maps, since they contain the name of each field.
const (
	freeContainers    = 16 << 10
	bytesPerContainer = 8
)

// skipAll checks a sequence of values.
func skipAll(buf []byte) error { return skipAllWithin(buf, len(buf)) }

// skipAllWithin is skipAll with the limit for data of the given size.
func skipAllWithin(buf []byte, size int) error {
	all := 0
	for rest := buf; len(rest) > 0; {
		var n int
		var err error
		if rest, n, err = skip(rest); err != nil {
			return err
		}
		if all += n; all > freeContainers+size/bytesPerContainer {
			return fmt.Errorf("%w: %d arrays and maps in %d bytes", ErrTooLarge, all, len(buf))
		}
	}
	return nil
}
