package wire

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-msgpack/v2/codec"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
)

// oddities has the kinds of fields that no message has yet.
type oddities struct {
	inner
	Int8     int8
	Uint16   uint16
	Float32  float32
	Float    float64 `codec:"f,omitempty"`
	List     []int32 `codec:",omitempty"`
	Optional *bool   `codec:",omitempty"`
	Twice    **string
	Array    [2]uint8
	Small    []MessageType
	ByNumber map[int]string
	ByKind   map[ServiceKind]*Weights
	Self     *oddities
	Times    []*time.Time
	Shadowed struct {
		RaftIndex
		CreateIndex string
	}
	Pointed struct{ *Weights }
	Ignored string `codec:"-"`
}

type inner struct{ Promoted []string }

var planned = []reflect.Type{
	reflect.TypeFor[oddities](), reflect.TypeFor[RegisterRequest](), reflect.TypeFor[KVSRequest](), reflect.TypeFor[TxnRequest](),
	reflect.TypeFor[TxnResponse](), reflect.TypeFor[SessionRequest](), reflect.TypeFor[Coordinates](), reflect.TypeFor[ACLToken](),
	reflect.TypeFor[IndexedCheckServiceNodes](), reflect.TypeFor[IndexedServices](), reflect.TypeFor[ServiceSpecificRequest](),
	reflect.TypeFor[PreparedQueryRequest](), reflect.TypeFor[CARequest](), reflect.TypeFor[ServiceVirtualIP](),
	reflect.TypeFor[AutopilotState](), reflect.TypeFor[Intention](), reflect.TypeFor[*Node](), reflect.TypeFor[[]byte](),
	reflect.TypeFor[string](), reflect.TypeFor[bool](), reflect.TypeFor[uint64](), reflect.TypeFor[struct{}](),
}

// fill gives a zero value a random content. Deeper values are empty more often.
func fill(r *rand.Rand, v reflect.Value, depth int) {
	if r.IntN(12) < depth {
		return
	}
	length := func() int { return []int{0, 1, 1, 2, 2, 3, 15 + r.IntN(3)}[r.IntN(max(7-depth, 3))] }
	text := func() string {
		return strings.Repeat(string(rune('a'+r.IntN(26))), []int{0, 1, 2, 5, 31, 32, 33, 255, 256}[r.IntN(9)])
	}
	number := uint64(1)<<r.IntN(65) - uint64(r.IntN(3)) // near the limits of all sizes
	switch k := v.Kind(); {
	case v.Type() == timeType:
		v.Set(reflect.ValueOf(time.Unix(r.Int64N(1<<32), r.Int64N(1e9)).UTC()))
	case k == reflect.Bool:
		v.SetBool(true)
	case v.CanInt():
		v.SetInt(int64(number) * int64(1-2*r.IntN(2)))
	case v.CanUint():
		v.SetUint(number)
	case v.CanFloat():
		v.SetFloat(r.NormFloat64())
	case k == reflect.String:
		v.SetString(text())
	case k == reflect.Interface && v.NumMethod() == 0:
		v.Set(reflect.ValueOf([]any{text(), number, map[string]any{"b": 1.5, "a": []any{true}}}[r.IntN(3)]))
	case k == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(r, v.Elem(), depth+1)
	case k == reflect.Slice, k == reflect.Array:
		if n := length(); k == reflect.Slice {
			v.Set(reflect.MakeSlice(v.Type(), n, n))
		}
		for _, elem := range v.Seq2() {
			fill(r, elem, depth+1)
		}
	case k == reflect.Map:
		v.Set(reflect.MakeMap(v.Type()))
		for range length() {
			key, elem := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
			fill(r, key, 0)
			fill(r, elem, depth+1)
			v.SetMapIndex(key, elem)
		}
	case k == reflect.Struct:
		for f, field := range v.Fields() {
			if f.IsExported() || f.Anonymous && f.Type.Kind() == reflect.Struct {
				fill(r, field, depth+1)
			}
		}
	}
}

func randomValue(r *rand.Rand, t reflect.Type) any {
	v := reflect.New(t)
	fill(r, v.Elem(), 0)
	return v.Interface()
}

// sameEncoding compares the encoders with the library, and returns the bytes.
func sameEncoding(t testing.TB, v any) (want []byte) {
	t.Helper()
	wantErr := codec.NewEncoderBytes(&want, Handle).Encode(v)
	var stream bytes.Buffer
	streamErr := NewEncoder(&stream).Encode(v)
	entry, err := Encode(0, v)
	if (err == nil) != (wantErr == nil) || (streamErr == nil) != (wantErr == nil) {
		t.Fatalf("%T: the errors are %v and %v, that of the library is %v", v, err, streamErr, wantErr)
	}
	if err == nil && (!bytes.Equal(entry[1:], want) || !bytes.Equal(stream.Bytes(), want)) {
		t.Fatalf("%T is encoded as\n%.2000x and\n%.2000x, by the library as\n%.2000x", v, entry[1:], stream.Bytes(), want)
	}
	return want
}

