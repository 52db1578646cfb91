package cluster

import (
	"testing"
	"time"

	"github.com/actor-consul/consul/messages/wire"
)

func TestFreshness(t *testing.T) {
	const never = 100
	for _, tt := range []struct {
		name           string
		required, want int // read want ends the wait
		change         func(h *healthReport, read int)
	}{
		{"detection time", 0, 5, func(*healthReport, int) {}},
		{"new result", 1, 2, func(h *healthReport, read int) {
			h.local["c"].PassedAgo = time.Duration(read%2)*time.Hour + time.Millisecond
		}},
		{"old result", 1, 5, func(h *healthReport, _ int) { h.local["c"].PassedAgo = time.Minute }},
		{"another node's instance", 2, 5, func(h *healthReport, _ int) { h.local["c"].PassedAgo = 1 }},
		{"unsynced failure", 2, never, func(h *healthReport, _ int) { h.local["c"].Status = wire.HealthCritical }},
		{"no checks", 0, 0, func(h *healthReport, _ int) { h.instances[0].Checks, h.instances[1].Checks = nil, nil }},
		{"all services", 0, 5, func(h *healthReport, _ int) { h.named, h.allChecks = false, h.instances[1].Checks }},
	} {
		start := time.Unix(1, 0)
		f, read := &freshness{start: start, required: tt.required}, 0
		for ; read < never; read++ {
			h := steadyReport()
			h.named = true
			tt.change(&h, read)
			if f.observe(h, start.Add(time.Duration(read)*time.Second)) == "" {
				break
			}
		}
		if read != tt.want {
			t.Errorf("%s: read %d ends the wait, want %d", tt.name, read, tt.want)
		}
	}
}
