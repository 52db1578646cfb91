package report

import (
	"bytes"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/telemetry"
)

func encode(t testing.TB, samples ...telemetry.Sample) []byte {
	t.Helper()
	data, err := proxy.Encode(samples)
	if err != nil {
		t.Fatal(err)
	}
	return data
}

func typical() telemetry.Sample {
	s := telemetry.Sample{Side: telemetry.Outbound, Other: telemetry.Service{Name: "api", Peer: "east"}, Subset: "v2", Counts: telemetry.Counts{Requests: 1200, Errors: 3}}
	for i := range uint8(12) {
		s.Latency = append(s.Latency, telemetry.Bucket{Index: 10 + i, Count: 100})
	}
	return s
}

func TestDecodeSamples(t *testing.T) {
	for _, n := range []int{0, 1, 16, MaxSamples} {
		want := slices.Repeat([]telemetry.Sample{typical()}, n)
		if got, err := DecodeSamples(encode(t, want...)); err != nil || len(got) != n || n > 0 && !reflect.DeepEqual(got, want) {
			t.Errorf("%d samples are decoded as %+v, %v", n, got, err)
		}
	}
	for name, data := range map[string][]byte{
		"empty":             nil,
		"truncated":         encode(t, typical())[:20],
		"too many":          encode(t, slices.Repeat([]telemetry.Sample{typical()}, MaxSamples+1)...),
		"a million nulls":   append([]byte{0xdd, 0, 0x10, 0, 0}, bytes.Repeat([]byte{0xc0}, 1<<20)...),
		"no side":           encode(t, telemetry.Sample{}),
		"a long name":       encode(t, telemetry.Sample{Side: telemetry.Inbound, Linked: strings.Repeat("x", MaxNameBytes+1)}),
		"an invalid bucket": encode(t, telemetry.Sample{Side: telemetry.Inbound, Latency: telemetry.Histogram{{Index: telemetry.Buckets}}}),
		"a repeated bucket": encode(t, telemetry.Sample{Side: telemetry.Inbound, Latency: telemetry.Histogram{{Index: 1}, {Index: 1}}}),
	} {
		if _, err := DecodeSamples(data); err == nil {
			t.Errorf("%s: no error", name)
		}
	}
}

// sent returns samples as Encode sends them. The result of encode has field names, as from a proxy of release 0.4.0.
func sent(t testing.TB, samples ...telemetry.Sample) []byte {
	t.Helper()
	data, err := Encode(Source{Service: "web"}, samples)
	if err != nil {
		t.Fatal(err)
	}
	request, err := DecodeRequest(data)
	if err != nil {
		t.Fatal(err)
	}
	return request.Samples
}

// TestFieldOrder pins the positions that agents of other releases expect.
func TestFieldOrder(t *testing.T) {
	sample := telemetry.Sample{
		Side: telemetry.Outbound, Other: telemetry.Service{Name: "n", Datacenter: "d", Peer: "p"}, Subset: "s", Linked: "l",
		Counts:  telemetry.Counts{Requests: 1, Errors: 2, Connections: 3, FailedConnections: 4, BytesSent: 5, BytesReceived: 6, Denied: 7},
		Latency: telemetry.Histogram{{Index: 8, Count: 9}},
	}
	const want = "\x91\x9c\x01\x93\xa1n\xa1d\xa1p\xa1s\xa1l\x01\x02\x03\x04\x05\x06\x07\x91\x92\x08\x09"
	if got := sent(t, sample); string(got) != want {
		t.Errorf("encoded as %q, want %q", got, want)
	}
	if got, err := DecodeSamples([]byte(want)); err != nil || !reflect.DeepEqual(got, []telemetry.Sample{sample}) {
		t.Errorf("decoded as %+v, %v", got, err)
	}
}

// BenchmarkDecodeSamples decodes the report of a proxy with ten callers and ten callees.
func BenchmarkDecodeSamples(b *testing.B) {
	data := sent(b, slices.Repeat([]telemetry.Sample{typical()}, 20)...)
	b.SetBytes(int64(len(data)))
	for b.Loop() {
		if _, err := DecodeSamples(data); err != nil {
			b.Fatal(err)
		}
	}
}
