package traffic

import (
	"cmp"
	"math"
	"sync/atomic"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
)

// CircuitBreaker limits the concurrent connections and requests to a service.
type CircuitBreaker struct {
	limits          limits
	slots           chan struct{} // one item per connection; nil: unlimited
	waiting, active atomic.Int64
}

type limits struct{ connections, pending, concurrent int }

const (
	unlimited      = math.MaxInt
	defaultPending = 1024 // as in Envoy
)

// newCircuitBreaker returns the circuit breaker for a service with the given protocol. It reuses last if the limits are unchanged.
func newCircuitBreaker(l proxy.Limits, protocol string, last *CircuitBreaker) *CircuitBreaker {
	is := limits{or(l.MaxConnections, unlimited), or(l.MaxPendingRequests, defaultPending), or(l.MaxConcurrentRequests, unlimited)}
	switch protocol {
	case "http": // each request needs its own connection, and one is always allowed
		is.connections = max(is.connections, 1)
	case "http2", "grpc": // all requests share a connection
		is.connections = unlimited
	default:
		is.pending, is.concurrent = 0, unlimited
	}
	if last != nil && last.limits == is {
		return last
	}
	b := &CircuitBreaker{limits: is}
	if is.connections != unlimited {
		b.slots = make(chan struct{}, is.connections)
	}
	return b
}

func or(value *int, otherwise int) int { return max(*cmp.Or(value, &otherwise), 0) }

// Acquire admits a connection or request, which must call release when it finishes. A request may queue until done is closed. ok
// is false on overflow. A nil breaker admits everything.
func (b *CircuitBreaker) Acquire(done <-chan struct{}) (release func(), ok bool) {
	if b == nil {
		return func() {}, true
	}
	if !b.connect(done) {
		return nil, false
	}
	release = func() {
		b.active.Add(-1)
		if b.slots != nil {
			<-b.slots
		}
	}
	if b.active.Add(1) > int64(b.limits.concurrent) {
		release()
		return nil, false
	}
	return release, true
}

func (b *CircuitBreaker) connect(done <-chan struct{}) bool {
	if b.slots == nil {
		return true
	}
	select {
	case b.slots <- struct{}{}:
		return true
	default:
	}
	defer b.waiting.Add(-1)
	if b.waiting.Add(1) > int64(b.limits.pending) {
		return false
	}
	select {
	case b.slots <- struct{}{}:
		return true
	case <-done:
		return false
	}
}
