// Package backoff computes exponential retry delays.
package backoff

import (
	"math/rand/v2"
	"time"
)

// Delay returns the delay after a number of consecutive failures: first after one failure (or none), doubled with each
// further failure, and at most limit.
func Delay(failures int, first, limit time.Duration) time.Duration {
	doublings := max(failures, 1) - 1
	if first > limit>>doublings { // shifting first could overflow
		return limit
	}
	return first << doublings
}

// Jitter maps random, which is in [0, 1), to a delay between d/2 and d. Callers that failed together then do not retry together.
func Jitter(d time.Duration, random float64) time.Duration {
	return d/2 + time.Duration(random*float64(d)/2)
}

// Random returns Delay with random jitter. Pure rules call Delay and Jitter instead.
func Random(failures int, first, limit time.Duration) time.Duration {
	return Jitter(Delay(failures, first, limit), rand.Float64())
}
