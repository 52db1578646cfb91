package display

import (
	"time"

	"github.com/actor-consul/consul/messages/telemetry"
)

// Coverage maps the names of local services to their coverage. It decides between "no traffic" and "not measured".
type Coverage map[string]telemetry.Coverage

// NewCoverage indexes a summary's coverage.
func NewCoverage(all []telemetry.Coverage) Coverage {
	c := make(Coverage, len(all))
	for _, service := range all {
		c[service.Service] = service
	}
	return c
}

// MeasuredSince returns the time from which a pair without counts had no traffic. It returns false if no proxy that measures the pair
// reports now. For a connection that was never seen, only the pair's Caller needs to be set.
func (c Coverage) MeasuredSince(p telemetry.Pair) (since time.Time, measured bool) {
	caller, callee := c.of(p.Caller), c.of(p.Callee)
	if p.Source == telemetry.SourcePrometheus || caller.Prometheus && caller.Reporting == 0 {
		return p.FirstSeen, true
	}
	if caller.Reporting > 0 {
		since, measured = caller.Since, true
	}
	if callee.Reporting > 0 && MeasuredByCallee(p) && (!measured || callee.Since.Before(since)) {
		since, measured = callee.Since, true
	}
	return since, measured
}

// Measures reports whether a pair without counts had no traffic.
func (c Coverage) Measures(p telemetry.Pair) bool {
	_, measured := c.MeasuredSince(p)
	return measured
}

func (c Coverage) of(s telemetry.Service) telemetry.Coverage {
	if s.Datacenter != "" || s.Peer != "" {
		return telemetry.Coverage{}
	}
	return c[s.Name]
}

// MeasuredByCallee reports whether the callee's proxies have reported a pair that has allowed traffic. Only then are they known to
// measure it, because Envoy reports the inbound HTTP requests that it denies, but not those that it allows.
func MeasuredByCallee(p telemetry.Pair) bool {
	return (p.Source == telemetry.SourceCallee || p.Source == telemetry.SourceBoth) && !p.LastAllowed.IsZero()
}
