package host

import (
	"fmt"
	"maps"
	"slices"

	"github.com/actor-consul/consul/actors/lib/util/metric"
)

// sample has the values of one moment. A part that could not be read is nil, or 0.
type sample struct {
	uptime float64 // seconds
	memory *memory
	cpus   map[int64]times
	disk   *disk
}

// memory has numbers of bytes.
type memory struct{ total, available, free, used float64 }

// times has the seconds that a processor has spent since the start of the system.
type times struct{ user, system, idle, iowait, other float64 }

func (t times) all() float64 { return t.user + t.system + t.idle + t.iowait + t.other }

// disk has numbers of bytes, and of inodes.
type disk struct {
	path                  string
	size, used, available float64
	inodes, inodesUsed    float64
	readOnly              bool
}

// gauge is the value of a metric.
type gauge struct {
	metric.Gauge
	value float64
}

// gauges returns the metrics of a sample. Those of the processors are percentages of the time since
// the sample before.
func (s sample) gauges(before sample) (all []gauge) {
	set := func(g metric.Gauge, value float64) { all = append(all, gauge{g, value}) }
	if m := s.memory; m != nil {
		set(metric.HostMemoryTotal, m.total)
		set(metric.HostMemoryAvailable, m.available)
		set(metric.HostMemoryFree, m.free)
		set(metric.HostMemoryUsed, m.used)
		set(metric.HostMemoryPercent, percent(m.used, m.total))
	}
	for _, n := range slices.Sorted(maps.Keys(s.cpus)) {
		now, was := s.cpus[n], before.cpus[n]
		passed := now.all() - was.all()
		if _, known := before.cpus[n]; !known || passed <= 0 {
			continue
		}
		cpu := fmt.Sprintf("cpu%d", n)
		set(metric.HostCPUTotal.With(cpu), percent(passed-(now.idle-was.idle), passed))
		set(metric.HostCPUUser.With(cpu), percent(now.user-was.user, passed))
		set(metric.HostCPUSystem.With(cpu), percent(now.system-was.system, passed))
		set(metric.HostCPUIdle.With(cpu), percent(now.idle-was.idle, passed))
		set(metric.HostCPUIOWait.With(cpu), percent(now.iowait-was.iowait, passed))
	}
	if d := s.disk; d != nil {
		set(metric.HostDiskSize.With(d.path), d.size)
		set(metric.HostDiskUsed.With(d.path), d.used)
		set(metric.HostDiskAvailable.With(d.path), d.available)
		set(metric.HostDiskPercent.With(d.path), percent(d.used, d.used+d.available))
		set(metric.HostDiskInodes.With(d.path), percent(d.inodesUsed, d.inodes))
	}
	if s.uptime > 0 {
		set(metric.HostUptime, s.uptime)
	}
	return all
}

func percent(part, whole float64) float64 {
	if whole <= 0 {
		return 0
	}
	return 100 * part / whole
}
