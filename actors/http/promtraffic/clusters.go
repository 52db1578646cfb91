package promtraffic

import (
	"github.com/actor-consul/consul/actors/lib/mesh/clusterstats"
	"github.com/actor-consul/consul/messages/telemetry"
)

// cluster holds the rows of one caller's cluster, by failover position. Position 0 includes the aggregate's own rows.
type cluster struct {
	labels         labels // of any row
	totals, series map[int][]*row
	service        *cluster // holds the percentiles of a cluster without a subset; may be nil
}

// clustersOf groups rows by cluster.
func clustersOf(totals, series []row) map[labels]*cluster {
	all := map[labels]*cluster{}
	for i := range totals {
		key, position := totals[i].Labels.cluster()
		if all[key] == nil {
			all[key] = &cluster{labels: totals[i].Labels, totals: map[int][]*row{}, series: map[int][]*row{}}
		}
		all[key].totals[position] = append(all[key].totals[position], &totals[i])
	}
	for i := range series {
		if key, position := series[i].Labels.cluster(); all[key] != nil {
			all[key].series[position] = append(all[key].series[position], &series[i])
		}
	}
	for _, c := range all {
		if c.labels.Subset == "" {
			c.service = all[c.labels.service()]
		}
	}
	return all
}

// cluster returns the labels that identify a row's cluster, and the row's failover position.
func (l labels) cluster() (key labels, position int) {
	if l.Target == "" {
		l.Figure = ""
		return l, 0
	}
	key.Caller = l.Caller
	key.Target, position = aggregateOf(l.Target)
	return key, position
}

// service returns the labels of the rows with the percentiles over all of a service's clusters.
func (l labels) service() labels {
	l.Figure, l.Subset, l.Target = "", "", ""
	return l
}

// period selects the whole window, or one step of a series.
type period struct {
	seconds float64
	end     float64 // the step's end as a Unix time; 0: the whole window
}

// values returns the sum of a cluster's rows, and the sum at one position. It converts rates to counts.
func (c *cluster) values(position int, p period) (all, own clusterstats.Values) {
	all, own = clusterstats.Values{}, clusterstats.Values{}
	byPosition := c.totals
	if p.end != 0 {
		byPosition = c.series
	}
	for at, rows := range byPosition {
		for _, r := range rows {
			f, value := r.Labels.Figure, r.Value.value
			if p.end != 0 {
				value = r.at(p.end)
			}
			if f != p50 && f != p95 && f != p99 {
				value *= p.seconds
			}
			if all[f] += value; at == position {
				own[f] += value
			}
		}
	}
	return all, own
}

// part is the traffic that a cluster sends to one of its failover targets.
type part struct {
	*cluster
	position int
}

// figures returns a part's figures, and whether it is in use. Envoy does not count responses for each failover target, so they are
// divided in proportion to the attempts.
func (t part) figures(p period) (f telemetry.Figures, used bool) {
	all, own := t.values(t.position, p)
	if all[isHTTP]+all[clusterstats.Responses] == 0 {
		f.Counts = own.TCP()
		return f, own[clusterstats.Connections]+own[clusterstats.NoneHealthy]+own[clusterstats.Overflows]+own[clusterstats.Open] > 0
	}
	var share float64
	if all.Routed() > 0 {
		share = own.Routed() / all.Routed()
	} else if t.position == 0 {
		share = 1
	}
	if share == 0 {
		return f, false
	}
	latency := all
	if t.service != nil {
		latency, _ = t.service.values(0, p)
	}
	f.P50, f.P95, f.P99 = latency[p50], latency[p95], latency[p99]
	for stat := range all {
		all[stat] *= share
	}
	f.Counts = all.HTTP(all.Abandoned())
	return f, all[clusterstats.Responses]+all[clusterstats.GRPCErrors]+all.Routed() > 0
}
