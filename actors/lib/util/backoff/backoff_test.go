package backoff

import (
	"math"
	"testing"
	"time"
)

func TestDelay(t *testing.T) {
	const s = time.Second
	for failures, want := range map[int]time.Duration{-1: s, 0: s, 1: s, 2: 2 * s, 3: 4 * s, 4: 5 * s, 35: 5 * s, 65: 5 * s, math.MaxInt: 5 * s} {
		if got := Delay(failures, s, 5*s); got != want {
			t.Errorf("Delay after %d failures = %s, want %s", failures, got, want)
		}
		if got := Random(failures, s, 5*s); got < want/2 || got > want {
			t.Errorf("Random after %d failures = %s, want between %s and %s", failures, got, want/2, want)
		}
	}
}

func TestJitter(t *testing.T) {
	for random, want := range map[float64]time.Duration{0: 4 * time.Second, 0.5: 6 * time.Second} {
		if got := Jitter(8*time.Second, random); got != want {
			t.Errorf("Jitter(8s, %v) = %s, want %s", random, got, want)
		}
	}
}
