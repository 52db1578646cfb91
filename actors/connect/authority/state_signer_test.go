package authority

import (
	"testing"
	"time"
)

func TestSignerReplacementBacksOff(t *testing.T) {
	start := time.Now()
	for name, tt := range map[string]struct {
		failures string // the signer that failed each check
		installs int
		after    time.Duration
		want     bool
	}{
		"a brief failure":         {failures: "aaa"},
		"a lasting failure":       {failures: "aaaa", want: true},
		"a different signer":      {failures: "bbbb"},
		"its predecessor":         {failures: "bbbba"},
		"a new signer":            {failures: "aaaa", installs: 1, after: 59 * time.Second},
		"after the first delay":   {failures: "aaaa", installs: 1, after: time.Minute, want: true},
		"within a doubled delay":  {failures: "aaaa", installs: 3, after: 3 * time.Minute},
		"after the longest delay": {failures: "aaaa", installs: 100, after: 24 * time.Hour, want: true},
	} {
		var h signerHistory
		for range tt.installs {
			h.installing(start)
		}
		for _, keyID := range tt.failures {
			h.failed(string(keyID))
		}
		if got := h.mayReplace("a", start.Add(tt.after)); got != tt.want {
			t.Errorf("%s: got %t, want %t", name, got, tt.want)
		}
	}
}
