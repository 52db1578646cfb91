package dns

import (
	"sync/atomic"
	"time"

	"github.com/actor-consul/consul/actors/lib/util/metric"
)

// ageRefresh is how long an age is reused if it only matters for the metrics.
const ageRefresh = time.Second

// cachedAge is the age of the state when it was last requested.
type cachedAge struct {
	readAt atomic.Int64 // in nanoseconds since 1970
	age    atomic.Int64 // in nanoseconds
}

// age returns the possible age of the state. It is called on many goroutines, for every
// query.
func (s *server) age(set *settings, now time.Time) time.Duration {
	if s.cfg.Age == nil {
		return 0
	}
	at := now.UnixNano()
	if set.neverTooOld && at-s.stateAge.readAt.Load() < int64(ageRefresh) {
		return time.Duration(s.stateAge.age.Load())
	}
	age := s.cfg.Age()
	s.stateAge.age.Store(int64(age))
	s.stateAge.readAt.Store(at)
	return age
}

// countStale counts an answer if it comes from a state that may be older than staleAfter.
func countStale(age time.Duration) {
	if age > staleAfter {
		metric.DNSStale.Add(1)
	}
}
