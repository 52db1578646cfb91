package agentrpc

import (
	"bufio"
	"fmt"
	"io"

	"github.com/hashicorp/go-msgpack/v2/codec"

	"github.com/actor-consul/consul/messages/wire"
)

// The maximum length of a value in bytes, for headers and bodies. Memory is only
// allocated for data that has arrived.
const (
	MaxRequest  = 64 << 10 // about 3,000 addresses to join
	MaxResponse = 64 << 20 // about 200,000 members
)

var (
	// ErrTooLarge is returned when a value exceeds the limit.
	ErrTooLarge = wire.ErrTooLarge

	// ErrMalformed is returned when the data is not valid msgpack for the expected
	// value.
	ErrMalformed = wire.ErrMalformed
)

// handle has the msgpack settings of Consul's RPC: the newer format, which
// distinguishes text from bytes, and maps with Go field names as keys, in
// alphabetical order.
var handle = newHandle()

func newHandle() *codec.MsgpackHandle {
	h := &codec.MsgpackHandle{WriteExt: true}
	h.RawToString = true
	h.TypeInfos = codec.NewTypeInfos([]string{"codec"})
	h.MaxDepth = 16
	return h
}

// An Encoder writes msgpack values to a buffered stream.
type Encoder struct {
	w   *bufio.Writer
	enc *codec.Encoder
}

// NewEncoder returns an encoder that writes to w.
func NewEncoder(w io.Writer) *Encoder {
	b := bufio.NewWriter(w)
	return &Encoder{w: b, enc: codec.NewEncoder(b, handle)}
}

// Encode writes values to the buffer, one after the other. After an error, the stream
// cannot be used any more.
func (e *Encoder) Encode(values ...any) error {
	for _, v := range values {
		if err := e.enc.Encode(v); err != nil {
			return fmt.Errorf("encode %T: %w", v, err)
		}
	}
	return nil
}

// Flush writes the buffer to the stream.
func (e *Encoder) Flush() error { return e.w.Flush() }

// Decode reads one value, as returned by Decoder.Next, into v, a pointer to a zero
// value. It ignores unknown fields. v shares no memory with b.
func Decode(b []byte, v any) error {
	err := wire.CheckMaps(b, v)
	if err == nil {
		err = codec.NewDecoderBytes(b, handle).Decode(v)
	}
	if err != nil {
		return fmt.Errorf("%w: %T: %w", ErrMalformed, v, err)
	}
	return nil
}

// A Decoder reads msgpack values from a stream, through a buffer.
type Decoder struct {
	r     *bufio.Reader
	limit int
	value []byte
}

// NewDecoder returns a decoder for r that accepts values of at most limit bytes.
func NewDecoder(r io.Reader, limit int) *Decoder {
	return &Decoder{r: bufio.NewReader(r), limit: limit}
}

// Decode reads the next value of the stream into v, like the function Decode. It
// returns io.EOF if the stream ends before the value begins.
func (d *Decoder) Decode(v any) error {
	b, err := d.Next()
	if err != nil {
		return err
	}
	return Decode(b, v)
}

// Await waits until the next value begins, without reading it.
func (d *Decoder) Await() error {
	_, err := d.r.Peek(1)
	return err
}

// Next returns the bytes of the next value of the stream. They are valid until the
// next call. After an error other than io.EOF, the stream cannot be used any more.
func (d *Decoder) Next() (_ []byte, err error) {
	var v wire.ValueReader
	if d.value, err = v.Append(d.r, d.value[:0], d.limit); v.Declared > int64(d.limit) {
		err = fmt.Errorf("%w: it declares a length of %d, the limit is %d bytes", ErrTooLarge, v.Declared, d.limit)
	}
	return d.value, err
}
