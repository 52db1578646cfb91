// Package meter counts a proxy's traffic for each pair of services, and decides when to report it.
//
//	connections ──▶ Meter ──Drain, every report.MinInterval──▶ Batch ──Tick──▶ the samples to send
package meter

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/actor-consul/consul/actors/lib/mesh/report"
	"github.com/actor-consul/consul/messages/telemetry"
)

const (
	// MaxPairs limits the pairs that a proxy counts at one time.
	MaxPairs = 2048
	// maxIdleDrains is how many drains a pair without traffic survives.
	maxIdleDrains = 30
)

// Key identifies a pair; see telemetry.Sample. Traffic with the zero Key is not counted.
type Key struct {
	Side           telemetry.Side
	Other          telemetry.Service
	Subset, Linked string
}

// Outcome is how a request or a connection attempt ended.
type Outcome uint8

// The outcomes.
const (
	Succeeded Outcome = iota
	Failed
	Denied
	outcomes
)

// Meter holds the counters of one proxy. It is safe for concurrent use, but only one goroutine may drain it. The zero value is ready.
type Meter struct {
	mu      sync.RWMutex // a read lock keeps a pair from being evicted while it is updated
	pairs   map[Key]*Pair
	dropped atomic.Uint64
}

// Pair holds the counters of one pair. Its methods accept a nil receiver, which counts nothing.
type Pair struct {
	// A request is a single increment, so that a drain never sees its outcome without its latency.
	requests       [Denied][telemetry.Buckets]atomic.Uint32
	deniedRequests atomic.Uint32
	connections    [outcomes]atomic.Uint32
	sent, received atomic.Uint64
	open           atomic.Int32 // allowed connections and requests; the pair is not evicted while there are any

	idleDrains int // belongs to the draining goroutine
}

// update calls change with a key's pair, unless that would exceed a limit.
func (m *Meter) update(key Key, change func(*Pair)) {
	if key.Side == 0 {
		return
	}
	m.mu.RLock()
	pair, full := m.pairs[key], len(m.pairs) >= MaxPairs
	if pair != nil {
		change(pair)
	}
	m.mu.RUnlock()
	if pair == nil && (full || !m.insert(key, change)) {
		m.dropped.Add(1)
	}
}

func (m *Meter) insert(key Key, change func(*Pair)) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.pairs[key] == nil {
		if len(m.pairs) >= MaxPairs || !report.NamesFit(key.Other, key.Subset, key.Linked) {
			return false
		}
		if m.pairs == nil {
			m.pairs = map[Key]*Pair{}
		}
		m.pairs[key] = &Pair{}
	}
	change(m.pairs[key])
	return true
}

// Request counts a completed request that was never opened.
func (m *Meter) Request(key Key, outcome Outcome, latency time.Duration) {
	m.update(key, func(p *Pair) { p.Request(outcome, latency) })
}

// Connection counts a new TCP connection.
func (m *Meter) Connection(key Key, outcome Outcome) {
	m.update(key, func(p *Pair) { p.connections[outcome].Add(1) })
}

// Open returns the pair of an allowed connection or request. The pair appears in every report until the caller closes it.
func (m *Meter) Open(key Key) (pair *Pair) {
	m.update(key, func(p *Pair) {
		p.open.Add(1)
		pair = p
	})
	return pair
}

// Close ends what Open began.
func (p *Pair) Close() {
	if p != nil {
		p.open.Add(-1)
	}
}

// Request counts a completed request. The latency of a denial says nothing about the service, and is not recorded.
func (p *Pair) Request(outcome Outcome, latency time.Duration) {
	switch {
	case p == nil:
	case outcome == Denied:
		p.deniedRequests.Add(1)
	default:
		p.requests[outcome][telemetry.BucketIndex(latency)].Add(1)
	}
}

// Sent counts bytes from the caller to the callee.
func (p *Pair) Sent(n int) {
	if p != nil {
		p.sent.Add(uint64(n))
	}
}

// Received counts bytes from the callee to the caller.
func (p *Pair) Received(n int) {
	if p != nil {
		p.received.Add(uint64(n))
	}
}

// Dropped returns the number of updates that a limit has rejected since the previous call.
func (m *Meter) Dropped() uint64 { return m.dropped.Swap(0) }

// Drain resets the counters. It returns a sample for each pair that had traffic, or has an open connection or request.
func (m *Meter) Drain() (samples []telemetry.Sample) {
	var idle []Key
	m.mu.RLock()
	for key, p := range m.pairs {
		if s, active := p.drain(key); active {
			samples = append(samples, s)
		} else if p.idleDrains > maxIdleDrains {
			idle = append(idle, key)
		}
	}
	m.mu.RUnlock()
	if len(idle) == 0 {
		return samples
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, key := range idle {
		if s, active := m.pairs[key].drain(key); active {
			samples = append(samples, s)
		} else {
			delete(m.pairs, key)
		}
	}
	return samples
}

func (p *Pair) drain(key Key) (s telemetry.Sample, active bool) {
	open := p.open.Load() > 0 // first: whatever has closed by now has also been counted
	s = telemetry.Sample{Side: key.Side, Other: key.Other, Subset: key.Subset, Linked: key.Linked}
	for i := range uint8(telemetry.Buckets) {
		failed := take(&p.requests[Failed][i])
		if n := failed + take(&p.requests[Succeeded][i]); n > 0 {
			s.Latency = append(s.Latency, telemetry.Bucket{Index: i, Count: n})
			s.Requests, s.Errors = s.Requests+n, s.Errors+failed
		}
	}
	deniedRequests, deniedConnections := take(&p.deniedRequests), take(&p.connections[Denied])
	s.Requests += deniedRequests
	s.Denied = deniedRequests + deniedConnections
	s.FailedConnections = take(&p.connections[Failed])
	s.Connections = take(&p.connections[Succeeded]) + s.FailedConnections + deniedConnections
	s.BytesSent, s.BytesReceived = p.sent.Swap(0), p.received.Swap(0)
	if !open && s.Counts == (telemetry.Counts{}) {
		p.idleDrains++
		return s, false
	}
	p.idleDrains = 0
	return s, true
}

// take resets a counter. Most are zero, and a load is much cheaper than a swap.
func take(counter *atomic.Uint32) uint64 {
	if counter.Load() == 0 {
		return 0
	}
	return uint64(counter.Swap(0))
}
