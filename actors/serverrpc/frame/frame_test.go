package frame_test

import (
	"bytes"
	"encoding/hex"
	"errors"
	"io"
	"net/rpc"
	"strings"
	"testing"
	"testing/iotest"

	msgpackrpc "github.com/hashicorp/net-rpc-msgpackrpc/v2"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/serverrpc/frame"
	"github.com/actor-consul/consul/messages/wire"
)

// golden has messages and their encoding on the wire.
var golden = []struct {
	name         string
	header, body any
	hex          string
}{
	{
		"request_without_arguments", &frame.RequestHeader{ServiceMethod: "Status.Ping", Seq: 1}, &wire.EmptyReadRequest{},
		"82" + "a3" + "536571" + "01" + // Seq
			"ad" + "536572766963654d6574686f64" + "ab" + "5374617475732e50696e67" + // ServiceMethod
			"80",
	},
	{
		"request", &frame.RequestHeader{ServiceMethod: "Peer.Remove", Seq: 300}, &wire.RemovePeerRequest{Datacenter: "dc1", ID: "x"},
		"82a3536571cd012cad536572766963654d6574686f64ab506565722e52656d6f7665" +
			"83" + "aa" + "4461746163656e746572" + "a3" + "646331" + // Datacenter
			"a2" + "4944" + "a1" + "78" + // ID
			"a5" + "546f6b656e" + "a0", // Token
	},
	{
		"reply", &frame.ResponseHeader{ServiceMethod: "Status.Leader", Seq: 7}, new("127.0.0.1:8300"),
		"83" + "a5" + "4572726f72" + "a0" + // Error
			"a3" + "536571" + "07" +
			"ad" + "536572766963654d6574686f64" + "ad" + "5374617475732e4c6561646572" +
			"ae" + "3132372e302e302e313a38333030",
	},
	{
		"error", &frame.ResponseHeader{ServiceMethod: "Status.Leader", Seq: 7, Error: "no"}, struct{}{},
		"83" + "a5" + "4572726f72" + "a2" + "6e6f" +
			"a3" + "536571" + "07" +
			"ad" + "536572766963654d6574686f64" + "ad" + "5374617475732e4c6561646572" +
			"80",
	},
	{
		"raft_stats", &frame.ResponseHeader{Seq: 1}, &wire.RaftStats{LastContact: "0", LastTerm: 2, LastIndex: 3},
		"83a54572726f72a0a353657101ad536572766963654d6574686f64a0" +
			"83ab4c617374436f6e74616374a130a94c617374496e64657803a84c6173745465726d02",
	},
}

func TestEncodeGolden(t *testing.T) {
	for _, tt := range golden {
		t.Run(tt.name, func(t *testing.T) {
			b, err := frame.Marshal(tt.header, tt.body)
			if got := hex.EncodeToString(b); got != tt.hex || err != nil {
				t.Errorf("encoded %s, %v\nwant    %s", got, err, tt.hex)
			}
		})
	}
}

// TestConsulsCodec encodes the golden messages with the codec that Consul uses.
func TestConsulsCodec(t *testing.T) {
	for _, tt := range golden {
		t.Run(tt.name, func(t *testing.T) {
			var buf bytes.Buffer
			c := msgpackrpc.NewCodecFromHandle(true, true, nopCloser{&buf}, wire.Handle)
			var err error
			switch h := tt.header.(type) {
			case *frame.RequestHeader:
				err = c.WriteRequest(&rpc.Request{ServiceMethod: h.ServiceMethod, Seq: h.Seq}, tt.body)
			case *frame.ResponseHeader:
				err = c.WriteResponse(&rpc.Response{ServiceMethod: h.ServiceMethod, Seq: h.Seq, Error: h.Error}, tt.body)
			}
			if got := hex.EncodeToString(buf.Bytes()); got != tt.hex || err != nil {
				t.Errorf("Consul's codec encodes %s, %v\nwant                  %s", got, err, tt.hex)
			}
		})
	}
}

