package display

import (
	"testing"

	"github.com/actor-consul/consul/messages/telemetry"
)

func TestFormats(t *testing.T) {
	rate := func(c telemetry.Counts) string { return Flow{telemetry.Figures{Counts: c}, 60}.Rate() }
	for _, tt := range [][2]string{
		{Number(0), "0"}, {Number(0.001), "<0.01"}, {Number(0.017), "0.02"}, {Number(9.96), "10"}, {Number(999.6), "1k"}, {Number(1.25e6), "1.3M"},
		{Percent(0), "0%"}, {Percent(1e-6), "<0.1%"}, {Percent(0.004), "0.4%"}, {Percent(0.123), "12%"}, {Percent(0.99999), "99.9%"}, {Percent(1), "100%"},
		{Latency(0), "–"}, {Latency(0.25), "0.25 ms"}, {Latency(1500), "1.5 s"},
		{Bytes(512), "512 B"}, {Bytes(999_900), "1 MB"}, {Bytes(2e12), "2 TB"},
		{rate(telemetry.Counts{}), "no traffic"},
		{rate(telemetry.Counts{Requests: 720, Denied: 60}), "12 req/s"},
		{rate(telemetry.Counts{Connections: 30, BytesSent: 1}), "0.5 conn/s"},
		{rate(telemetry.Counts{BytesSent: 60_000, BytesReceived: 126_000}), "3.1 kB/s"},
	} {
		if tt[0] != tt[1] {
			t.Errorf("got %q, want %q", tt[0], tt[1])
		}
	}
}
