package telemetry

import (
	"cmp"
	"maps"
	"time"

	"github.com/actor-consul/consul/actors/lib/mesh/report"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/telemetry"
	"github.com/actor-consul/consul/messages/trafficrpc"
	"github.com/actor-consul/consul/messages/wire"
)

const (
	// The range of the delay between an agent's reports. The leader chooses it by the size of the mesh.
	minInterval, maxInterval = 2 * time.Second, 4 * time.Second
	// heartbeat is how often an idle proxy is reported.
	heartbeat = 8 * time.Second
	// silence is the time without a report after which a proxy counts as silent. Figures that could not be delivered for this long are
	// discarded, because they would appear as a burst.
	silence = report.MaxInterval + 15*time.Second

	// maxBuffer limits the estimated size of the figures that wait for the next report.
	maxBuffer = 16 << 20
	// maxPart limits a service's samples, its proxies, and a report with several services. A report thus has at most twice this size,
	// and fits the limits of port 8300.
	maxPart = 512 << 10
	// The overhead of each service, and of each proxy or sample.
	serviceOverhead, itemOverhead = 256, 64
)

// buffer merges the samples of an agent's proxies, and cuts them into reports. A report is retried with the same samples until it is acknowledged
// or stale, while new samples collect for the next one.
type buffer struct {
	node, datacenter   string
	instance, sequence uint64

	services    map[string]*serviceBuffer
	size        int
	dropped     uint64
	oldest      time.Time // when the first of the services was added
	firstSample time.Time // when the first of their samples was added; zero if there is none

	listed map[trafficrpc.Proxy]time.Time // when each proxy was last added to a report
	pruned time.Time                      // when listed was last cleaned up

	seen sightings

	outbox      []*trafficrpc.Report
	cutAt       time.Time
	outboxSince time.Time // firstSample at the time of the cut
}

// serviceBuffer holds the merged samples of one service's proxies.
type serviceBuffer struct {
	proxies               map[trafficrpc.Proxy]bool
	samples               map[string][]byte // packed figures by packed labels
	seen                  []byte            // packed sightings, which count towards sampleSize
	proxySize, sampleSize int
}

func newBuffer(node, datacenter string, instance uint64) *buffer {
	return &buffer{
		node: node, datacenter: datacenter, instance: instance, services: map[string]*serviceBuffer{}, listed: map[trafficrpc.Proxy]time.Time{},
		seen: sightings{services: map[string]*serviceSightings{}},
	}
}

func (b *buffer) pending() bool { return len(b.services)+len(b.outbox) > 0 }

// record adds a proxy's samples, and returns how many it had to drop.
func (b *buffer) record(msg *messages.RecordTraffic, now time.Time) (dropped int) {
	b.expire(now)
	proxy := trafficrpc.Proxy{Node: cmp.Or(msg.Node, b.node), ID: msg.ID}
	if len(msg.Samples) == 0 && (proxy.ID == "" || now.Sub(b.listed[proxy]) < heartbeat) {
		return 0
	}
	s := b.service(msg.Service, now)
	if s != nil {
		b.addProxy(s, proxy, now)
		b.addSightings(s, b.seen.services[msg.Service], now)
	}
	if len(msg.Samples) > 0 && b.firstSample.IsZero() {
		b.firstSample = now
	}
	for i := range msg.Samples {
		if s == nil || !b.addSample(s, msg.Service, msg.Samples[i], now) {
			dropped++
		}
	}
	b.dropped += uint64(dropped)
	return dropped
}

// service returns a service's buffer, or nil if the name is invalid or there is no capacity.
func (b *buffer) service(name string, now time.Time) *serviceBuffer {
	s := b.services[name]
	if s == nil && name != "" && validName(name) && b.size < maxBuffer {
		if len(b.services) == 0 {
			b.oldest = now
		}
		s = &serviceBuffer{proxies: map[trafficrpc.Proxy]bool{}, samples: map[string][]byte{}}
		b.services[name] = s
		b.size += serviceOverhead + len(name)
	}
	return s
}

// fits reports whether a part of a service's buffer may grow. It may not exceed the remaining capacity, so large services always
// leave some for small ones.
func (b *buffer) fits(part, growth int) bool { return part+growth <= min(maxPart, maxBuffer-b.size) }

