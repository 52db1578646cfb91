package traffic

import (
	"slices"
	"time"

	"github.com/actor-consul/consul/actors/lib/util/backoff"
)

// Outcome is the result of one attempt to send a request.
type Outcome struct {
	NotSent    bool   // connecting failed, or the instance refused the stream
	Reset      bool   // the connection closed before the response was complete
	Canceled   bool   // the client gave up before then
	Overloaded bool   // the response reports a circuit breaker overflow
	Status     int    // the response's HTTP status
	GRPCStatus string // from a trailers-only response or, once the response has ended, its trailers
}

// Failed reports whether an outcome counts as an error of the instance. As in Envoy, a gRPC status counts if it maps to a 5xx status.
func (o Outcome) Failed() bool {
	switch o.GRPCStatus {
	case "":
		return failed(o) || o.Status >= 500
	case "0", "1", "3", "5", "6", "7", "8", "9", "10", "11", "16": // OK, and the caller's errors
		return false
	}
	return true
}

func (o Outcome) rateLimited() bool {
	return o.Status == 429 || o.GRPCStatus == "8"
}

func (o Outcome) succeeded() bool {
	return !failed(o) && !o.Canceled && o.Status < 400 && (o.GRPCStatus == "" || o.GRPCStatus == "0")
}

// RetryBackoff returns the delay before a request's nth retry. As in Envoy, it is random, up to a limit that starts at 25 ms and
// doubles until it reaches 250 ms. random is in [0, 1).
func RetryBackoff(n int, random float64) time.Duration {
	return time.Duration(random * float64(backoff.Delay(n, 25*time.Millisecond, 250*time.Millisecond)))
}

// Retries returns how many times a request may be retried.
func (rt *Route) Retries() int {
	if rt.Definition == nil {
		return 0
	}
	d := rt.Definition.Destination
	if d.NumRetries == 0 && (d.RetryOnConnectFailure || len(d.RetryOn)+len(d.RetryOnStatusCodes) > 0) {
		return 1 // Envoy's default
	}
	return int(d.NumRetries)
}

// MayRetry reports whether the route retries after an outcome.
func (rt *Route) MayRetry(o Outcome) bool {
	if rt.Definition == nil || o.Overloaded {
		return false
	}
	d := rt.Definition.Destination
	return o.NotSent && d.RetryOnConnectFailure || slices.Contains(d.RetryOnStatusCodes, uint32(o.Status)) ||
		slices.ContainsFunc(d.RetryOn, func(condition string) bool { return conditions[condition] != nil && conditions[condition](o) })
}

func failed(o Outcome) bool { return o.NotSent || o.Reset }

// conditions implements the RetryOn conditions as Envoy defines them.
var conditions = map[string]func(Outcome) bool{
	"5xx":                func(o Outcome) bool { return failed(o) || o.Status >= 500 },
	"gateway-error":      func(o Outcome) bool { return failed(o) || o.Status >= 502 && o.Status <= 504 },
	"reset":              failed,
	"connect-failure":    func(o Outcome) bool { return o.NotSent },
	"refused-stream":     func(o Outcome) bool { return o.NotSent },
	"retriable-4xx":      func(o Outcome) bool { return o.Status == 409 },
	"cancelled":          func(o Outcome) bool { return o.GRPCStatus == "1" },
	"deadline-exceeded":  func(o Outcome) bool { return o.GRPCStatus == "4" },
	"resource-exhausted": func(o Outcome) bool { return o.GRPCStatus == "8" },
	"internal":           func(o Outcome) bool { return o.GRPCStatus == "13" },
	"unavailable":        func(o Outcome) bool { return o.GRPCStatus == "14" },
}