// sameDecoding checks that the plan gives up without a trace, or has the result of the library. It reports which.
func sameDecoding(t testing.TB, typ reflect.Type, data []byte) (byPlan bool) {
	t.Helper()
	got, want, input := reflect.New(typ), reflect.New(typ), bytes.Clone(data)
	if !decodeByPlan(input, got.Interface()) {
		if !got.Elem().IsZero() {
			t.Fatalf("%x as %s leaves %+v", data, typ, got.Elem())
		}
		return false
	}
	clear(input) // the result must not share its memory
	if err := decodeByLibrary(data, want.Interface()); err != nil {
		t.Fatalf("%x is accepted as %s, the library says: %v", data, typ, err)
	}
	if !reflect.DeepEqual(got.Interface(), want.Interface()) {
		t.Fatalf("%x is decoded as\n%#v, by the library as\n%#v", data, got.Elem(), want.Elem())
	}
	sameEncoding(t, got.Interface())
	return true
}

// respell returns the first value of data as another encoder may write it: with other sizes of numbers and lengths, bytes for text,
// and unknown fields. If it is wild, it also changes the meaning, and may make it invalid.
func respell(r *rand.Rand, data []byte, wild bool) (value, rest []byte) {
	e, _ := ParseElement(data)
	tag, head, rest := data[0], data[:e.size()], data[e.size():]
	parts := make([][]byte, e.Children)
	for i := range parts {
		parts[i], rest = respell(r, rest, wild)
	}
	d := planDecoder{buf: head}
	wide := func(tag byte, n int) []byte { return binary.BigEndian.AppendUint32([]byte{tag}, uint32(n)) }
	switch {
	case r.IntN(8) > 0:
	case wild && r.IntN(10) == 0:
		odd := []string{"\xc0", "\xc1", "\x00", "\x01", "\xff", "\xa0", "\x90", "\x80", "\x91\x01", "\xd4\x01\x01", "\xc7\x00\x01", "\xd5\xff\x00\x00",
			"\xca\x3f\x80\x00\x00", "\xcb\x7f\xf0\x00\x00\x00\x00\x00\x00", "\xcf\xff\xff\xff\xff\xff\xff\xff\xff", "\xdd\xff\xff\xff\xff"}
		return []byte(odd[r.IntN(len(odd))]), rest
	case tag&0xf0 == tagSmallMap || tag == tagMap16:
		if at := 2 * r.IntN(len(parts)/2+1); wild && len(parts) > 0 {
			from := 2 * r.IntN(len(parts)/2)
			parts = slices.Insert(parts, at, parts[from], parts[1+2*r.IntN(len(parts)/2)])
		} else if bytes.Contains(slices.Concat(parts...), []byte("Datacenter")) && len(parts) > 6 { // a struct
			parts = slices.Insert(parts, at, []byte("\xa5Newer"), []byte("\x81\xa1a\x92\xc0\xcd\x01\x00"))
		}
		head = wide(tagMap16+1, len(parts)/2)
	case tag&0xf0 == tagSmallArray:
		head = wide(tagArray16+1, len(parts))
	case tag&0xe0 == tagShortText:
		text := head[1:]
		head = append([][]byte{{tagText8, tag & 31}, {tagBytes8, tag & 31}, wide(tagBytes8+2, len(text))}[r.IntN(3)], text...)
	default:
		if n, negative, ok := d.integer(); ok && (negative || n <= math.MaxInt64) {
			head = binary.BigEndian.AppendUint64([]byte{tagInt8 + 3}, n)
		}
	}
	return slices.Concat(head, slices.Concat(parts...)), rest
}

func TestPlansMatchLibrary(t *testing.T) {
	for i, typ := range planned {
		t.Run(typ.String(), func(t *testing.T) {
			r := rand.New(rand.NewPCG(1, uint64(i)))
			for range tier.Size(10, 100) {
				v := randomValue(r, typ)
				data := sameEncoding(t, v)
				sameEncoding(t, reflect.ValueOf(v).Elem().Interface())
				other, _ := respell(r, data, false)
				for _, valid := range [][]byte{data, other} {
					if !sameDecoding(t, typ, valid) && decodeByLibrary(valid, reflect.New(typ).Interface()) == nil {
						t.Fatalf("%x is left to the library", valid)
					}
				}
				for range 5 {
					other, _ = respell(r, data, true)
					sameDecoding(t, typ, other)
					sameDecoding(t, typ, other[:r.IntN(len(other))])
				}
			}
		})
	}
}

