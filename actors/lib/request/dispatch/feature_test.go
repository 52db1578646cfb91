package dispatch_test

import (
	"testing"

	"github.com/actor-consul/consul/actors/lib/request/dispatch"
)

func TestMissingFeaturePanics(t *testing.T) {
	a := dispatch.New(dispatch.Config{Features: []any{new(7)}}).As(anonymous)
	if got := *dispatch.Feature[int](a); got != 7 {
		t.Errorf("the listed feature is %d", got)
	}
	defer func() {
		if recover() == nil {
			t.Error("a missing feature has become a zero value")
		}
	}()
	dispatch.Feature[string](a)
}
