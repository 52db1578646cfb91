package traffic

import (
	"math"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/wire"
)

// Latency-aware load balancing draws two instances and picks the one with the lower cost: its peak EWMA latency, multiplied by its
// active requests plus one. A peak EWMA rises to a slower sample immediately, and decays over time, so an instance that gets no
// traffic is eventually tried again. Failures are often fast, so they never lower the latency, and a clearly higher failure rate
// loses regardless of cost.
const (
	decayTime     = 10 * time.Second // the time constant of both averages, as in Linkerd
	sampleWeight  = 0.1              // the least weight of one request, so that a busy instance soon recovers from an isolated peak
	failureMargin = 0.15             // failure rates this close count as equal; two consecutive failures exceed it
)

// peakEWMA is the balancer of routes that use this policy.
var peakEWMA = &api.LoadBalancer{Policy: wire.PeakEWMA}

// resolverBalancer returns the balancer that a resolver selects, or nil for the default.
func resolverBalancer(r *api.ServiceResolverConfigEntry) *api.LoadBalancer {
	if wire.UsesPeakEWMA(r) {
		return peakEWMA
	}
	return r.LoadBalancer
}

// nodeBalancer returns the balancer that a discovery chain node selects, or nil for the default.
func nodeBalancer(n *wire.DiscoveryNode) *api.LoadBalancer {
	if n.PeakEWMA {
		return peakEWMA
	}
	return n.LoadBalancer
}

// MeasuresLatency reports whether the route's balancer needs calls to Observe.
func (rt *Route) MeasuresLatency() bool { return rt.Balancer == peakEWMA }

// estimate holds an instance's moving averages at a point in time. It is immutable.
type estimate struct {
	at       time.Time
	latency  float64 // in seconds; 0: not measured yet
	failures float64 // the failure rate, from 0 to 1
}

// retained returns the share of the estimate that has not decayed by now.
func (e *estimate) retained(now time.Time) float64 {
	return math.Exp(-max(now.Sub(e.at), 0).Seconds() / decayTime.Seconds())
}

// Observe records the latency and outcome of a connection attempt or request. latency is 0 if it could not be measured.
func (i *Instance) Observe(latency time.Duration, o Outcome, now time.Time) {
	for {
		last := i.estimate.Load()
		next := &estimate{at: now, latency: latency.Seconds()}
		if last != nil {
			retained := last.retained(now) * (1 - sampleWeight)
			next.failures = last.failures * retained
			if latency > 0 && o.succeeded() {
				next.latency = max(next.latency, last.latency*retained+next.latency*(1-retained))
			} else {
				next.latency = max(next.latency, last.latency)
			}
		}
		if o.Failed() || o.rateLimited() {
			next.failures += sampleWeight
		}
		if !o.succeeded() && (last == nil || last.latency == 0) && !o.Canceled {
			next.latency = 0 // an error must not be the first measurement
		}
		if i.estimate.CompareAndSwap(last, next) {
			return
		}
	}
}

// ObserveStart records the start of a response that may still fail. It can only raise the latency.
func (i *Instance) ObserveStart(latency time.Duration, o Outcome, now time.Time) {
	for o.succeeded() {
		last := i.estimate.Load()
		current, failures := i.averages(now)
		if current >= latency.Seconds() || i.estimate.CompareAndSwap(last, &estimate{at: now, latency: latency.Seconds(), failures: failures}) {
			return
		}
	}
}

// ObserveEnd records the outcome of a response that began at started. After a long stream, its latency is out of date, and
// only a failure counts.
func (i *Instance) ObserveEnd(latency time.Duration, o Outcome, started, now time.Time) {
	if now.Sub(started) < decayTime {
		i.Observe(latency, o, now)
		return
	}
	if o.Failed() || o.rateLimited() {
		i.Observe(0, o, now)
	}
}

// averages returns the instance's latency and failure rate, decayed until now.
func (i *Instance) averages(now time.Time) (latency, failures float64) {
	e := i.estimate.Load()
	if e == nil {
		return 0, 0
	}
	retained := e.retained(now)
	return e.latency * retained, e.failures * retained
}

// byLatency picks the better of two different random instances.
func byLatency(all []weighted, random func(n int) int, now time.Time) *Instance {
	if len(all) == 1 {
		return all[0].Instance
	}
	first := random(len(all))
	a, b := all[first], all[(first+1+random(len(all)-1))%len(all)]
	latencyA, failuresA := a.averages(now)
	latencyB, failuresB := b.averages(now)
	if latencyA == 0 || latencyB == 0 { // assume that a new instance is as fast as the other
		latencyA, latencyB = 1, 1
	}
	preferB := b.cost(latencyB) < a.cost(latencyA)
	if math.Abs(failuresA-failuresB) > failureMargin {
		preferB = failuresB < failuresA
	}
	if preferB {
		return b.Instance
	}
	return a.Instance
}

func (w weighted) cost(latency float64) float64 {
	return latency * float64(w.active.Load()+1) / float64(w.weight)
}
