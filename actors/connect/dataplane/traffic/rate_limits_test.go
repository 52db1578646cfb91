package traffic

import (
	"testing"
	"time"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
)

func TestBucketsSurviveNewPlans(t *testing.T) {
	limits, now := proxy.RateLimits{Rules: []proxy.RateLimit{{PerSecond: 2, Burst: 1}}}, time.Unix(1, 0)
	first := newRateLimiter(limits, nil)
	next := newRateLimiter(limits, first)
	if r := (&Request{Path: "/"}); !first.Allow(r, now) || next.Allow(r, now) || !next.Allow(r, now.Add(time.Second/2)) {
		t.Error("want one token, none after the new plan, and another after half a second")
	}
}
