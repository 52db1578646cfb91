package servicehealth

import "testing"

func TestMinimum(t *testing.T) {
	for _, tt := range []struct {
		meta              map[string]string
		want              int
		invalid, rejected bool // in dc1, and in any datacenter
	}{
		{meta: map[string]string{"min-instances-note": "x", "Owner": "y"}},
		{meta: map[string]string{"min-instances": "2"}, want: 2},
		{meta: map[string]string{"min-instances": "2", "min-instances.dc1": "0"}},
		{meta: map[string]string{"min-instances": "2", "min-instances.dc2": "0"}, want: 2},
		{meta: map[string]string{"min-instances.dc1": "3"}, want: 3},
		{meta: map[string]string{"min-instances.dc2": "3"}},
		{meta: map[string]string{"min-instances": "2", "min-instances.dc2": "x"}, want: 2, rejected: true},
		{meta: map[string]string{"min-instances.DC1": "2"}, rejected: true},
		{meta: map[string]string{"min-instances.": "2"}, rejected: true},
		{meta: map[string]string{"min-instances": ""}, invalid: true, rejected: true},
		{meta: map[string]string{"min-instances": "-1"}, invalid: true, rejected: true},
		{meta: map[string]string{"min-instances": "1.5"}, invalid: true, rejected: true},
		{meta: map[string]string{"min-instances": "99999999999"}, invalid: true, rejected: true},
	} {
		got, err := Minimum(tt.meta, "dc1")
		if found := CheckMinimums(tt.meta); got != tt.want || (err != nil) != tt.invalid || (found != nil) != tt.rejected {
			t.Errorf("%v: got %d, %v and %q", tt.meta, got, err, found)
		}
	}
}

func TestTooFew(t *testing.T) {
	for _, tt := range []struct {
		Counts
		tooFew bool
		word   string
	}{
		{Counts{}, false, "down"},
		{Counts{Critical: 1}, false, "down"},
		{Counts{MinInstances: 1}, true, "down"},
		{Counts{MinInstances: 2, Passing: 1}, true, "degraded"},
		{Counts{MinInstances: 2, Passing: 1, Warning: 1}, true, "degraded"},
		{Counts{MinInstances: 2, Passing: 2}, false, "healthy"},
		{Counts{MinInstances: 2, Passing: 2, Critical: 1}, false, "degraded"},
		{Counts{MinInstances: 2, Passing: 1, Maintenance: 1}, false, "degraded"},
		{Counts{MinInstances: 2, Maintenance: 2}, false, "degraded"},
		{Counts{MinInstances: 2, Maintenance: 1}, true, "degraded"},
		{Counts{MinInstances: 1, Maintenance: 1, Critical: 1}, true, "down"},
	} {
		if tt.TooFew() != tt.tooFew || tt.Word() != tt.word {
			t.Errorf("%+v: got %t and %s", tt, tt.TooFew(), tt.Word())
		}
	}
}
