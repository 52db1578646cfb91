// Package clusterstats derives traffic figures from Envoy's cluster stats, whether Envoy has reported them or Prometheus has scraped
// them. It is pure.
//
// With failover, Envoy counts responses, retries and timeouts in the aggregate cluster, and attempts and connections in its members.
// The rules for requests therefore apply to the sum of an aggregate and its members.
package clusterstats

import (
	"math"

	"github.com/actor-consul/consul/messages/telemetry"
)

// Stat is the sum of one or more of Envoy's stats.
type Stat string

// The stats. Active and Open are gauges.
const (
	Responses    Stat = "responses"     // counted at the response's headers, after retries
	ServerErrors Stat = "server_errors" // includes Envoy's own responses to resets, timeouts, overflows and a lack of healthy instances
	GRPCErrors   Stat = "grpc_errors"
	Attempts     Stat = "attempts"      // includes retries, and attempts that failed to get a connection
	Canceled     Stat = "canceled"      // attempts that Envoy gave up while they waited for a connection
	Resets       Stat = "resets"        // attempts that Envoy gave up later, before or after the response's headers
	RemoteResets Stat = "remote_resets" // HTTP/2 only: the HTTP/1 counter includes WebSockets that closed normally
	Retries      Stat = "retries"
	Timeouts     Stat = "timeouts"
	Active       Stat = "active" // attempts that are awaiting or receiving a response

	Connections     Stat = "connections"
	ConnectFailures Stat = "connect_failures"
	NoneHealthy     Stat = "none_healthy"
	Overflows       Stat = "overflows"
	Sent            Stat = "sent"
	Received        Stat = "received"
	Open            Stat = "open"
)

// ByName maps Envoy's names to stats. It omits GRPCErrors, which has a name for each method and status.
var ByName = map[string]Stat{
	"upstream_rq_completed":                    Responses,
	"upstream_rq_5xx":                          ServerErrors,
	"upstream_rq_total":                        Attempts,
	"upstream_rq_pending_failure_eject":        Attempts,
	"upstream_rq_pending_overflow":             Attempts,
	"upstream_rq_active_overflow":              Attempts,
	"upstream_rq_cancelled":                    Canceled,
	"upstream_cx_destroy_local_with_active_rq": Resets, // HTTP/1
	"upstream_rq_tx_reset":                     Resets, // HTTP/2
	"upstream_rq_rx_reset":                     RemoteResets,
	"upstream_rq_retry":                        Retries,
	"upstream_rq_timeout":                      Timeouts,
	"upstream_rq_active":                       Active,
	"upstream_cx_total":                        Connections,
	"upstream_cx_connect_fail":                 ConnectFailures,
	"upstream_cx_none_healthy":                 NoneHealthy,
	"upstream_cx_overflow":                     Overflows,
	"upstream_cx_tx_bytes_total":               Sent,
	"upstream_cx_rx_bytes_total":               Received,
	"upstream_cx_active":                       Open,
}

// IsGauge reports whether a stat is a current value rather than a counter.
func (s Stat) IsGauge() bool { return s == Active || s == Open }

// Values holds each counter's increase in a period, and each gauge's value at the end.
type Values map[Stat]float64

// Add adds another cluster's values.
func (v Values) Add(more Values) {
	for stat, value := range more {
		v[stat] += value
	}
}

// Routed returns the number of attempts for which Envoy chose the cluster.
func (v Values) Routed() float64 { return v[Attempts] + v[Canceled] + v[NoneHealthy] }

// HTTP returns the counts for an HTTP service. abandoned is the result of Abandoned or of Tracker.Next.
func (v Values) HTTP(abandoned float64) telemetry.Counts {
	// One failure can be in all three counters. A stream may fail in a later period than its headers.
	failed := max(v[ServerErrors], v[GRPCErrors], v[RemoteResets]-v[Retries])
	return telemetry.Counts{Requests: count(max(v[Responses], failed) + abandoned), Errors: count(failed + abandoned)}
}

// TCP returns the counts for a TCP service.
func (v Values) TCP() telemetry.Counts {
	rejected := v[NoneHealthy] + v[Overflows]
	return telemetry.Counts{
		Connections: count(v[Connections] + rejected), FailedConnections: count(v[ConnectFailures] + rejected),
		BytesSent: count(v[Sent]), BytesReceived: count(v[Received]),
	}
}

func count(value float64) uint64 { return uint64(math.Round(value)) }
