package leader

import (
	"time"

	"github.com/actor-consul/consul/actors/lib/util/tick"
)

// reportInterval is the time between two reports of the gauges. The in-memory metrics
// sink has intervals of ten seconds, and each interval must contain every gauge.
const reportInterval = 9 * time.Second

// Messages that the actor sends to itself.
type (
	report   struct{}
	reported struct{}
)

// report emits the gauges on a goroutine, because counting takes time.
func (a *leaderActor) report() {
	if a.cfg.Report == nil {
		return
	}
	go func() {
		a.cfg.Report()
		a.self.Tell(&reported{})
	}()
}

func (a *leaderActor) armReport() { a.reports.Set(a.owner, tick.Align(reportInterval), &report{}) }
