package proxy

import (
	"math"
	"testing"
)

func TestLargeLimitsDoNotWrap(t *testing.T) {
	const largest = min(math.MaxUint32, math.MaxInt)
	for given, want := range map[any]int{
		0: 0, 7.0: 7, "7": 7, -1: -1,
		int64(math.MaxUint32): largest, uint64(math.MaxUint32): largest, float64(math.MaxUint32): largest,
		uint64(math.MaxUint64): math.MaxInt, 1e30: math.MaxInt,
	} {
		u, err := ToUpstreamOf(map[string]any{
			"limits":               map[string]any{"max_connections": given, "max_pending_requests": nil},
			"passive_health_check": map[string]any{"max_failures": uint64(math.MaxUint32 + 2)},
		})
		if err != nil {
			t.Fatal(err)
		}
		if got := *u.Limits.MaxConnections; got != want || u.PassiveHealthCheck.MaxFailures != math.MaxUint32 {
			t.Errorf("%T %[1]v: got %d and %+v, want %d", given, got, u.PassiveHealthCheck, want)
		}
	}
}
