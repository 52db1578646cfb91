package envoystats

import (
	"bytes"
	"cmp"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/actor-consul/consul/actors/connect/grpc/envoy"
	"github.com/actor-consul/consul/actors/lib/mesh/clusterstats"
	"github.com/actor-consul/consul/messages/telemetry"
)

// Field numbers of envoy.service.metrics.v3.StreamMetricsMessage and the Prometheus types in it.
const (
	reportFamilies                            = 2
	familyName, familyMetrics                 = 1, 4
	metricGauge, metricCounter, metricSummary = 2, 3, 4
	metricValue                               = 1
)

// cluster holds one cluster's stats for a flush interval.
type cluster struct {
	stats   clusterstats.Values
	latency message
}

// Stream translates the consecutive metrics reports of one Envoy. The zero value is ready.
type Stream struct{ histories map[string]*history }

// history holds the state of an HTTP cluster's requests that outlast a flush interval.
type history struct {
	abandoned clusterstats.Tracker
	target    string // the cluster or failover member that most recently got the most attempts
}

// flush collects the stats of one report.
type flush struct {
	callees  envoy.Callees
	clusters map[string]*cluster
}

// Outbound returns the samples in an encoded StreamMetricsMessage whose counters are deltas.
func (s *Stream) Outbound(report []byte, callees envoy.Callees, now time.Time) ([]telemetry.Sample, error) {
	if err := message(report).check(); err != nil {
		return nil, err
	}
	f := flush{callees, map[string]*cluster{}}
	for family := range message(report).all(reportFamilies) {
		if name, ok := bytes.CutPrefix(family.get(familyName), []byte("cluster.")); ok {
			f.add(name, family.get(familyMetrics))
		}
	}
	last, members := s.histories, map[string]bool{}
	s.histories = make(map[string]*history, len(last))
	for _, callee := range callees {
		for _, name := range callee.Members {
			members[name] = true
		}
	}
	var samples []telemetry.Sample
	for _, name := range slices.Sorted(maps.Keys(callees)) {
		var sample telemetry.Sample
		var used bool
		switch {
		case !f.isHTTP(name):
			sample, used = f.connections(name)
		case !members[name]:
			s.histories[name] = cmp.Or(last[name], new(history))
			sample, used = f.requests(name, s.histories[name], now)
		}
		if used {
			samples = append(samples, sample)
		}
	}
	return samples, nil
}

// add records a stat named CLUSTER.STAT or CLUSTER.grpc.SERVICE.METHOD.STATUS. Cluster names contain dots.
func (f flush) add(name []byte, metric message) {
	dot := bytes.LastIndexByte(name, '.')
	if dot < 0 {
		return
	}
	scope, stat := name[:dot], name[dot+1:]
	if string(stat) == "upstream_rq_time" {
		if c := f.cluster(scope); c != nil && c.latency == nil {
			c.latency = metric.get(metricSummary)
		}
		return
	}
	value := uint64(metric.get(metricCounter).get(metricValue).float() + metric.get(metricGauge).get(metricValue).float())
	if value == 0 {
		return
	}
	if len(stat) <= 2 {
		f.addStatus(scope, stat, value)
	} else if kind, known := clusterstats.ByName[string(stat)]; known {
		if c := f.cluster(scope); c != nil {
			c.stats[kind] += float64(value)
		}
	}
}

// addStatus records the number of gRPC responses with a status.
func (f flush) addStatus(scope, status []byte, count uint64) {
	if code, err := strconv.Atoi(string(status)); err != nil || !telemetry.IsGRPCError(code) {
		return
	}
	const infix, maxClusterName = ".grpc.", 1 << 10
	for at := range min(len(scope), maxClusterName) { // a service or subset may be named grpc
		if !bytes.HasPrefix(scope[at:], []byte(infix)) {
			continue
		}
		if c := f.cluster(scope[:at]); c != nil {
			c.stats[clusterstats.GRPCErrors] += float64(count)
			return
		}
	}
}

// cluster returns a cluster's stats, or nil if it does not lead to a callee.
func (f flush) cluster(name []byte) *cluster {
	c := f.clusters[string(name)]
	if c == nil && f.callees[string(name)] != nil {
		c = &cluster{stats: clusterstats.Values{}}
		f.clusters[string(name)] = c
	}
	return c
}

// stats returns a cluster's values, which are nil if the report has none.
func (f flush) stats(name string) clusterstats.Values {
	if c := f.clusters[name]; c != nil {
		return c.stats
	}
	return nil
}

func (f flush) isHTTP(name string) bool {
	return f.callees[name].HTTP || f.stats(name)[clusterstats.Responses] > 0
}

func sampleFor(callee *envoy.Callee, counts telemetry.Counts) telemetry.Sample {
	return telemetry.Sample{Side: telemetry.Outbound, Other: callee.Service, Subset: callee.Subset, Counts: counts}
}

// connections returns a TCP cluster's traffic, and whether it had any. An open connection counts even if it is idle.
func (f flush) connections(name string) (telemetry.Sample, bool) {
	s := sampleFor(f.callees[name], f.stats(name).TCP())
	return s, s.Counts != telemetry.Counts{} || f.stats(name)[clusterstats.Open] > 0
}

// requests returns the traffic of an HTTP cluster and its failover members, and whether there was any.
func (f flush) requests(name string, h *history, now time.Time) (telemetry.Sample, bool) {
	all, most := clusterstats.Values{}, 0.0
	for _, target := range append([]string{name}, f.callees[name].Members...) {
		all.Add(f.stats(target))
		if routed := f.stats(target).Routed(); routed > most {
			h.target, most = target, routed
		}
	}
	s := sampleFor(cmp.Or(f.callees[h.target], f.callees[name]), all.HTTP(h.abandoned.Next(all, now)))
	for _, measured := range []string{name, h.target} { // an API gateway's route can bypass the aggregate
		if c := f.clusters[measured]; c != nil && len(s.Latency) == 0 {
			s.Latency = histogramOf(c.latency)
		}
	}
	return s, s.Requests > 0 || len(s.Latency) > 0
}
