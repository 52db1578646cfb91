package dataplane

import (
	"errors"
	"time"

	"github.com/actor-consul/consul/actors/connect/dataplane/traffic"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
)

var (
	errRateLimited   = errors.New("the service's rate limit is exceeded")
	errAmbiguousPath = errors.New(proxy.AmbiguousPathText)
)

// withinRateLimit counts an authorized request against the service's rate limits. If it returns false, it has responded.
func (p *sidecar) withinRateLimit(x *exchange, request *traffic.Request) bool {
	switch limiter := x.plan.RateLimiter; {
	case limiter == nil:
	case limiter.Ambiguous(request):
		x.fail(errAmbiguousPath)
		return false
	case !limiter.Allow(request, time.Now()):
		p.stats.rateLimited.Inc()
		x.fail(errRateLimited)
		return false
	}
	return true
}
