package telemetry

import "time"

// Summary is the response of GET /v1/connect/traffic. It contains only services that the caller may read.
type Summary struct {
	Since time.Time // when the leader began to collect; it knows nothing about earlier traffic
	Now   time.Time

	// Seconds is the length of the period that the Figures cover. It is the requested window (?window=, default 1m, at most 1h),
	// rounded to the stored resolution, and shortened if collection began later.
	Seconds float64
	// Pairs lists every connection seen since Since, even if it had no traffic in the window, and the earlier ones that agents
	// remember. ?service= keeps only the pairs that have this caller or callee.
	Pairs    []Pair
	Coverage []Coverage // for each service that has a proxy, and each gateway
	Dropped  uint64     // samples discarded because of the memory budget; if not zero, Pairs may be incomplete

	// PrometheusError says why the pairs of proxies that do not report could not be read from Prometheus.
	PrometheusError string `json:",omitempty"`

	// Inbound totals the Pairs whose callee is ?service=, and Outbound the Pairs whose caller it is. They are set only with ?service=.
	Inbound, Outbound *Total `json:",omitempty"`
}

// Total is the traffic of several pairs. Its percentiles come from the merged histograms, because percentiles cannot be combined.
type Total struct {
	Figures
	Subsets []Subset `json:",omitempty"` // only in Summary.Inbound; without Series
	Series  []Point  `json:",omitempty"` // only with ?series
}

// Pair is the traffic from one service to another.
type Pair struct {
	Caller, Callee Service
	Source         string // who measured it: SourceCaller, SourceCallee, SourceBoth or SourcePrometheus
	Figures
	FirstSeen, LastSeen time.Time
	LastAllowed         time.Time `json:",omitzero"`  // the latest traffic that was not denied
	FailingSince        time.Time `json:",omitzero"`  // the start of the current run of errors; zero if the pair is not failing
	Subsets             []Subset  `json:",omitempty"` // the same traffic, divided by the callee's subset
	Series              []Point   `json:",omitempty"` // only with ?service= and ?series; oldest first
}

// The values of Pair.Source.
const (
	SourceCaller     = "caller"
	SourceCallee     = "callee"
	SourceBoth       = "both"
	SourcePrometheus = "prometheus"
)

// Figures are the counts and latency percentiles for a period.
type Figures struct {
	Counts
	P50, P95, P99 float64 `json:",omitempty"` // in milliseconds; 0 if the latency was not measured
}

// Subset is the part of a pair's traffic that went to one subset of the callee.
type Subset struct {
	Name string
	Figures
	Series []Point `json:",omitempty"`
}

// Point is one step of a time series. Steps without traffic are included, unless they began before Summary.Since.
type Point struct {
	Time    time.Time // the start of the step
	Seconds float64
	Figures
}

// Coverage says how many of a service's proxies report. If Reporting is zero, the absence of a pair means "not measured".
type Coverage struct {
	Service   string
	Proxies   int       // registered in the catalog
	Reporting int       // those that are connected and report, even if they have no traffic
	Since     time.Time `json:",omitzero"`  // the start of the period in which at least one has reported without interruption
	Silent    []string  `json:",omitempty"` // the first few proxies that do not report, as NODE/ID

	// Prometheus is true if some proxies do not report, and the service's outbound traffic was read from Prometheus instead.
	Prometheus bool `json:",omitempty"`
}
