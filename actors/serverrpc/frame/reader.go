package frame

import (
	"bufio"
	"errors"
	"fmt"
	"io"

	"github.com/actor-consul/consul/messages/wire"
)

var (
	// ErrTooLarge is returned for a value that is longer than the limit, or has too many
	// elements for its length.
	ErrTooLarge = errors.New("message is too large")
	// ErrTooDense is the ErrTooLarge for a value that has too many elements for its length.
	ErrTooDense = fmt.Errorf("%w", ErrTooLarge)
	// ErrMalformed is returned for a value that cannot be decoded into the expected type.
	ErrMalformed = errors.New("message is malformed")
)

// MaxHeader is the maximum length of a RequestHeader or a ResponseHeader, in bytes.
const MaxHeader = 64 << 10

// BufferSize is how many bytes a Reader reads ahead. A server has one for each query that waits, and most requests are shorter.
const BufferSize = 1 << 10

const (
	// readChunk is how much memory is allocated at a time for a long value. The next chunk
	// is allocated when the last one is full, so a false length costs little memory.
	readChunk = 64 << 10
	// growStep is how many bytes of a value need a call of Grow.
	growStep = 1 << 20
	// maxKeptBuffer is the size up to which the buffer of a value is reused for the next one.
	maxKeptBuffer = 64 << 10
)

// A Reader reads msgpack values from a stream: headers and bodies. It finds the end of a
// value, without recursion, and checks the limits before anything is decoded. Only one
// goroutine may use it at a time.
type Reader struct {
	r      *bufio.Reader
	limits Limits
	value  []byte // the bytes of the current value
	paid   int    // the part of them that Grow has allowed

	// Grow is called before a long value takes so many bytes more. If it returns an error, the value is not
	// read, and the stream cannot be used any more. Optional.
	Grow func(bytes int) error

	unread unread
}

// NewReader returns a reader whose bodies are subject to limits. It buffers: it may read more
// from r than was asked for.
func NewReader(r io.Reader, limits Limits) *Reader {
	return &Reader{r: bufio.NewReaderSize(r, BufferSize), limits: limits}
}

// Await waits until the first byte of the next value has arrived. It does not consume it.
func (r *Reader) Await() error {
	_, err := r.r.Peek(1)
	return err
}

// Header reads a RequestHeader or a ResponseHeader into h, a pointer to a zero value. The error is io.EOF
// if the stream ends before the header. After any error the stream cannot be used any more.
func (r *Reader) Header(h any) error {
	b, err := r.readValue(Limits{MaxHeader, MaxHeader})
	if err != nil {
		return err
	}
	return decode(b, MaxHeader, h)
}

// Body returns the encoded body that follows a header; Decode decodes it. The bytes are valid
// until the next value is read. After an error the stream cannot be used any more, except after
// ErrTooLarge, if Skip reads the rest of the body.
func (r *Reader) Body() ([]byte, error) {
	b, err := r.readValue(r.limits)
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	return b, err
}

// Decode decodes a body into out, a pointer to a zero value. Fields that out does not have
// are ignored. out does not refer to the bytes of body.
func (r *Reader) Decode(body []byte, out any) error { return decode(body, r.limits.Bytes, out) }

func decode(b []byte, limit int, out any) error {
	err := wire.Decode(b, limit, out)
	switch {
	case err == nil:
		return nil
	case errors.Is(err, wire.ErrTooLarge):
		return fmt.Errorf("%w: %w", ErrTooLarge, err)
	default:
		return fmt.Errorf("%w: %w", ErrMalformed, err)
	}
}

// readValue returns the bytes of the next value.
func (r *Reader) readValue(limits Limits) ([]byte, error) {
	r.value, r.unread, r.paid = r.value[:0], unread{}, maxKeptBuffer
	count := elementCount{limits: limits}
	// remaining counts the elements that are announced and not read yet. Each takes at
	// least one byte.
	for remaining := 1; remaining > 0; remaining-- {
		if err := r.grow(); err != nil {
			return nil, err
		}
		children, err := r.readElement(&count)
		if err != nil {
			r.unread.elements += int64(remaining - 1)
			if len(r.value) > 0 && errors.Is(err, io.EOF) {
				err = io.ErrUnexpectedEOF
			}
			return nil, err
		}
		if remaining += children; remaining-1 > limits.Bytes-len(r.value) {
			r.unread.elements = int64(remaining - 1)
			return nil, tooLong(limits.Bytes)
		}
	}
	b := r.value
	if cap(b) > maxKeptBuffer {
		r.value = nil
	}
	return b, count.check(len(b))
}

