package meter

import (
	"cmp"
	"slices"
	"time"

	"github.com/actor-consul/consul/actors/lib/mesh/report"
	"github.com/actor-consul/consul/messages/telemetry"
)

const (
	// earlyReports is how many ticks in a row report a pair that has begun to fail. The first report is diluted by the successes that
	// preceded the failure; the second shows the real error share.
	earlyReports = 2
	// maxCredit is how many early reports a proxy can save up. It earns one with each regular report.
	maxCredit = 3 * earlyReports
)

// Batch accumulates samples until a report is due. It is pure: time passes in calls of Tick, one for each report.MinInterval.
type Batch struct {
	pairs           map[Key]*pending
	interval, dueIn int // in ticks
	spent           int // early reports that regular reports have not yet paid for
}

// pending is a pair's traffic since its previous report.
type pending struct {
	sample  *telemetry.Sample // nil if there was none
	holdOff int               // the ticks during which another failure does not count as a new one
	early   int               // the early reports that are still due
}

// SetInterval sets the time between regular reports. The next one is due after a random part of it, so that proxies that have
// connected together do not report together. random returns a number from 0 to n-1.
func (b *Batch) SetInterval(interval time.Duration, random func(n int) int) {
	b.interval = int(min(max(interval, report.MinInterval), report.MaxInterval) / report.MinInterval)
	if next := 1 + random(b.interval); b.dueIn <= 0 || next < b.dueIn {
		b.dueIn = next
	}
}

// Tick adds the latest samples, and returns the report to send, if one is due. A regular report may be empty.
func (b *Batch) Tick(latest []telemetry.Sample) (samples []telemetry.Sample, due bool) {
	b.Add(latest)
	b.dueIn--
	regular := b.dueIn <= 0 || len(b.pairs) > 2*MaxPairs // the meter evicts pairs, so different ones may add up
	for key, p := range b.pairs {
		if p.sample != nil && (regular || p.early > 0 && b.spent < maxCredit) {
			samples = append(samples, *p.sample)
			p.sample, p.early = nil, max(p.early-1, 0)
		}
		if p.holdOff = max(p.holdOff-1, 0); p.sample == nil && p.holdOff == 0 {
			delete(b.pairs, key)
		}
	}
	switch {
	case regular:
		b.dueIn, b.spent = b.interval, max(b.spent-1, 0)
	case len(samples) > 0:
		b.spent++
	}
	return samples, regular || len(samples) > 0
}

// Flush adds the latest samples, and returns everything that has not been reported.
func (b *Batch) Flush(latest []telemetry.Sample) []telemetry.Sample {
	b.dueIn = 0
	samples, _ := b.Tick(latest)
	return samples
}

// Add adds samples without advancing the time.
func (b *Batch) Add(latest []telemetry.Sample) {
	if b.pairs == nil {
		b.pairs = map[Key]*pending{}
	}
	for _, s := range latest {
		key := Key{s.Side, s.Other, s.Subset, s.Linked}
		p := b.pairs[key]
		if p == nil {
			p = &pending{}
			b.pairs[key] = p
		}
		if failing(s.Counts) {
			if p.holdOff == 0 {
				p.early = earlyReports
			}
			p.holdOff = b.interval + 1
		}
		if p.sample == nil {
			p.sample = &s
		} else {
			p.sample.Add(s.Counts)
			p.sample.Latency = merge(p.sample.Latency, s.Latency)
		}
	}
}

// failing reports whether errors and denials together reach 5%, the share from which the leader shows a pair as failing.
func failing(c telemetry.Counts) bool {
	failures := c.Errors + c.FailedConnections + c.Denied
	return failures > 0 && 20*failures >= c.Requests+c.Connections
}

// merge adds more to h, which it may modify.
func merge(h, more telemetry.Histogram) telemetry.Histogram {
	for _, bucket := range more {
		if i, found := slices.BinarySearchFunc(h, bucket, func(a, b telemetry.Bucket) int { return cmp.Compare(a.Index, b.Index) }); found {
			h[i].Count += bucket.Count
		} else {
			h = slices.Insert(h, i, bucket)
		}
	}
	return h
}

// OnlySeen strips the counts from samples that are too old for a rate. It keeps the pairs that had allowed traffic, because they need
// an intention.
func OnlySeen(samples []telemetry.Sample) (seen []telemetry.Sample) {
	for _, s := range samples {
		if s.Denied == 0 || s.Denied < s.Requests+s.Connections {
			s.Counts, s.Latency = telemetry.Counts{}, nil
			seen = append(seen, s)
		}
	}
	return seen
}
