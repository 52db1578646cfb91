package fair

import (
	"cmp"
	"net/netip"
	"sync"
	"time"
)

// period is the time that one set of counters covers. A report merges the current set with the previous one.
const period = 30 * time.Second

// Usage is the load that one token, address or route has caused.
type Usage struct {
	Name     string
	Requests int64
	Rejected int64 // by a rate or concurrency limit
	Bytes    int64 // received and sent
	Cost     int64 // estimated work, in microseconds
}

func (u *Usage) add(more *Usage) {
	u.Requests += more.Requests
	u.Rejected += more.Rejected
	u.Bytes += more.Bytes
	u.Cost += more.Cost
}

// Top lists the heaviest users during the last Window, highest cost first. Tokens are named by their accessor IDs, or NoToken.
type Top struct {
	Window                    time.Duration
	Tokens, Addresses, Routes []Usage
}

// NoToken is the name for all requests without a valid token.
const NoToken = "anonymous"

// Meter records recent usage in a fixed amount of memory.
type Meter struct {
	mu                sync.Mutex
	current, previous counters
}

type counters struct {
	since          time.Time
	tokens, routes ranking[string]
	addresses      ranking[netip.Addr]
}

// NewMeter returns an empty Meter.
func NewMeter() *Meter {
	now := time.Now()
	return &Meter{current: counters{since: now}, previous: counters{since: now}}
}

func (m *Meter) record(now time.Time, r *Request, u *Usage) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.rotate(now)
	m.current.tokens.add(r.accessor, u)
	m.current.routes.add(r.route, u)
	if !r.forwarded {
		m.current.addresses.add(r.address, u)
	}
}

func (m *Meter) rotate(now time.Time) {
	switch age := now.Sub(m.current.since); {
	case age >= 2*period:
		m.previous, m.current = counters{since: now.Add(-period)}, counters{since: now}
	case age >= period:
		m.previous, m.current = m.current, counters{since: m.current.since.Add(period)}
	}
}

// Top returns the usage of the last 30 to 60 seconds.
func (m *Meter) Top() Top {
	m.mu.Lock()
	defer m.mu.Unlock()
	now := time.Now()
	m.rotate(now)
	return Top{
		Window:    now.Sub(m.previous.since),
		Tokens:    merge(m.previous.tokens, m.current.tokens, func(accessor string) string { return cmp.Or(accessor, NoToken) }),
		Addresses: merge(m.previous.addresses, m.current.addresses, addressName),
		Routes:    merge(m.previous.routes, m.current.routes, func(route string) string { return route }),
	}
}

func addressName(a netip.Addr) string {
	if !a.IsValid() {
		return "local" // a Unix socket, or a watch in the agent's configuration
	}
	return a.String()
}
