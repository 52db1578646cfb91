package wire

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"slices"
)

const (
	// readChunk is how much memory is allocated ahead of the data, so a false length costs little.
	readChunk = 64 << 10
	// growStep is how many bytes one call of ValueReader.Grow covers. The first readChunk bytes need no call.
	growStep = 1 << 20
)

// A ValueReader reads one msgpack value from a stream, without decoding it and without recursion.
type ValueReader struct {
	// Grow is called before a long value takes that many more bytes. An error aborts the read. Optional.
	Grow func(bytes int) error
	// Declared is set with ErrTooLarge: the length field of the element that exceeded the limit, or 0 if it has none.
	Declared int64

	scan
	pending int64 // the bytes of the current element that are still unread
	granted int   // the bytes that Grow has allowed
}

// ReadValue reads a value with a new ValueReader.
func ReadValue(r io.Reader, buf []byte, limit int) ([]byte, error) {
	return new(ValueReader).Append(r, buf, limit)
}

// Append appends the next value of r to buf, for Decode. It reads nothing beyond the value, and allocates memory only as data arrives
// or as Grow allows, whatever length the value declares. It returns io.EOF if r ends before the value begins, and ErrTooLarge as soon as
// it is certain that buf would grow beyond limit bytes. It is much faster if r is a *bufio.Reader.
func (v *ValueReader) Append(r io.Reader, buf []byte, limit int) (_ []byte, err error) {
	buffered, _ := r.(*bufio.Reader)
	for v.missing = 1; v.missing > 0 && err == nil; {
		if buffered != nil {
			arrived, _ := buffered.Peek(buffered.Buffered())
			n := v.advance(arrived, limit-len(buf))
			buf = append(buf, arrived[:n]...)
			_, _ = buffered.Discard(n)
		}
		if err = v.malformed; err == nil && v.missing > 0 {
			buf, err = v.appendElement(r, buf, limit)
		}
	}
	switch {
	case err == nil:
		return buf, nil
	case v.Elements > 0:
		return nil, unexpectedEOF(err)
	default:
		return nil, err
	}
}

// appendElement waits for the next element, and appends it to buf.
func (v *ValueReader) appendElement(r io.Reader, buf []byte, limit int) ([]byte, error) {
	if err := v.reserve(len(buf)); err != nil {
		return nil, err
	}
	e, buf, err := ReadElement(r, buf)
	if err != nil {
		return nil, err
	}
	v.add(e)
	if v.pending = e.Bytes; v.Unread() > int64(limit-len(buf)) {
		v.Declared = int64(bigEndian(buf[len(buf)-e.Header+1:]))
		return nil, tooLong(limit)
	}
	for v.pending > 0 && err == nil {
		if err := v.reserve(len(buf)); err != nil {
			return nil, err
		}
		n := min(v.pending, int64(max(readChunk, v.granted-len(buf))))
		buf, err = appendFrom(r, buf, int(n))
		v.pending -= n
	}
	return buf, err
}

// reserve calls Grow if a value of this size has used up its allowance.
func (v *ValueReader) reserve(size int) error {
	if v.Grow == nil || size <= readChunk+v.granted {
		return nil
	}
	v.granted += growStep
	return v.Grow(growStep)
}

// Unread returns the minimum size of the value's unread part.
func (v *ValueReader) Unread() int64 { return v.pending + v.missing }

// Discard consumes the rest of a value for which Append has returned ErrTooLarge or an error of Grow, up to about limit bytes.
func (v *ValueReader) Discard(r *bufio.Reader, limit int) error {
	header := make([]byte, 0, 8)
	for budget := int64(limit); v.Unread() <= budget; {
		_, err := r.Discard(int(v.pending))
		if budget, v.pending = budget-v.pending-1, 0; err != nil || v.missing == 0 {
			return err
		}
		e, _, err := ReadElement(r, header)
		if err != nil {
			return err
		}
		v.add(e)
		v.pending = e.Bytes
	}
	return tooLong(limit)
}

// ReadElement reads only the header of the next element, and appends its bytes to buf. It returns io.EOF if r ends before it.
func ReadElement(r io.Reader, buf []byte) (e Element, _ []byte, err error) {
	at := len(buf)
	if buffered, ok := r.(*bufio.Reader); ok {
		buf = append(buf, 0)
		buf[at], err = buffered.ReadByte()
	} else {
		buf, err = appendFrom(r, buf, 1)
	}
	if err != nil {
		return e, nil, err
	}
	if e = formats[buf[at]]; e.Header > 1 {
		if buf, err = appendFrom(r, buf, e.Header-1); err != nil {
			return e, nil, unexpectedEOF(err)
		}
		e, _ = ParseElement(buf[at:])
	}
	if e.Kind == InvalidElement {
		return e, nil, invalidElement(buf[at])
	}
	return e, buf, nil
}

// appendFrom appends n bytes of r to buf.
func appendFrom(r io.Reader, buf []byte, n int) ([]byte, error) {
	buf = slices.Grow(buf, n)[:len(buf)+n]
	_, err := io.ReadFull(r, buf[len(buf)-n:])
	return buf, err
}

func unexpectedEOF(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}

func tooLong(limit int) error { return fmt.Errorf("%w: the limit is %d bytes", ErrTooLarge, limit) }
