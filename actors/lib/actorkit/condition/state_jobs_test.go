package condition

import (
	"testing"
	"time"
)

func TestStreak(t *testing.T) {
	for name, tc := range map[string]struct {
		seconds []int64
		want    bool
	}{
		"an election":              {[]int64{0, 1, 2, 4, 8, 16}, false},
		"a backoff":                {[]int64{0, 1, 2, 4, 8, 16, 32}, true},
		"two failures":             {[]int64{0, 60}, false},
		"a slow job":               {[]int64{0, 300, 900}, true},
		"errors, then a timeout":   {[]int64{0, 1, 32}, true},
		"a burst, and a later one": {[]int64{0, 1, 2, 120, 121, 122}, false},
	} {
		var s streak
		for _, second := range tc.seconds {
			s = s.afterFailure(time.Unix(second, 0))
		}
		if s.persistent() != tc.want {
			t.Errorf("%s: got %+v, want persistent = %t", name, s, tc.want)
		}
	}
}
