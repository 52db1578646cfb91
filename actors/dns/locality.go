package dns

import (
	"slices"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

// weightPerPercent is the weight that the instances at one distance share for each percent of the load. It is large enough to make
// rounding negligible.
const weightPerPercent = 1 << 32

// closest returns the healthy instances that a proxy at the agent's locality would send traffic to. If they are at several
// distances, it also returns weights that put each distance first in its share of the responses.
//
// Instances that cannot answer the query do not count, so a zone without IPv6 addresses does not hide other zones' AAAA records. An
// instance with weight 0 counts as unavailable, unless all have weight 0.
func closest(q *query, from wire.Locality, port string, all wire.CheckServiceNodes, healthy []*wire.CheckServiceNode) ([]*wire.CheckServiceNode, []uint64) {
	distance := func(inst *wire.CheckServiceNode) wire.Distance {
		return from.DistanceTo(wire.LocalityOf(inst.Node, inst.Service))
	}
	var registered, available [wire.Distances]int
	for i := range all {
		if inst := &all[i]; canAnswer(q, inst) && (port == "" || portIndex(inst.Service, port) >= 0) {
			registered[distance(inst)]++
		}
	}
	allDrained := !slices.ContainsFunc(healthy, func(inst *wire.CheckServiceNode) bool { return weight(inst) > 0 && canAnswer(q, inst) })
	for _, inst := range healthy {
		if canAnswer(q, inst) && (allDrained || weight(inst) > 0) {
			available[distance(inst)]++
		}
	}
	load := proxy.PriorityLoad(available, registered)
	var chosen []*wire.CheckServiceNode
	for _, inst := range healthy {
		if load[distance(inst)] > 0 && canAnswer(q, inst) {
			chosen = append(chosen, inst)
		}
	}
	switch {
	case len(chosen) == 0: // the healthy share rounds to 0% at every distance
		return healthy, nil
	case load[distance(chosen[0])] == 100:
		return chosen, nil
	}
	weights := instanceWeights(q, chosen)
	var total [wire.Distances]uint64
	for i, inst := range chosen {
		total[distance(inst)] += weights[i]
	}
	for i, inst := range chosen {
		d := distance(inst)
		weights[i] *= uint64(load[d]) * weightPerPercent / max(total[d], 1)
	}
	return chosen, weights
}

// canAnswer reports whether an instance has a hostname, or an address of the queried IP version.
func canAnswer(q *query, inst *wire.CheckServiceNode) bool {
	host := instanceHost(q, inst)
	if addr, ok := parseAddr(host); ok {
		return wantsAddress(q.qtype, addr)
	}
	return host != ""
}
