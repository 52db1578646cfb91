package archive

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/actor-consul/consul/messages/wire"
)

// A scanner reads msgpack without decoding it: Consul versions differ in their record
// types, and only the keys are needed. It allocates no memory for skipped values.
type scanner struct {
	r    *bufio.Reader
	at   int64  // number of bytes read
	last []byte // the header of the last element
}

const (
	// maxName is the maximum length of a field name.
	maxName = 256
	// maxKey is the maximum length of a key. Longer keys do not fit into a log entry.
	maxKey = 1 << 20
)

var (
	errTooDeep = fmt.Errorf("the value is nested more than %d levels deep", wire.MaxDepth)
	errNotMap  = errors.New("expected a map")
)

func newScanner(r io.Reader) *scanner { return &scanner{r: bufio.NewReaderSize(r, 1<<16)} }

// header reads the header of a state.bin and returns its LastIndex.
func (s *scanner) header() (lastIndex uint64, err error) {
	err = s.fields(func(name string) (taken bool, err error) {
		if name != "LastIndex" {
			return false, nil
		}
		lastIndex, err = s.number()
		return true, err
	})
	return lastIndex, err
}

// recordType reads the type byte of the next record. end is true if there is none.
func (s *scanner) recordType() (t byte, end bool, err error) {
	t, err = s.r.ReadByte()
	if errors.Is(err, io.EOF) {
		return 0, true, nil
	}
	s.at++
	return t, false, err
}

// record reads the value of a record. It returns the field Key if wantKey is set.
func (s *scanner) record(wantKey bool) (key string, err error) {
	if !wantKey {
		return "", s.skip(0)
	}
	found := false
	err = s.fields(func(name string) (taken bool, err error) {
		if name != "Key" {
			return false, nil
		}
		found = true
		key, err = s.text(maxKey)
		return true, err
	})
	if err == nil && !found {
		err = errors.New("missing Key field")
	}
	return key, err
}

// fields reads a map with text keys and calls take for each of them. If take returns
// false, it has not read the value, and fields skips it.
func (s *scanner) fields(take func(name string) (taken bool, err error)) error {
	e, err := s.element()
	if err != nil {
		return err
	}
	if e.Kind != wire.MapElement {
		return errNotMap
	}
	for range e.Children / 2 {
		name, err := s.text(maxName)
		if err != nil {
			return err
		}
		taken, err := take(name)
		if err == nil && !taken {
			err = s.skip(1)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// skip skips a value. depth is the number of values that contain it.
func (s *scanner) skip(depth int) error {
	if depth > wire.MaxDepth {
		return errTooDeep
	}
	e, err := s.element()
	if err != nil {
		return err
	}
	if e.Bytes > 0 {
		return s.discard(e.Bytes)
	}
	for range e.Children {
		if err := s.skip(depth + 1); err != nil {
			return err
		}
	}
	return nil
}

// element reads the header of the next value.
func (s *scanner) element() (e wire.Element, err error) {
	if e, s.last, err = wire.ReadElement(s.r, s.last[:0]); err != nil {
		return e, cutOff(err)
	}
	s.at += int64(e.Header)
	return e, nil
}

// text reads a text of at most limit bytes.
func (s *scanner) text(limit int64) (string, error) {
	e, err := s.element()
	switch {
	case err != nil:
		return "", err
	case e.Kind != wire.StringElement:
		return "", fmt.Errorf("expected a string, got type byte %#x", s.last[0])
	case e.Bytes > limit:
		return "", fmt.Errorf("a string has %d bytes, the limit is %d", e.Bytes, limit)
	}
	buf := make([]byte, e.Bytes)
	err = s.read(buf)
	return string(buf), err
}

// number reads a number that is not negative. Consul writes some unsigned numbers as signed ones.
func (s *scanner) number() (uint64, error) {
	e, err := s.element()
	switch {
	case err != nil:
		return 0, err
	case int8(s.last[0]) >= 0: // the type byte is the number
		return uint64(s.last[0]), nil
	case e.Kind != wire.IntegerElement || e.Bytes == 0:
		return 0, fmt.Errorf("expected a number, got type byte %#x", s.last[0])
	}
	var buf [8]byte
	err = s.read(buf[8-e.Bytes:])
	return binary.BigEndian.Uint64(buf[:]), err
}

func (s *scanner) read(buf []byte) error {
	n, err := io.ReadFull(s.r, buf)
	s.at += int64(n)
	return cutOff(err)
}

func (s *scanner) discard(n int64) error {
	for n > 0 {
		part, err := s.r.Discard(int(min(n, 1<<30)))
		s.at += int64(part)
		n -= int64(part)
		if err != nil {
			return cutOff(err)
		}
	}
	return nil
}

// errEnds is returned when the data ends within a value.
var errEnds = errors.New("the data ends in the middle of a value")

// cutOff replaces io.EOF, which is an error within a value, by errEnds.
func cutOff(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return errEnds
	}
	return err
}
