package condition

import (
	"testing"
	"time"
)

func TestExpiresSoon(t *testing.T) {
	const day = 24 * time.Hour
	now := time.Now()
	for _, tc := range []struct {
		age, left time.Duration
		want      bool
	}{{0, time.Minute, false}, {5 * time.Hour, 3 * time.Hour, false}, {7 * time.Hour, time.Hour, true}, {900 * day, 31 * day, false}, {900 * day, 29 * day, true}} {
		if got := ExpiresSoon(now.Add(-tc.age), now.Add(tc.left), now); got != tc.want {
			t.Errorf("%v old with %v left: got %v", tc.age, tc.left, got)
		}
	}
	if ExpiresSoon(now, time.Time{}, now) {
		t.Error("a credential without an expiry expires soon")
	}
}
