package ui

import (
	"cmp"
	"slices"

	"github.com/actor-consul/consul/messages/telemetry"
	"github.com/actor-consul/consul/messages/telemetry/display"
)

// maxCompared is how many targets the Routing page compares. Each target that is a different service takes a read.
const maxCompared = 6

// comparison shows the current traffic of a service's routing targets side by side, such as the two subsets of a canary.
type comparison struct {
	Unmeasured string // why there are no figures at all
	Columns    []*comparedTarget
	More       more
	Shared     bool // a target is a different service, so its figures include calls that address it directly
}

// comparedTarget is one column of a comparison.
type comparedTarget struct {
	*target
	Weight   float32 // in the service's splitter, in per cent
	Split    bool    // the splitter has this target
	Measured bool
	Flow     display.Flow
	Share    float64 // of the requests to all measured columns
}

// compareTargets returns the traffic of the routes' targets, or nil if there is only one.
func (r *pageRequest) compareTargets(head serviceHead, routes []*route) *comparison {
	c := &comparison{Unmeasured: head.traffic.Unmeasured, Columns: comparedTargets(head.Name, routes)}
	if len(c.Columns) < 2 {
		return nil
	}
	c.More = more{min(len(c.Columns), maxCompared), len(c.Columns)}
	c.Columns = c.Columns[:c.More.Shown]
	figures, total := map[string]*trafficFigures{head.Name: head.traffic}, uint64(0)
	for _, column := range c.Columns {
		if c.Unmeasured != "" || column.Datacenter+column.Peer != "" {
			continue
		}
		if figures[column.Service] == nil {
			figures[column.Service], _ = r.currentTraffic(column.Service, trafficRefresh)
			c.Shared = true
		}
		column.Flow, column.Measured = figures[column.Service].inboundTo(column.Service, column.ServiceSubset)
		total += column.Flow.Attempts()
	}
	for _, column := range c.Columns {
		column.Share = float64(column.Flow.Attempts()) / float64(max(total, 1))
	}
	if head.traffic.involves(head.Name) {
		r.refresh(trafficRefresh)
	}
	return c
}

// comparedTargets returns each target once. The targets of the service's splitter come first, in the order of the weights form.
func comparedTargets(service string, routes []*route) (all []*comparedTarget) {
	add := func(t *target) *comparedTarget {
		if i := slices.IndexFunc(all, func(c *comparedTarget) bool { return c.target == t }); i >= 0 {
			return all[i]
		}
		all = append(all, &comparedTarget{target: t})
		return all[len(all)-1]
	}
	if i := slices.IndexFunc(routes, func(r *route) bool { return r.Shares[0].Splitter == service }); i >= 0 {
		for _, s := range routes[i].Shares {
			column := add(s.Target)
			column.Weight, column.Split = column.Weight+s.Weight, true
		}
	}
	for _, r := range routes {
		for _, s := range r.Shares {
			add(s.Target)
		}
	}
	return all
}

// inboundTo returns the traffic that all callers sent to one subset of a local service, or with an empty subset, the traffic that they
// sent to no particular subset. Only a caller's proxy knows the subset, so other traffic is not included.
func (t *trafficFigures) inboundTo(service, subset string) (flow display.Flow, measured bool) {
	find := func(whole telemetry.Figures, subsets []telemetry.Subset) telemetry.Figures {
		if i := slices.IndexFunc(subsets, func(s telemetry.Subset) bool { return s.Name == subset }); i >= 0 {
			return subsets[i].Figures
		}
		if subset == "" && len(subsets) == 0 {
			return whole
		}
		return telemetry.Figures{}
	}
	var flows []display.Flow
	var undivided bool // there is traffic whose subset is unknown
	for _, p := range t.Pairs {
		switch {
		case p.Callee != telemetry.Service{Name: service}, t.Flow(p.Figures).Idle() && !t.coverage.Measures(p):
		case len(p.Subsets) > 0 || subset == "" || isLocalService(p.Caller) && t.Measures(p.Caller.Name):
			flows = append(flows, t.Flow(find(p.Figures, p.Subsets)))
		default:
			undivided = undivided || !t.Flow(p.Figures).Idle()
		}
	}
	merged := cmp.Or(t.Inbound, &telemetry.Total{})
	flow = sumFlows(flows, find(merged.Figures, merged.Subsets))
	return flow, !flow.Idle() || !undivided && !t.Hidden.Has(service) && (len(flows) > 0 || t.AllReport())
}
