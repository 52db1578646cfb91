package agent

import (
	"testing"
	"time"
)

func TestPace(t *testing.T) {
	const ms = time.Millisecond
	for _, tt := range []struct {
		name                 string
		live, rate, headroom uint64 // MiB, and MiB a second
		spent                time.Duration
		want                 pace
	}{
		{"an idle agent", 8, 1, 256, 15 * ms, pace{150, 0}},
		{"an idle agent with a tiny heap", 1, 1, 256, 15 * ms, pace{300, 0}},
		{"an idle agent with a larger state", 16, 1, 256, 15 * ms, pace{100, 0}},
		{"an idle agent with scarce memory", 8, 1, 4, 15 * ms, pace{100, 0}},
		{"many requests", 8, 100, 256, 15 * ms, pace{625, 500 * ms}},
		{"a state that takes longer to mark", 16, 100, 256, 60 * ms, pace{1250, 2000 * ms}},
		{"no more than the headroom", 128, 100, 256, 400 * ms, pace{300, 3840 * ms}},
		{"a large heap grows nearly as usual", 2560, 64, 256, 5000 * ms, pace{110, 44000 * ms}},
		{"a large state with few requests", 2560, 1, 256, 5000 * ms, pace{20, 0}},
		{"a large mesh that reports its traffic", 800, 10, 256, 2000 * ms, pace{25, 0}},
		{"scarce memory", 8, 100, 2, 15 * ms, pace{125, 100 * ms}},
		{"no more than sixteen times", 1, 100, 256, 15 * ms, pace{1600, 160 * ms}},
	} {
		before := collection{at: time.Now(), allocated: 1 << 30}
		now := collection{before.at.Add(2 * time.Second), tt.live << 20, before.allocated + 2*tt.rate<<20, tt.spent.Seconds()}
		got := paceAfter(before, now, tt.headroom<<20)
		if got.next = got.next.Round(ms); got != tt.want {
			t.Errorf("%s: %+v, want %+v", tt.name, got, tt.want)
		}
	}
}
