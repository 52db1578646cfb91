package traffic

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
)

// behavior is how a simulated instance responds.
type behavior struct {
	latency time.Duration
	outcome Outcome
}

// simulation sends 200 requests a second to five instances, in simulated time.
type simulation struct {
	pool    *Pool
	random  *rand.Rand
	now     time.Time
	pending []simulatedRequest
	stalls  bool // twice a second, the proxy's machine stalls, which delays the requests in flight
}

type simulatedRequest struct {
	behavior
	instance *Instance
	due      time.Time
	end      func()
}

func newSimulation() *simulation {
	return &simulation{pool: testPool(5, 0, proxy.PassiveHealthCheck{}), random: rand.New(rand.NewPCG(1, 2)), now: time.Unix(1e9, 0)}
}

// run returns the first instance's share of the requests, in percent.
func (s *simulation) run(d time.Duration, first, others behavior) float64 {
	const interval = 5 * time.Millisecond
	count := 0
	for range d / interval {
		s.now = s.now.Add(interval)
		s.pending = slices.DeleteFunc(s.pending, func(r simulatedRequest) bool {
			if r.due.After(s.now) {
				return false
			}
			r.instance.Observe(r.latency, r.outcome, r.due)
			r.end()
			return true
		})
		instance, b := s.pool.Pick(Choice{Balancer: peakEWMA, Random: s.random.IntN, Now: s.now}), others
		if instance == s.pool.all[0].Instance {
			count, b = count+1, first
		}
		b.latency += time.Duration(s.random.Float64() * float64(b.latency) / 5)
		if s.stalls && s.now.UnixMilli()%500 < 25 {
			b.latency += 80 * time.Millisecond
		}
		s.pending = append(s.pending, simulatedRequest{b, instance, s.now.Add(b.latency), instance.Begin()})
	}
	return 100 * float64(count) / float64(d/interval)
}

func TestPeakEWMA(t *testing.T) {
	ok := Outcome{Status: 200}
	fast, busy := behavior{10 * time.Millisecond, ok}, behavior{2 * time.Second, ok}
	for name, tt := range map[string]struct {
		first, others behavior
		least, most   float64 // the first instance's share
	}{
		"equal":                    {fast, fast, 12, 28},
		"ten times slower":         {behavior{100 * time.Millisecond, ok}, fast, 0.01, 1},
		"frozen":                   {behavior{15 * time.Second, Outcome{Reset: true}}, fast, 0.01, 1},
		"clients give up":          {behavior{time.Second, Outcome{Canceled: true}}, fast, 0.01, 1},
		"fails fast":               {behavior{time.Millisecond, Outcome{Status: 503}}, fast, 0.01, 1},
		"fails fast beside busy":   {behavior{time.Millisecond, Outcome{Status: 503}}, busy, 0.01, 1},
		"refuses connections":      {behavior{time.Millisecond, Outcome{NotSent: true}}, fast, 0.01, 1},
		"fails gRPC calls":         {behavior{time.Millisecond, Outcome{Status: 200, GRPCStatus: "14"}}, fast, 0.01, 1},
		"sheds load":               {behavior{time.Millisecond, Outcome{Status: 429}}, fast, 0.01, 1},
		"responds with a fast 404": {behavior{time.Millisecond, Outcome{Status: 404}}, fast, 0.01, 30},
		"all fail":                 {behavior{time.Millisecond, Outcome{Status: 503}}, behavior{time.Millisecond, Outcome{Status: 503}}, 10, 30},
	} {
		for _, warmUp := range tier.Size([]time.Duration{time.Second}, []time.Duration{time.Second, 0}) {
			s := newSimulation()
			s.run(warmUp, tt.others, tt.others)
			if share := s.run(time.Minute, tt.first, tt.others); share < tt.least || share > tt.most {
				t.Errorf("%s, after %s of normal service: %.2f%% of the requests, want %v to %v", name, warmUp, share, tt.least, tt.most)
			}
			s.run(90*time.Second, tt.others, tt.others)
			if share := s.run(20*time.Second, tt.others, tt.others); share < 10 {
				t.Errorf("%s: only %.2f%% of the requests after recovering", name, share)
			}
		}
	}
}

// TestPeakEWMAWithStalls checks that delays that affect all instances do not hide the slow one.
func TestPeakEWMAWithStalls(t *testing.T) {
	s, ok := newSimulation(), Outcome{Status: 200}
	s.stalls = true
	if share := s.run(time.Minute, behavior{100 * time.Millisecond, ok}, behavior{10 * time.Millisecond, ok}); share > 2 {
		t.Errorf("the slow instance gets %.2f%% of the requests", share)
	}
}