type nopCloser struct{ io.ReadWriter }

func (nopCloser) Close() error { return nil }

// TestDecodeGolden reads the golden messages from one stream that delivers single bytes.
func TestDecodeGolden(t *testing.T) {
	var all []byte
	for _, tt := range golden {
		all = append(all, fromHex(t, tt.hex)...)
	}
	r := frame.NewReader(iotest.OneByteReader(bytes.NewReader(all)), frame.RequestLimits(1000))
	for _, tt := range golden {
		if _, err := r.Await(); err != nil {
			t.Fatal(err)
		}
		var h struct {
			ServiceMethod, Error string
			Seq                  uint64
		}
		if err := r.Header(&h); err != nil {
			t.Fatalf("%s: %v", tt.name, err)
		}
		body, err := r.Body()
		if err != nil || !bytes.HasSuffix(fromHex(t, tt.hex), body) {
			t.Errorf("%s: body %x, %v", tt.name, body, err)
		}
	}
	if err := r.Header(new(frame.RequestHeader)); err != io.EOF { //nolint:errorlint // readers return this very value
		t.Errorf("at the end: %v, want %v", err, io.EOF)
	}
}

func fromHex(t testing.TB, s string) []byte {
	t.Helper()
	b, err := hex.DecodeString(s)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func TestBadBodies(t *testing.T) {
	arrayOf := func(length string, n int, element string) string {
		return "81a141dd" + length + strings.Repeat(element, n)
	}
	for _, tt := range []struct {
		name, hex string
		want      error
	}{
		{"nothing", "", io.ErrUnexpectedEOF},
		{"half_a_map", "81a141", io.ErrUnexpectedEOF},
		{"half_a_text", "a54142", io.ErrUnexpectedEOF},
		{"half_a_number", "cd01", io.ErrUnexpectedEOF},
		{"invalid_first_byte", "c1", frame.ErrMalformed},
		{"invalid_first_byte_in_an_array", "91c1", frame.ErrMalformed},
		{"long_text", "db7fffffff", frame.ErrTooLarge},
		{"long_bytes", "c6ffffffff", frame.ErrTooLarge},
		{"long_extension", "c9ffffffff01", frame.ErrTooLarge},
		{"long_array", "ddffffffff", frame.ErrTooLarge},
		{"long_map", "df00ffffff", frame.ErrTooLarge},
		{"map_of_more_than_fits", "df00007fff", frame.ErrTooLarge},
		{"arrays_in_arrays", strings.Repeat("dd00000100", 1000), frame.ErrTooLarge},
		{"text_over_the_limit", "82a141da" + "fff0" + strings.Repeat("41", 0xfff0) + "a142da0020" + strings.Repeat("41", 32), frame.ErrTooLarge},
		{"many_empty_maps", arrayOf("00005000", 0x5000, "80"), frame.ErrTooLarge},
		{"many_empty_arrays", arrayOf("00005000", 0x5000, "90"), frame.ErrTooLarge},
		{"many_nils", arrayOf("0000f000", 0xf000, "c0"), frame.ErrTooLarge},
		{"nils_after_a_text", "82a141da7fff" + strings.Repeat("41", 0x7fff) + "a142dd00005000" + strings.Repeat("c0", 0x5000), frame.ErrTooDense},
		{"fewer_nils", arrayOf("00004000", 0x4000, "c0"), nil},
		{"extension", "d4ff01", nil},
		{"empty", "80", nil},
	} {
		t.Run(tt.name, func(t *testing.T) {
			r := frame.NewReader(bytes.NewReader(fromHex(t, tt.hex)), frame.RequestLimits(64<<10))
			if b, err := r.Body(); !errors.Is(err, tt.want) {
				t.Errorf("%d bytes, err = %v, want %v", len(b), err, tt.want)
			}
		})
	}
}

// TestSkip reads a request after one that was too large.
func TestSkip(t *testing.T) {
	for name, args := range map[string]any{
		"long_value":  map[string]any{"A": make([]byte, 5000), "B": []int{1, 2, 3}, "C": map[string]int{"x": 1}},
		"many_values": map[string]any{"A": strings.Split(strings.Repeat("text ", 500), " "), "B": "x"},
		"long_list":   map[string]any{"A": make([]bool, 5000), "B": 1.5},
		"long_map": func() any {
			m := map[int]int{}
			for i := range 2000 {
				m[i] = i
			}
			return m
		}(),
		"many_elements":  make([]struct{}, 900),
		"last_too_large": []any{"a", make([]byte, 995), "b"},
	} {
		t.Run(name, func(t *testing.T) {
			first, err := frame.Marshal(&frame.RequestHeader{ServiceMethod: "A.B", Seq: 1}, args)
			if err != nil {
				t.Fatal(err)
			}
			second, err := frame.Marshal(&frame.RequestHeader{ServiceMethod: "C.D", Seq: 2}, 7)
			if err != nil {
				t.Fatal(err)
			}
			r := frame.NewReader(bytes.NewReader(append(first, second...)), frame.RequestLimits(1000))
			if err := r.Header(new(frame.RequestHeader)); err != nil {
				t.Fatal(err)
			}
			if _, err := r.Body(); !errors.Is(err, frame.ErrTooLarge) && name != "many_elements" {
				t.Fatalf("err = %v, want %v", err, frame.ErrTooLarge)
			}
			var next frame.RequestHeader
			if err := errors.Join(r.Skip(), r.Header(&next)); err != nil || next.Seq != 2 {
				t.Errorf("the next request is %+v, %v", next, err)
			}
		})
	}
	endless := frame.NewReader(strings.NewReader("\xdd\xff\xff\xff\xff"), frame.RequestLimits(1000))
	if _, err := endless.Body(); !errors.Is(err, frame.ErrTooLarge) || !errors.Is(endless.Skip(), frame.ErrTooLarge) {
		t.Errorf("a list that is longer than any request: %v", err)
	}
}

func TestSkipAfterDeniedMemory(t *testing.T) {
	var stream []byte
	for seq, args := range []any{make([]byte, 200<<10), 7} {
		request, err := frame.Marshal(&frame.RequestHeader{Seq: uint64(seq)}, args)
		if err != nil {
			t.Fatal(err)
		}
		stream = append(stream, request...)
	}
	r, denied := frame.NewReader(bytes.NewReader(stream), frame.RequestLimits(1<<20)), errors.New("no memory")
	r.Grow = func(int) error { return denied }
	if err := r.Header(new(frame.RequestHeader)); err != nil {
		t.Fatal(err)
	}
	if _, err := r.Body(); !errors.Is(err, denied) {
		t.Fatalf("err = %v, want %v", err, denied)
	}
	var next frame.RequestHeader
	if err := errors.Join(r.Skip(), r.Header(&next)); err != nil || next.Seq != 1 {
		t.Errorf("the next request is %+v, %v", next, err)
	}
}

// TestDeepNesting checks that deeply nested arrays, which are within the size limit, do not
// overflow the stack.
func TestDeepNesting(t *testing.T) {
	r := frame.NewReader(strings.NewReader(strings.Repeat("\x91", 10000)+"\xc0"), frame.RequestLimits(64<<10))
	body, err := r.Body()
	if err != nil {
		t.Fatal(err)
	}
	var out any
	if err := r.Decode(body, &out); !errors.Is(err, frame.ErrMalformed) {
		t.Errorf("err = %v, want %v", err, frame.ErrMalformed)
	}
}

func TestBadHeaders(t *testing.T) {
	for _, tt := range []struct {
		name, hex string
		want      error
	}{
		{"text_instead", "a141", frame.ErrMalformed},
		{"number_as_method", "81ad536572766963654d6574686f6401", frame.ErrMalformed},
		{"text_as_number", "81a3536571a141", frame.ErrMalformed},
		{"long_method", "81ad536572766963654d6574686f64db00010000" + strings.Repeat("41", 1<<16), frame.ErrTooLarge},
		{"unknown_field", "81a14101", nil},
		{"half", "82a3536571", io.ErrUnexpectedEOF},
	} {
		t.Run(tt.name, func(t *testing.T) {
			r := frame.NewReader(bytes.NewReader(fromHex(t, tt.hex)), frame.RequestLimits(1<<20))
			if err := r.Header(new(frame.RequestHeader)); !errors.Is(err, tt.want) {
				t.Errorf("err = %v, want %v", err, tt.want)
			}
		})
	}
}

// TestDenseRepliesFit checks that the limits accept the real replies that have the most
// elements for their length.
func TestDenseRepliesFit(t *testing.T) {
	tags := wire.Services{}
	for i := range 20000 {
		tags["s"+hex.EncodeToString([]byte{byte(i >> 8), byte(i)})] = []string{"a", "b"}
	}
	instance := wire.CheckServiceNode{
		Node: &wire.Node{Node: "n", Address: "::1"}, Service: &wire.NodeService{ID: "s", Service: "s"},
		Checks: wire.HealthChecks{{Node: "n", CheckID: "c"}, {Node: "n", CheckID: "d"}},
	}
	var instances wire.IndexedCheckServiceNodes
	for range 1000 {
		instances.Nodes = append(instances.Nodes, instance)
	}
	for _, tt := range []struct {
		name  string
		reply any
	}{
		{"services", &wire.IndexedServices{Services: tags}},
		{"instances", &instances},
	} {
		t.Run(tt.name, func(t *testing.T) {
			b, err := frame.Marshal(&frame.ResponseHeader{}, tt.reply)
			if err != nil {
				t.Fatal(err)
			}
			r := frame.NewReader(bytes.NewReader(b), frame.ReplyLimits(64<<20))
			if err := r.Header(new(frame.ResponseHeader)); err != nil {
				t.Fatal(err)
			}
			if _, err := r.Body(); err != nil {
				t.Error(err)
			}
		})
	}
}

func TestKinds(t *testing.T) {
	for k, want := range map[frame.Kind]string{frame.RPC: "RPC", frame.MultiplexV2: "multiplex v2", frame.NativeTLS: "TLS", 'G': "0x47"} {
		if got := k.String(); got != want {
			t.Errorf("kind %d is %q, want %q", byte(k), got, want)
		}
	}
	for b := range 256 {
		want := b >= 0x80 && b <= 0x8f || b == 0xde || b == 0xdf
		if frame.BeginsRequest(byte(b)) != want {
			t.Errorf("0x%02x begins a request: %v", b, !want)
		}
	}
}

// FuzzReader checks that a reader keeps its limits, and that decoding takes no more memory
// than RequestLimits promises.
func FuzzReader(f *testing.F) {
	for _, tt := range golden {
		f.Add(fromHex(f, tt.hex))
	}
	for _, seed := range []string{"", "c1", "ddffffffff", "df7fffffff80", "dbffffffff41", "8181818181", "c9ffffffff", "d8", "82a3536571cf"} {
		f.Add(fromHex(f, seed))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		const limit = 1 << 12
		r := frame.NewReader(bytes.NewReader(b), frame.RequestLimits(limit))
		read := 0
		for r.Header(new(frame.RequestHeader)) == nil {
			body, err := r.Body()
			if err != nil {
				break
			}
			if read += len(body); len(body) > limit || read > len(b) {
				t.Fatalf("%d bytes of body, %d in all, of %d", len(body), read, len(b))
			}
			n := actortest.Allocated(func() { _ = r.Decode(body, new(wire.RegisterRequest)) })
			n = max(n, actortest.Allocated(func() { _ = r.Decode(body, new(any)) }))
			if n > 16<<20+60*uint64(len(body)) { // the first 16,000 elements are not limited
				t.Fatalf("a body of %d bytes allocates %d", len(body), n)
			}
		}
	})
}
