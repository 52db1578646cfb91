// Package display formats traffic figures, so that the web interface and the CLI show the same numbers.
package display

import (
	"math"
	"strconv"

	"github.com/actor-consul/consul/messages/telemetry"
)

// The error shares from which traffic is degraded or failing.
const (
	degradedShare = 0.01
	failingShare  = 0.1
)

// Flow is the traffic in one period.
type Flow struct {
	telemetry.Figures
	Seconds float64
}

// TCP reports that the traffic is counted in connections and bytes, not in requests.
func (f Flow) TCP() bool {
	return f.Requests == 0 && f.Connections+f.BytesSent+f.BytesReceived > 0
}

// Attempts returns the number of requests and TCP connections, including failed and denied ones.
func (f Flow) Attempts() uint64 { return max(f.Requests+f.Connections, f.Denied) }

// Failures returns the number of failed requests and TCP connections.
func (f Flow) Failures() uint64 { return f.Errors + f.FailedConnections }

// Idle reports that there was no traffic, not even on an open connection.
func (f Flow) Idle() bool { return f.Attempts()+f.BytesSent+f.BytesReceived == 0 }

// PerSecond returns the rate of attempts.
func (f Flow) PerSecond() float64 { return ratio(float64(f.Attempts()), f.Seconds) }

// ErrorShare returns the fraction of the attempts that failed.
func (f Flow) ErrorShare() float64 {
	return min(1, ratio(float64(f.Failures()), float64(f.Attempts())))
}

// DeniedShare returns the fraction of the attempts that an intention denied.
func (f Flow) DeniedShare() float64 { return ratio(float64(f.Denied), float64(f.Attempts())) }

// Degraded reports that at least 1% of the attempts failed.
func (f Flow) Degraded() bool { return f.ErrorShare() >= degradedShare }

// Failing reports that at least 10% of the attempts failed.
func (f Flow) Failing() bool { return f.ErrorShare() >= failingShare }

// Rate returns the volume with its unit: "12 req/s", "0.5 conn/s", "3.1 kB/s" if no connection was opened, or "no traffic".
func (f Flow) Rate() string {
	switch {
	case f.Idle():
		return "no traffic"
	case f.Attempts() == 0:
		return f.Throughput()
	case f.TCP():
		return Number(f.PerSecond()) + " conn/s"
	default:
		return Number(f.PerSecond()) + " req/s"
	}
}

// Throughput returns the bytes per second in both directions.
func (f Flow) Throughput() string {
	return Bytes(ratio(float64(f.BytesSent+f.BytesReceived), f.Seconds)) + "/s"
}

func ratio(part, whole float64) float64 {
	if whole <= 0 {
		return 0
	}
	return part / whole
}

// Number formats a rate: "0.02", "1.5", "120", "1.2k". A positive number is never shown as zero.
func Number(n float64) string {
	switch {
	case n <= 0:
		return "0"
	case n < 0.005:
		return "<0.01"
	case n < 0.995:
		return rounded(n, 2)
	case n < 9.95:
		return rounded(n, 1)
	case n < 999.5:
		return rounded(n, 0)
	case n < 999_500:
		return Number(n/1e3) + "k"
	default:
		return Number(n/1e6) + "M"
	}
}

// Percent formats a fraction: "0.4%", "12%". It returns "0%" and "100%" only for exactly none and all.
func Percent(share float64) string {
	switch percent := 100 * share; {
	case percent > 0 && percent < 0.05:
		return "<0.1%"
	case percent < 9.95:
		return rounded(percent, 1) + "%"
	case percent > 99 && percent < 100:
		return rounded(min(percent, 99.9), 1) + "%"
	default:
		return rounded(percent, 0) + "%"
	}
}

// Latency formats milliseconds: "0.25 ms", "12 ms", "1.5 s". Zero means that the latency was not measured, and is shown as a dash.
func Latency(ms float64) string {
	switch {
	case ms <= 0:
		return "–"
	case ms < 999.5:
		return Number(ms) + " ms"
	default:
		return Number(ms/1e3) + " s"
	}
}

// Bytes formats a size with decimal units: "512 B", "1.5 kB".
func Bytes(n float64) string {
	for _, unit := range []string{"B", "kB", "MB", "GB"} {
		if n < 999.5 {
			return Number(n) + " " + unit
		}
		n /= 1e3
	}
	return Number(n) + " TB"
}

// rounded formats a number with at most this many decimals.
func rounded(n float64, decimals int) string {
	scale := math.Pow10(decimals)
	return strconv.FormatFloat(math.Round(n*scale)/scale, 'f', -1, 64)
}