func TestEncodeCompact(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for _, typ := range []reflect.Type{reflect.TypeFor[RegisterRequest](), reflect.TypeFor[DeregisterRequest](), reflect.TypeFor[TxnRequest]()} {
		for range 200 {
			v := randomValue(r, typ)
			compact, err := EncodeCompact(0, v)
			whole := sameEncoding(t, v)
			if err != nil || len(compact) > 1+len(whole) {
				t.Fatalf("%s has %d bytes instead of %d: %v", typ, len(compact), len(whole), err)
			}
			got, want := reflect.New(typ).Interface(), reflect.New(typ).Interface()
			if err := errors.Join(decodeByLibrary(compact[1:], got), decodeByLibrary(whole, want)); err != nil || !reflect.DeepEqual(got, want) {
				t.Fatalf("got %+v, want %+v: %v", got, want, err)
			}
			sameDecoding(t, typ, compact[1:])
		}
	}
	usual := &RegisterRequest{Node: "n", Address: "10.0.0.1", Service: &NodeService{Service: "web", Port: 80}, Checks: HealthChecks{{CheckID: "c", Status: HealthPassing}}}
	if compact, _ := EncodeCompact(0, usual); 5*len(compact) > len(sameEncoding(t, usual)) {
		t.Errorf("a registration has %d bytes", len(compact))
	}
}

func TestPlansAtTheLimits(t *testing.T) {
	for _, n := range []int{flushSize, math.MaxUint16, math.MaxUint16 + 1} {
		v := &oddities{List: make([]int32, n), inner: inner{[]string{strings.Repeat("x", n)}}, Small: make([]MessageType, n)}
		sameDecoding(t, reflect.TypeFor[oddities](), sameEncoding(t, v))
		sameDecoding(t, reflect.TypeFor[DirEntry](), sameEncoding(t, &DirEntry{Value: make([]byte, n)}))
		raw := codec.Raw(sameEncoding(t, make([]byte, n)))
		sameEncoding(t, raw)
		sameEncoding(t, []any{1, raw})
	}
	deep := &oddities{}
	for range MaxDepth + 2 {
		deep = &oddities{Self: deep}
		sameDecoding(t, reflect.TypeFor[oddities](), sameEncoding(t, deep))
	}
	for _, v := range []any{nil, (*Node)(nil), codec.Raw{1}, time.Unix(1, 0), struct{ C chan<- int }{make(chan int)}, []any{complex(1, 1)}} {
		sameEncoding(t, v)
	}
}

// The library decodes into the value that is there.
func TestDecodeIntoUsedValue(t *testing.T) {
	e := DirEntry{Key: "old", Flags: 1, Session: "kept"}
	data := sameEncoding(t, map[string]any{"Flags": 0, "Key": ""})
	if err := Decode(data, len(data), &e); err != nil || !reflect.DeepEqual(e, DirEntry{Session: "kept"}) {
		t.Errorf("got %+v, %v", e, err)
	}
}

type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(p []byte) (int, error) { return f(p) }

func TestEncoderWritesInParts(t *testing.T) {
	full, writes := errors.New("the disk is full"), 0
	err := NewEncoder(writerFunc(func(p []byte) (int, error) {
		if len(p) > 2*flushSize {
			t.Errorf("a write has %d bytes", len(p))
		}
		if writes++; writes == 3 {
			return 0, full
		}
		return len(p), nil
	})).Encode(make([]Node, 10_000))
	if !errors.Is(err, full) || writes != 3 {
		t.Errorf("%d writes end with %v", writes, err)
	}
}

func FuzzPlans(f *testing.F) {
	r := rand.New(rand.NewPCG(1, 1))
	for i, typ := range planned {
		v := reflect.New(typ)
		fill(r, v.Elem(), 4) // a small one
		f.Add(uint8(i), sameEncoding(f, v.Interface()))
	}
	f.Fuzz(func(t *testing.T, typ uint8, data []byte) { sameDecoding(t, planned[int(typ)%len(planned)], data) })
}

func BenchmarkEntries(b *testing.B) {
	for _, typ := range []MessageType{KVSRequestType, RegisterRequestType} {
		v := entries()[typ]
		if r, ok := v.(*RegisterRequest); ok {
			r.Service.Proxy = ConnectProxyConfig{}
		}
		data := sameEncoding(b, v)
		fresh := func() any { return reflect.New(reflect.TypeOf(v).Elem()).Interface() }
		var buf []byte
		library := codec.NewEncoderBytes(&buf, Handle)
		for _, c := range []struct {
			name string
			do   func() error
		}{
			{"encode", func() error { _, err := Encode(typ, v); return err }},
			{"encode by library", func() error { library.ResetBytes(&buf); return library.Encode(v) }},
			{"decode", func() error { return Decode(data, len(data), fresh()) }},
			{"decode by library", func() error { return decodeByLibrary(data, fresh()) }},
		} {
			b.Run(typ.String()+"/"+c.name, func(b *testing.B) {
				b.ReportAllocs()
				for b.Loop() {
					if err := c.do(); err != nil {
						b.Fatal(err)
					}
				}
			})
		}
	}
}
