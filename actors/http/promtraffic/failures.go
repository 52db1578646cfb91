package promtraffic

import (
	"slices"

	"github.com/actor-consul/consul/messages/telemetry"
	"github.com/actor-consul/consul/messages/telemetry/display"
)

// addFailures adds the failures that only Prometheus has to a reported pair, because a callee cannot report requests that never reach
// it. It returns the added counts. The pair keeps its source, successes, denials and last traffic, which the intention audit relies on.
func addFailures(reported, scraped *telemetry.Pair) (added telemetry.Pair) {
	added.Counts, added.Series = raise(&reported.Counts, reported.Series, scraped.Counts, scraped.Series)
	if added.Counts == (telemetry.Counts{}) {
		return added
	}
	for _, subset := range scraped.Subsets {
		if at := slices.IndexFunc(reported.Subsets, func(s telemetry.Subset) bool { return s.Name == subset.Name }); at >= 0 {
			raise(&reported.Subsets[at].Counts, reported.Subsets[at].Series, subset.Counts, subset.Series)
		} else {
			reported.Subsets = append(reported.Subsets, subset)
		}
	}
	// The reports cannot tell whether the added failures have stopped, and Prometheus does not tell when in the window they began.
	flow := display.Flow{Figures: reported.Figures}
	flow.Errors, flow.FailedConnections = added.Errors, added.FailedConnections
	if reported.FailingSince.IsZero() && flow.Failing() {
		reported.FailingSince = scraped.FirstSeen
	}
	return added
}

// raise adds missing failures to a total and its series, and returns the additions.
func raise(total *telemetry.Counts, series []telemetry.Point, scraped telemetry.Counts, scrapedSeries []telemetry.Point) (added telemetry.Counts, steps []telemetry.Point) {
	if added = missing(*total, scraped); added == (telemetry.Counts{}) {
		return added, nil
	}
	total.Add(added)
	steps = make([]telemetry.Point, min(len(series), len(scrapedSeries)))
	for i := range steps {
		steps[i].Counts = missing(series[i].Counts, scrapedSeries[i].Counts)
		series[i].Add(steps[i].Counts)
	}
	return added, steps
}

// missing returns the failures that a report lacks, with the traffic that they belong to. To a caller, a denied connection can look like
// a failure.
func missing(reported, scraped telemetry.Counts) (c telemetry.Counts) {
	excess := func(a, b uint64) uint64 { return a - min(a, b) }
	deniedConnections := min(reported.Denied, reported.Connections)
	if c.Errors = excess(scraped.Errors, reported.Errors+deniedConnections); c.Errors > 0 {
		c.Requests = max(excess(scraped.Requests, reported.Requests), c.Errors)
	}
	if c.FailedConnections = excess(scraped.FailedConnections, reported.FailedConnections+deniedConnections); c.FailedConnections > 0 {
		c.Connections = max(excess(scraped.Connections, reported.Connections), c.FailedConnections)
		c.BytesSent, c.BytesReceived = excess(scraped.BytesSent, reported.BytesSent), excess(scraped.BytesReceived, reported.BytesReceived)
	}
	return c
}
