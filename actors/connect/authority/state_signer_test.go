package authority

import (
	"testing"
	"time"
)

func TestSignerReplacementBacksOff(t *testing.T) {
	start := time.Now()
	for name, tt := range map[string]struct {
		failures []string
		installs int
		after    time.Duration
		want     bool
	}{
		"one failure":             {failures: []string{"a"}},
		"two failures":            {failures: []string{"a", "a"}, want: true},
		"a different signer":      {failures: []string{"b", "b"}},
		"its predecessor":         {failures: []string{"b", "b", "a"}},
		"a new signer":            {failures: []string{"a", "a"}, installs: 1, after: 59 * time.Second},
		"after the first delay":   {failures: []string{"a", "a"}, installs: 1, after: time.Minute, want: true},
		"within a doubled delay":  {failures: []string{"a", "a"}, installs: 3, after: 3 * time.Minute},
		"after the longest delay": {failures: []string{"a", "a"}, installs: 100, after: 24 * time.Hour, want: true},
	} {
		var h signerHistory
		for range tt.installs {
			h.installing(start)
		}
		for _, keyID := range tt.failures {
			h.failed(keyID)
		}
		if got := h.mayReplace("a", start.Add(tt.after)); got != tt.want {
			t.Errorf("%s: got %t, want %t", name, got, tt.want)
		}
	}
}
