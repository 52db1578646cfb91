package routing

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/meshtest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/realtime"
)

const pollInterval = 250 * time.Millisecond

// A round takes the cases of one seed through all events.
type round struct {
	*mesh
	report             *report
	seed               uint64
	flows, markerFlows []*flow
	event              event // the latest
}

func newRound(m *mesh, seed uint64, report *report) *round {
	return &round{mesh: m, seed: seed, report: report, flows: m.newFlows(m.cases), markerFlows: m.newFlows(m.markers)}
}

func (m *mesh) newFlows(cases []*testCase) (flows []*flow) {
	for _, c := range cases {
		for _, p := range m.planes {
			f := &flow{testCase: c, plane: p, tally: tally{reached: map[target]int{}}}
			f.client = newClient(p, m.entryAddress(c, p), c.combination[protocol])
			m.t.Cleanup(f.release)
			flows = append(flows, f)
		}
	}
	return flows
}

func (r *round) run() {
	for i, e := range events {
		began := time.Now()
		r.event = e
		r.withTraffic(func() {
			e.apply(r.mesh)
			r.awaitMarkers([]revision{original, changed}[i%2])
		})
		r.checkRouting()
		if e.figures {
			r.checkFigures()
		}
		r.t.Logf("%5.1f s  %s", time.Since(began).Seconds(), e.name)
	}
	for _, f := range slices.Concat(r.flows, r.markerFlows) {
		r.report.requests.Add(int64(f.tally.sent))
	}
}

// withTraffic runs an event. If it is seamless or denied, the flows keep sending meanwhile, and each of these requests is checked.
func (r *round) withTraffic(event func()) {
	done := make(chan struct{})
	var traffic sync.WaitGroup
	defer traffic.Wait()
	defer close(done)
	for _, f := range filter(r.flows, func(f *flow) bool { return (r.event.seamless || r.event.denied) && !f.wrong }) {
		before := f.model
		traffic.Go(func() {
			for _, res := range f.sendUntil(done) {
				if r.event.denied && res.err != nil {
					continue
				}
				r.conclude(f, res.check(append(before.predict(res.request), f.predict(res.request)...)))
			}
		})
	}
	event()
}

// awaitMarkers changes the markers' entries, and waits until every caller has applied the change. Otherwise, a proxy that has not
// yet noticed an event could pass for one that handles it correctly.
func (r *round) awaitMarkers(to revision) {
	for _, c := range r.markers {
		r.revise(c, to)
	}
	r.converge(r.markerFlows)
}

// checkRouting waits for the flows to converge, and then checks a new sample of each.
func (r *round) checkRouting() {
	doubtful := checkAll(r.converge(r.flows), func(f *flow) *disagreement {
		r.conclude(f, f.checkHeld())
		f.release()
		return f.sample(sampleSize)
	})
	// A small sample can agree by chance before the proxy has converged. Such a flow gets one more attempt, with a much larger
	// sample, in which an intermittent fault recurs.
	concurrently(r.converge(slices.Collect(maps.Keys(doubtful))), func(f *flow) {
		f.release()
		r.conclude(f, f.sample(10*sampleSize))
	})
}

// converge samples each flow until it agrees with the model. It returns the flows that did, and reports the others.
func (r *round) converge(flows []*flow) []*flow {
	pending := r.await(flows, func() check {
		return func(f *flow) *disagreement {
			f.tally.settled = false
			defer func() { f.tally.settled = true }()
			if r.event.intentions && f.http && (f.external || f.is(calleeProxy, meshtest.Envoy)) {
				f.draining = maxDraining
				return f.sample(10 * sampleSize) // enough for a proxy with the old intentions to exceed that
			}
			if r.event.reconnects && f.http && f.meshGateway {
				return f.sample(10 * sampleSize) // enough to use each of the caller's connections
			}
			return f.sample(sampleSize / 2)
		}
	})
	for _, f := range flows {
		r.conclude(f, pending[f])
	}
	return filter(flows, func(f *flow) bool { return !f.wrong })
}

// checkFigures waits until the figures match the traffic. The audit depends on them, so it also waits for the markers' figures.
func (r *round) checkFigures() {
	flows := filter(r.flows, func(f *flow) bool { return !f.wrong })
	if r.event.name == events[0].name {
		flows = append(flows, r.markerFlows...)
	}
	for f, d := range r.await(flows, func() check {
		local, remote := r.figures(dc1), r.figures(dc2)
		return func(f *flow) *disagreement { return f.checkFigures(local, remote) }
	}) {
		r.report.add(r, f, d)
	}
}

// A check compares one flow with the model.
type check func(*flow) *disagreement

// checkAll returns the disagreements of the flows that fail a check.
func checkAll(flows []*flow, check check) map[*flow]*disagreement {
	var mu sync.Mutex
	found := map[*flow]*disagreement{}
	concurrently(flows, func(f *flow) {
		if d := check(f); d != nil {
			mu.Lock()
			defer mu.Unlock()
			found[f] = d
		}
	})
	return found
}

// await repeats a check until each flow has passed it once, and returns the last disagreements of the flows that did not in time.
func (r *round) await(flows []*flow, next func() check) map[*flow]*disagreement {
	var pending map[*flow]*disagreement
	realtime.Poll(pollInterval, *wait, func() bool {
		pending = checkAll(flows, next())
		flows = filter(flows, func(f *flow) bool { return pending[f] != nil })
		return len(flows) == 0
	})
	return pending
}

// conclude records the result of a check, which is nil if the flow agrees.
func (r *round) conclude(f *flow, d *disagreement) {
	if f.wrong = d != nil; f.wrong {
		r.report.add(r, f, d)
		f.release() // the held connection may have taken the wrong route
	}
}

// concurrently calls do for each item, and waits. It limits the concurrency, so that the load causes no timeouts.
func concurrently[T any](items []T, do func(T)) {
	var all sync.WaitGroup
	slots := make(chan struct{}, 16)
	for _, item := range items {
		slots <- struct{}{}
		all.Go(func() {
			defer func() { <-slots }()
			do(item)
		})
	}
	all.Wait()
}
