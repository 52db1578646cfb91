package proxy

import (
	"testing"

	"github.com/actor-consul/consul/messages/wire"
)

func TestPriorityLoad(t *testing.T) {
	type counts = [wire.Distances]int
	for _, c := range []struct{ available, registered, want counts }{
		{counts{72, 100, 100}, counts{100, 100, 100}, counts{100, 0, 0}},
		{counts{71, 100, 100}, counts{100, 100, 100}, counts{99, 1, 0}},
		{counts{1, 2, 2}, counts{2, 2, 2}, counts{70, 30, 0}},
		{counts{1, 1, 4}, counts{4, 4, 4}, counts{35, 35, 30}},
		{counts{1, 1, 0}, counts{4, 4, 0}, counts{50, 50, 0}},
		{counts{1, 1, 1}, counts{10, 10, 10}, counts{34, 33, 33}},
		{counts{0, 0, 1}, counts{0, 3, 5}, counts{0, 0, 100}},
		{counts{}, counts{1, 1, 1}, counts{}},
	} {
		if got := PriorityLoad(c.available, c.registered); got != c.want {
			t.Errorf("%v of %v instances get %v, want %v", c.available, c.registered, got, c.want)
		}
	}
}
