package raft

import (
	"slices"
	"testing"
	"time"
)

func TestExpiredUndoFiles(t *testing.T) {
	const day = 24 * time.Hour
	now := time.Unix(1800000000, 0)
	ago := func(ages ...time.Duration) (names []string) {
		for _, age := range ages {
			names = append(names, undoName(now.Add(-age)))
		}
		return names
	}
	for name, tt := range map[string]struct{ names, want []string }{
		"within the limits":  {ago(29*day, 4, 3, 2, 0), nil},
		"too old":            {ago(31*day, day), ago(31 * day)},
		"an operator's file": {[]string{"keep.snap"}, nil},
		"unfinished":         {[]string{ago(day)[0] + ".tmp", ago(0)[0] + ".tmp"}, []string{ago(day)[0] + ".tmp"}},
		"a series of restores": {
			ago(9*day, time.Hour, 50*time.Minute, 49*time.Minute, 30*time.Minute, 28*time.Minute, 27*time.Minute),
			ago(49*time.Minute, 28*time.Minute),
		},
	} {
		if got := expiredUndoFiles(tt.names, now); !slices.Equal(got, tt.want) {
			t.Errorf("%s: %q, want %q", name, got, tt.want)
		}
	}
}
