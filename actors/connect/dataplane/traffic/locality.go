package traffic

import (
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

// closest draws a priority by its share of the traffic, and returns the candidates that have it. able is sorted by priority.
// A hashed request always draws the same number, so that it keeps its instance during spillover.
func (p *Pool) closest(able []weighted, c Choice) []weighted {
	var available [wire.Distances]int
	for _, w := range able {
		available[w.priority]++
	}
	draw := int(c.Hash % 100)
	if c.Hash == 0 {
		draw = c.Random(100)
	}
	start := 0
	for priority, share := range proxy.PriorityLoad(available, p.registered) {
		if draw -= share; draw < 0 {
			return able[start : start+available[priority]]
		}
		start += available[priority]
	}
	return able // too few are healthy for any priority to get a share
}