// readElement reads an element of a value. For an array or a map this is only the header;
// children is the number of elements that follow it.
func (r *Reader) readElement(count *elementCount) (children int, err error) {
	first, err := r.r.ReadByte()
	if err != nil {
		return 0, err
	}
	r.value = append(r.value, first)
	format := formats[first]
	length := format.length
	if format.lengthSize > 0 {
		long, err := r.readLength(format.lengthSize)
		if err != nil {
			return 0, err
		}
		if long > int64(count.limits.Bytes) { // for every kind of value: each byte, value or pair takes at least one byte
			r.unread = format.data(long)
			return 0, tooLong(count.limits.Bytes)
		}
		length = int(long)
	}
	count.add(first, format.kind)
	switch format.kind {
	case invalid:
		return 0, fmt.Errorf("%w: 0x%02x begins no value", ErrMalformed, first)
	case array:
		return length, nil
	case mapping:
		return 2 * length, nil
	default:
		if n := length + format.extra; n > count.limits.Bytes-len(r.value) {
			r.unread.bytes = int64(n)
			return 0, tooLong(count.limits.Bytes)
		}
		return 0, r.readBytes(length + format.extra)
	}
}

// readLength reads a big-endian length of up to 4 bytes, which may not fit into an int of 32 bits.
func (r *Reader) readLength(size int) (length int64, err error) {
	if err := r.readBytes(size); err != nil {
		return 0, err
	}
	for _, b := range r.value[len(r.value)-size:] {
		length = length<<8 | int64(b)
	}
	return length, nil
}

// readBytes appends the next n bytes to r.value. It allocates memory as the bytes arrive.
func (r *Reader) readBytes(n int) error {
	if n <= r.r.Buffered() { // the usual case
		b, _ := r.r.Peek(n)
		r.value = append(r.value, b...)
		_, _ = r.r.Discard(n)
		return nil
	}
	for n > 0 {
		if err := r.grow(); err != nil {
			return err
		}
		start, size := len(r.value), min(n, readChunk)
		r.value = append(r.value, make([]byte, size)...)
		got, err := io.ReadFull(r.r, r.value[start:])
		r.value = r.value[:start+got]
		if err != nil {
			if err == io.EOF {
				err = io.ErrUnexpectedEOF
			}
			return err
		}
		n -= size
	}
	return nil
}

// grow calls Grow when the value has used up what was allowed.
func (r *Reader) grow() error {
	if len(r.value) <= r.paid || r.Grow == nil {
		return nil
	}
	r.paid += growStep
	return r.Grow(growStep)
}

func tooLong(limit int) error { return fmt.Errorf("%w: the limit is %d bytes", ErrTooLarge, limit) }

// maxSkipped is how much of a body that is too large Skip reads, in bytes.
const maxSkipped = 256 << 20

// unread is what is left of a value that was too large: bytes, and then elements.
type unread struct{ bytes, elements int64 }

// data returns what follows the header of a value of this format.
func (f *format) data(length int64) unread {
	switch f.kind {
	case array:
		return unread{elements: length}
	case mapping:
		return unread{elements: 2 * length}
	default:
		return unread{bytes: length + int64(f.extra)}
	}
}

// CanSkip reports whether the rest of a body for which Body has returned ErrTooLarge is short enough
// for Skip.
func (r *Reader) CanSkip() bool { return r.unread.bytes+r.unread.elements <= maxSkipped }

// Skip reads the rest of a body for which Body has returned ErrTooLarge, without keeping it. The
// next header can be read then. Without that, a client that is still sending the body would wait
// until the stream is closed, and miss the answer.
func (r *Reader) Skip() error {
	left, budget := r.unread, int64(maxSkipped)
	r.unread = unread{}
	for {
		if left.bytes+left.elements > budget {
			return fmt.Errorf("%w: it has more than %d bytes", ErrTooLarge, maxSkipped)
		}
		if _, err := io.CopyN(io.Discard, r.r, left.bytes); err != nil {
			return err
		}
		budget -= left.bytes + 1
		if left.elements == 0 {
			return nil
		}
		next, err := r.skipHeader()
		if err != nil {
			return err
		}
		left = unread{next.bytes, left.elements - 1 + next.elements}
	}
}

// skipHeader reads the header of an element and returns what follows it.
func (r *Reader) skipHeader() (unread, error) {
	first, err := r.r.ReadByte()
	if err != nil {
		return unread{}, err
	}
	format := formats[first]
	length := int64(format.length)
	if format.lengthSize > 0 {
		r.value = r.value[:0]
		if length, err = r.readLength(format.lengthSize); err != nil {
			return unread{}, err
		}
	}
	if format.kind == invalid {
		return unread{}, fmt.Errorf("%w: 0x%02x begins no value", ErrMalformed, first)
	}
	return format.data(length), nil
}