func (b *buffer) addProxy(s *serviceBuffer, p trafficrpc.Proxy, now time.Time) {
	size := itemOverhead + len(p.Node) + len(p.ID)
	if !s.proxies[p] && max(len(p.Node), len(p.ID)) <= wire.MaxName && b.fits(s.proxySize, size) {
		s.proxies[p], b.listed[p] = true, now
		s.proxySize += size
		b.size += size
	}
}

// addSightings adds a service's sightings if they are due. They accompany a running proxy, because the leader authorizes a report by its
// proxies.
func (b *buffer) addSightings(s *serviceBuffer, seen *serviceSightings, now time.Time) {
	if seen != nil && seen.due && s.seen == nil && b.fits(s.sampleSize, seen.size) {
		s.seen, seen.due = seen.pack(now), false
		s.sampleSize += len(s.seen)
		b.size += len(s.seen)
	}
}

func (b *buffer) addSample(s *serviceBuffer, service string, sample telemetry.Sample, now time.Time) bool {
	if !validService(sample.Other) || !validName(sample.Subset) || !validName(sample.Linked) {
		return false
	}
	sample.Other = canonical(sample.Other, b.datacenter)
	switch {
	case sample.Side == telemetry.Inbound:
		sample.Subset = ""
	case sample.Side == telemetry.Outbound && sample.Other.Name != "":
		sample.Linked = ""
	default:
		return false
	}
	var total tally
	total.addSample(&sample)
	b.seen.add(service, sample, total.worked(sample.Side), now)
	var labelSpace [128]byte
	var figureSpace [maxPacked]byte
	labels := appendLabels(labelSpace[:0], &sample)
	before, known := s.samples[string(labels)]
	growth := itemOverhead + len(labels)
	if known {
		total.addPacked(before)
		growth = -len(before)
	}
	figures := total.appendPacked(figureSpace[:0])
	if growth += len(figures); growth > 0 && !b.fits(s.sampleSize, growth) {
		return false
	}
	s.samples[string(labels)] = append(before[:0], figures...)
	s.sampleSize += growth
	b.size += growth
	return true
}

// expire discards stale figures, and forgets proxies that are due for a heartbeat anyway.
func (b *buffer) expire(now time.Time) {
	b.seen.prune(now)
	if len(b.outbox) > 0 && now.Sub(b.cutAt) > silence {
		b.outbox, b.seen.store = nil, 0
	}
	if len(b.services) > 0 && now.Sub(b.oldest) > silence {
		b.services, b.size, b.dropped, b.firstSample, b.seen.store = map[string]*serviceBuffer{}, 0, 0, time.Time{}, 0
	}
	if now.Sub(b.pruned) >= heartbeat {
		b.pruned = now
		maps.DeleteFunc(b.listed, func(_ trafficrpc.Proxy, at time.Time) bool { return now.Sub(at) >= heartbeat })
	}
}

// next returns the report to send, or nil. It returns the same report until acknowledge is called.
func (b *buffer) next(now time.Time) *trafficrpc.Report {
	if b.expire(now); len(b.outbox) == 0 {
		b.cut(now)
	}
	if len(b.outbox) == 0 {
		return nil
	}
	b.outbox[0].Age = now.Sub(b.outboxSince)
	return b.outbox[0]
}

// acknowledge removes the report that next has returned. It reports whether that was the last of its batch.
func (b *buffer) acknowledge() bool {
	if len(b.outbox) > 0 {
		b.outbox[0], b.outbox = nil, b.outbox[1:]
	}
	return len(b.outbox) == 0
}

// cut moves all buffered figures to the outbox.
func (b *buffer) cut(now time.Time) {
	var latest *trafficrpc.Report
	size := 0
	for name, s := range b.services {
		more := serviceOverhead + len(name) + s.proxySize + s.sampleSize
		if size += more; latest == nil || size > maxPart {
			b.sequence++
			latest = &trafficrpc.Report{Datacenter: b.datacenter, Agent: b.node, Instance: b.instance, Sequence: b.sequence, Dropped: b.dropped}
			b.outbox, b.dropped, size = append(b.outbox, latest), 0, more
		}
		part := trafficrpc.ServiceReport{Service: name, Seen: s.seen}
		for p := range s.proxies {
			part.Proxies = append(part.Proxies, p)
		}
		for labels, figures := range s.samples {
			part.Samples = appendField(append(part.Samples, labels...), figures)
		}
		latest.Services = append(latest.Services, part)
	}
	b.services, b.size, b.cutAt = map[string]*serviceBuffer{}, 0, now
	b.outboxSince, b.firstSample = cmp.Or(b.firstSample, now), time.Time{}
}
