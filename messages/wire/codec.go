package wire

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/bits"
	"reflect"
	"slices"
	"sync"

	"github.com/cespare/xxhash/v2"
	"github.com/hashicorp/go-msgpack/v2/codec"
)

// ErrTooLarge is returned when a value to decode exceeds the limit.
var ErrTooLarge = errors.New("message is too large")

// ErrMalformed is returned for data that is not valid msgpack.
var ErrMalformed = errors.New("message is malformed")

// ErrEmpty is returned for a log entry without a type byte.
var ErrEmpty = errors.New("message is empty")

// MaxDepth is the maximum nesting of arrays and maps in a decoded value.
const MaxDepth = 128

// Handle holds the msgpack settings of Consul's log, snapshots and RPC. Text and
// bytes both use msgpack's raw format, keys are Go field names (json tags are
// ignored), and times have the binary format of package time.
//
// It must not be changed. Goroutines may share the handle, but not an encoder or
// decoder made from it.
var Handle = newHandle()

func newHandle() *codec.MsgpackHandle {
	h := &codec.MsgpackHandle{}
	h.RawToString = true
	h.MapType = reflect.TypeFor[map[string]any]()
	h.TimeNotBuiltin = true
	h.TypeInfos = codec.NewTypeInfos([]string{"codec"})
	h.MaxDepth = MaxDepth
	h.Raw = true       // write values of the type codec.Raw, which OpaqueConfigEntry keeps
	h.Canonical = true // sort the keys of maps, so that equal states have equal bytes
	// The value of a repeated key must replace the earlier one. Otherwise the library decodes it into the earlier value, which
	// may be a map in an interface, where CheckMaps does not expect one.
	h.MapValueReset = true
	return h
}

// Encoder writes msgpack to a writer.
type Encoder struct{ w io.Writer }

// NewEncoder returns an encoder that writes msgpack to w.
func NewEncoder(w io.Writer) *Encoder { return &Encoder{w} }

// Encode writes v. It writes a long list in parts, so it needs little memory. After an
// error, a part of v may have been written.
func (enc *Encoder) Encode(v any) error {
	e := encoders.Get().(*planEncoder)
	e.w = enc.w
	buf := e.flush(e.message(e.spare, v))
	defer e.release(buf)
	return e.err
}

// NewDecoder returns a decoder that reads msgpack from a trusted source. It allocates
// whatever length the data states, up to gigabytes for five bytes. Use ReadValue and
// Decode for data from the network. Only tests may call it; see TestNetworkInputIsChecked.
func NewDecoder(r io.Reader) *codec.Decoder { return codec.NewDecoder(r, Handle) }

// Encode returns a log entry: the type byte, followed by msg as msgpack.
func Encode(t MessageType, msg any) ([]byte, error) {
	if body, ok := msg.(*ProtoEntry); ok {
		return append([]byte{byte(t)}, *body...), nil
	}
	return encoders.Get().(*planEncoder).entry(t, msg)
}

// EncodeCompact is Encode without the fields that have their zero value. Decode gives the same result. A registration
// then has a fifth of its size.
func EncodeCompact(t MessageType, msg any) ([]byte, error) {
	e := encoders.Get().(*planEncoder)
	e.compact = true
	return e.entry(t, msg)
}

// Hash returns a hash of a prefix and the compact encoding of msg. It is the same in every process, and a new field does not
// change it while that field is empty. It detects faults, not attacks.
func Hash(prefix string, msg any) uint64 {
	e := encoders.Get().(*planEncoder)
	e.compact = true
	buf := e.message(appendText(e.spare, prefix), msg)
	defer e.release(buf)
	return xxhash.Sum64(buf)
}

// entry returns a type byte and a message, and releases the encoder.
func (e *planEncoder) entry(t MessageType, msg any) ([]byte, error) {
	buf := e.message(append(e.spare, byte(t)), msg)
	defer e.release(buf)
	if e.err != nil {
		return nil, fmt.Errorf("encode %s entry: %w", t, e.err)
	}
	if cap(buf) > maxKeptBuffer && cap(buf)-len(buf) < len(buf)/8 { // the encoder does not keep it, and a copy would save little memory
		return slices.Clip(buf), nil
	}
	return slices.Clip(bytes.Clone(buf)), nil
}

// Decode reads the msgpack in buf into out, a pointer to a zero value. It is safe for
// data from the network. It returns ErrTooLarge, without reading, if buf is longer
// than limit. It allocates at most a fixed multiple of the size of buf, and rejects
// values that JSON cannot represent. out shares no memory with buf.
func Decode(buf []byte, limit int, out any) error {
	if len(buf) > limit {
		return fmt.Errorf("%w: %d bytes, the limit is %d", ErrTooLarge, len(buf), limit)
	}
	if decodeByPlan(buf, out) {
		return nil
	}
	if err := decodeByLibrary(buf, out); err != nil {
		return fmt.Errorf("decode %T: %w", out, err)
	}
	return nil
}

func decodeByLibrary(buf []byte, out any) error {
	if err := decode(buf, out); err != nil {
		return err
	}
	return checkJSON(reflect.ValueOf(out))
}

// decoders has decoders that are not in use: making one takes as long as decoding a small value.
var decoders = sync.Pool{New: func() any { return codec.NewDecoderBytes([]byte{}, Handle) }}

func decode(buf []byte, out any) error { return (&sequence{buf}).Decode(out) }

// sequence holds the values that have not been decoded yet.
type sequence struct{ rest []byte }

// Decode checks the next value as CheckMaps does, and makes the library decode it into out.
func (s *sequence) Decode(out any) error {
	rest, err := targetPlan(out).check(s.rest, 0, visitor{})
	if err != nil {
		return err
	}
	value := s.rest[:len(s.rest)-len(rest)]
	if bits.UintSize == 32 {
		value = narrowed(value, targetPlan(out))
	}
	d := decoders.Get().(*codec.Decoder)
	d.ResetBytes(value)
	if err := d.Decode(out); err != nil {
		return err
	}
	d.ResetBytes([]byte{}) // it must not keep the message
	decoders.Put(d)
	s.rest = rest
	return nil
}

// Split returns the type and the body of a log entry.
func Split(entry []byte) (MessageType, []byte, error) {
	if len(entry) == 0 {
		return 0, nil, ErrEmpty
	}
	return MessageType(entry[0]), entry[1:], nil
}
