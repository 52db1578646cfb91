package traffic

import (
	"time"

	"golang.org/x/time/rate"

	"github.com/actor-consul/consul/actors/lib/mesh/match"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
)

// RateLimiter holds the token buckets for a sidecar's inbound requests.
type RateLimiter struct {
	ambiguous *match.Matcher // nil: no path is
	buckets   []bucket
}

type bucket struct {
	rule   proxy.RateLimit
	paths  *match.Matcher
	tokens *rate.Limiter // shared across plans while the rule is unchanged
}

// newRateLimiter returns nil if there are no limits. last is the previous plan's limiter, or nil.
func newRateLimiter(limits proxy.RateLimits, last *RateLimiter) *RateLimiter {
	if len(limits.Rules) == 0 {
		return nil
	}
	known := map[proxy.RateLimit]bucket{}
	if last != nil {
		for _, b := range last.buckets {
			known[b.rule] = b
		}
	}
	l := &RateLimiter{}
	if limits.Ambiguous != nil {
		l.ambiguous = limits.Ambiguous.Matcher()
	}
	for _, rule := range limits.Rules {
		b, ok := known[rule]
		if !ok {
			b = bucket{rule, (&match.Condition{Path: rule.Path}).Matcher(), rate.NewLimiter(rate.Limit(rule.PerSecond), rule.Burst)}
		}
		l.buckets = append(l.buckets, b)
	}
	return l
}

// Ambiguous reports whether a request must be rejected because its path could lead to any route.
func (l *RateLimiter) Ambiguous(r *Request) bool { return l.ambiguous != nil && l.ambiguous.Matches(r) }

// Allow takes a token from the first bucket that matches a normalized request. It returns false if that bucket is empty.
func (l *RateLimiter) Allow(r *Request, now time.Time) bool {
	for _, b := range l.buckets {
		if b.paths.Matches(r) {
			return b.tokens.AllowN(now, 1)
		}
	}
	return true
}
