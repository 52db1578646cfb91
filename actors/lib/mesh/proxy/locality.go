package proxy

import "github.com/actor-consul/consul/messages/wire"

// Overprovisioning is how much load, in percent of their normal share, the healthy instances at one distance take before traffic
// spills over to the next. It is Envoy's default: spillover begins when fewer than 72% of the instances are healthy.
const Overprovisioning = 140

// Priority returns the load balancing priority of one of the target's instances. Without a preferred locality, all have the first.
func (t *Target) Priority(n *wire.CheckServiceNode) wire.Distance {
	if !t.Prioritized() {
		return wire.SameZone
	}
	return t.Near.DistanceTo(wire.LocalityOf(n.Node, n.Service))
}

// Prioritized reports whether the target prefers the instances that are closest to the proxy.
func (t *Target) Prioritized() bool { return t.Near != wire.Locality{} }

// PriorityLoad returns the percentage of traffic for each priority, as Envoy computes it from the numbers of instances.
func PriorityLoad(available, registered [wire.Distances]int) (load [wire.Distances]int) {
	var capacity [wire.Distances]int
	total, first := 0, -1
	for i := range capacity {
		capacity[i] = min(100, Overprovisioning*available[i]/max(registered[i], 1))
		if total += capacity[i]; first < 0 && capacity[i] > 0 {
			first = i
		}
	}
	if total == 0 {
		return load
	}
	left := 100
	for i := range load {
		load[i] = min(left, capacity[i]*100/min(total, 100))
		left -= load[i]
	}
	load[first] += left // lost by rounding
	return load
}
