package metric

import (
	"math"
	"testing"
	"time"

	"github.com/hashicorp/go-metrics"
)

// TestValuesOnly: other sinks than Prometheus do not get NaN, which JSON has no text for.
func TestValuesOnly(t *testing.T) {
	store := metrics.NewInmemSink(time.Hour, time.Hour)
	sink := ValuesOnly(store)
	sink.SetGauge([]string{"kept"}, 1)
	sink.SetGauge([]string{"withdrawn"}, float32(math.NaN()))
	if gauges := store.Data()[0].Gauges; len(gauges) != 1 || gauges["kept"].Value != 1 {
		t.Errorf("the sink has %v", gauges)
	}
}
