package supervisor

import (
	"sync/atomic"
	"unicode/utf8"

	"github.com/actor-consul/consul/actors/lib/rules/servicehealth"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/actors/lib/util/metric"
	"github.com/actor-consul/consul/messages/wire"
)

// These limits bound the size of a scrape.
const (
	maxMetricServices    = 10_000 // the healthiest services are omitted
	maxMetricServiceName = 256    // bytes
)

// serviceMetrics returns the source of metric.ServiceInstances. It reads the catalog only on the leader, and only after a change.
func (b *builder) serviceMetrics() func() []metric.Point {
	type result struct {
		store  <-chan struct{} // changes with a restore
		index  uint64
		points []metric.Point
	}
	var cached atomic.Pointer[result]
	return func() []metric.Point {
		if !b.raft.Load().Leads() {
			cached.Store(nil)
			return nil
		}
		view, r := b.fsm.View(), cached.Load()
		if r == nil || r.store != view.Abandoned() || r.index != view.CatalogIndex() {
			r = &result{view.Abandoned(), view.CatalogIndex(), servicePoints(b.cfg.Node.Datacenter, serviceHealth(view))}
			cached.Store(r)
		}
		return r.points
	}
}

func serviceHealth(view *state.View) []servicehealth.Service {
	_, instances := view.ServiceDump(nil, nil)
	return servicehealth.List(servicehealth.Summarize(instances, nil))
}

func servicePoints(datacenter string, services []servicehealth.Service) (points []metric.Point) {
	for _, s := range services[:min(len(services), maxMetricServices)] {
		if len(s.Name) > maxMetricServiceName || !utf8.ValidString(s.Name) { // invalid UTF-8 would fail the whole scrape
			continue
		}
		point := func(status string, n int) metric.Point {
			return metric.Point{Labels: []string{datacenter, s.Name, status}, Value: n}
		}
		points = append(points, point(wire.HealthPassing, s.Passing), point(wire.HealthWarning, s.Warning),
			point(wire.HealthCritical, s.Critical), point(wire.HealthMaint, s.Maintenance))
	}
	return points
}
