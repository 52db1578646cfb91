package agentrpc

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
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
	ErrTooLarge = errors.New("message is too large")

	// ErrMalformed is returned when the data is not valid msgpack for the expected
	// value.
	ErrMalformed = errors.New("message is malformed")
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
	value bytes.Buffer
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
//
// Next finds the end of the value by reading its elements one by one, without
// recursion. It returns ErrTooLarge as soon as an array or a map states more elements
// than fit into the limit.
func (d *Decoder) Next() ([]byte, error) {
	d.value.Reset()
	for missing := 1; missing > 0; missing-- { // elements that must still follow
		elements, err := d.element()
		if err != nil {
			if d.value.Len() > 0 && errors.Is(err, io.EOF) {
				err = io.ErrUnexpectedEOF
			}
			return nil, err
		}
		missing += elements
		if missing-1 > d.room() {
			return nil, fmt.Errorf("%w: the limit is %d bytes", ErrTooLarge, d.limit)
		}
	}
	return d.value.Bytes(), nil
}

func (d *Decoder) room() int { return d.limit - d.value.Len() }

// element reads one element into d.value, without the elements that it contains, and
// returns their number.
func (d *Decoder) element() (elements int, err error) {
	tag, err := d.r.ReadByte()
	if err != nil {
		return 0, err
	}
	d.value.WriteByte(tag)
	switch f := formats[tag]; {
	case f.invalid:
		return 0, fmt.Errorf("%w: invalid type byte 0x%02x", ErrMalformed, tag)
	case f.lengthSize == 0:
		return f.elements, d.read(f.fixed)
	default:
		n, err := d.number(f.lengthSize)
		if err != nil {
			return 0, err
		}
		if n > uint64(d.limit) {
			return 0, fmt.Errorf("%w: it declares a length of %d, the limit is %d bytes", ErrTooLarge, n, d.limit)
		}
		return int(n) * f.elements, d.read(int(n)*f.bytes + f.fixed)
	}
}

// number reads a big-endian number of 1, 2 or 4 bytes into d.value, and returns it. It may
// be too large for an int of 32 bits.
func (d *Decoder) number(size int) (uint64, error) {
	if err := d.read(size); err != nil {
		return 0, err
	}
	var wide [8]byte
	copy(wide[8-size:], d.value.Bytes()[d.value.Len()-size:])
	return binary.BigEndian.Uint64(wide[:]), nil
}

// read reads n bytes into d.value. It allocates memory only for data that arrives.
func (d *Decoder) read(n int) error {
	if n > d.room() {
		return fmt.Errorf("%w: the limit is %d bytes", ErrTooLarge, d.limit)
	}
	_, err := io.CopyN(&d.value, d.r, int64(n))
	return err
}
