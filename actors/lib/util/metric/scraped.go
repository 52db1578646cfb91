package metric

import (
	"net/http"
	"sync/atomic"

	"github.com/hashicorp/go-metrics"
)

// Exporter returns the response to a Prometheus scrape, in the format that the request accepts.
type Exporter func(*http.Request) (body []byte, contentType string)

// Scraped is a gauge that is computed when Prometheus scrapes the agent. No sink retains its series, so they disappear with their subject.
type Scraped struct {
	gauge  Gauge
	source atomic.Pointer[func() []Point]
}

// Point is the value of one series of a Scraped gauge.
type Point struct {
	Labels []string // the values, in the order of the declaration
	Value  int
}

// Provide sets the function that computes the gauge. The function must be safe for concurrent use, and limit its series.
func (s *Scraped) Provide(source func() []Point) { s.source.Store(&source) }

// Collect reports the current series to a registry.
func (s *Scraped) Collect(to *metrics.Metrics) {
	source := s.source.Load()
	if source == nil {
		return
	}
	for _, p := range (*source)() {
		to.SetGaugeWithLabels(s.gauge.name, float32(p.Value), s.gauge.with(p.Labels).labels)
	}
}
