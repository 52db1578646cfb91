package supervisor

import (
	"slices"
	"strings"
	"testing"

	"github.com/actor-consul/consul/actors/lib/rules/servicehealth"
)

func TestServicePointsAreBounded(t *testing.T) {
	for name, want := range map[string]int{
		strings.Repeat("x", maxMetricServiceName): 4 * maxMetricServices, strings.Repeat("x", maxMetricServiceName+1): 0, "\xff": 0,
	} {
		if got := len(servicePoints("dc1", slices.Repeat([]servicehealth.Service{{Name: name}}, maxMetricServices+1))); got != want {
			t.Errorf("%q: %d series, want %d", name, got, want)
		}
	}
}
