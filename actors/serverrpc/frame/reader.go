package frame

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/actor-consul/consul/actors/lib/request/memory"
	"github.com/actor-consul/consul/messages/wire"
)

var (
	// ErrTooLarge is returned for a value that is longer than the limit, or has too many
	// elements for its length.
	ErrTooLarge = wire.ErrTooLarge
	// ErrTooDense is the ErrTooLarge for a value that has too many elements for its length.
	ErrTooDense = fmt.Errorf("%w", ErrTooLarge)
	// ErrMalformed is returned for a value that cannot be decoded into the expected type.
	ErrMalformed = wire.ErrMalformed
)

// MaxHeader is the maximum length of a RequestHeader or a ResponseHeader, in bytes.
const MaxHeader = 64 << 10

// readAhead is how many bytes a Reader reads ahead. A client has one for each query that waits.
const readAhead = 1 << 10

// readAheads has the bufio.Readers that no Reader uses.
var readAheads = sync.Pool{New: func() any { return bufio.NewReaderSize(nil, readAhead) }}

// A Reader reads msgpack values from a stream: headers and bodies. It finds the end of a
// value, without recursion, and checks the limits before anything is decoded. Only one
// goroutine may use it at a time.
type Reader struct {
	source io.Reader
	r      *bufio.Reader // of source; nil after Release
	limits Limits
	value  []byte           // the bytes of the current value
	shared *buffer          // from which value has its memory, or nil
	last   wire.ValueReader // has read the current value

	// Grow is called before a long value takes so many bytes more. If it returns an error, the value is not
	// read, and the stream cannot be used any more, except after Skip. Optional.
	Grow func(bytes int) error
}

// NewReader returns a reader whose bodies are subject to limits. It buffers: it may read more
// from r than was asked for.
func NewReader(r io.Reader, limits Limits) *Reader {
	return &Reader{source: r, limits: limits}
}

// Await waits until the first byte of the next value has arrived, and returns it. It does not consume it.
func (r *Reader) Await() (byte, error) {
	if r.r == nil {
		r.r = readAheads.Get().(*bufio.Reader)
		r.r.Reset(r.source)
	}
	b, err := r.r.Peek(1)
	if err != nil {
		return 0, err
	}
	return b[0], nil
}

// SkipByte consumes the byte that Await has returned.
func (r *Reader) SkipByte() { _, _ = r.r.Discard(1) }

// Release gives up the buffers of the Reader until its next use, and with them the last body. It returns false if the Reader has
// read ahead, and keeps that.
func (r *Reader) Release() bool {
	if r.shared != nil {
		r.shared.b = r.value
		r.shared.free()
		r.shared, r.value = nil, nil
	}
	if r.r != nil && r.r.Buffered() == 0 {
		r.r.Reset(nil)
		readAheads.Put(r.r)
		r.r = nil
	}
	return r.r == nil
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
// ErrTooLarge or an error of Grow, if Skip reads the rest of the body.
func (r *Reader) Body() ([]byte, error) {
	b, err := r.readValue(r.limits)
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	return b, err
}

// Raw reads the size bytes that follow a body into a memory.Buffer; see ResponseHeader.TrailerSize. It calls Grow for all of them
// first. After an error the stream cannot be used any more.
func (r *Reader) Raw(size int) ([]byte, error) {
	if size > r.limits.Bytes {
		return nil, fmt.Errorf("%w: the limit is %d bytes", ErrTooLarge, r.limits.Bytes)
	}
	if r.Grow != nil {
		if err := r.Grow(size); err != nil {
			return nil, err
		}
	}
	b := memory.Buffer(size)
	if _, err := io.ReadFull(r.r, b); err != nil {
		return nil, err
	}
	return b, nil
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
	if _, err := r.Await(); err != nil {
		return nil, err
	}
	if r.shared == nil {
		r.shared = newBuffer()
		r.value = r.shared.b
	}
	r.last = wire.ValueReader{Grow: r.Grow}
	b, err := r.last.Append(r.r, r.value[:0], limits.Bytes)
	if err != nil {
		return nil, err
	}
	if r.value = b; cap(b) > maxKeptBuffer {
		r.value = nil
	}
	return b, limits.checkDensity(r.last.Elements, r.last.Containers, len(b))
}

// maxSkipped is how much of a body that is too large Skip reads, in bytes.
const maxSkipped = 256 << 20

// CanSkip reports whether the rest of a body that Body has rejected is short enough for Skip.
func (r *Reader) CanSkip() bool { return r.last.Unread() <= maxSkipped }

// Skip reads the rest of a body for which Body has returned ErrTooLarge or an error of Grow, without keeping it. The
// next header can be read then. Without that, a client that is still sending the body would wait
// until the stream is closed, and miss the answer.
func (r *Reader) Skip() error { return r.last.Discard(r.r, maxSkipped) }
