package envoy

import (
	"strings"
	"testing"
)

func TestMeshSessionsAreNotResumed(t *testing.T) {
	for version, cacheOff := range map[string]bool{"1.40.0": true, "1.28.0": true, "1.27.0": false} {
		built, err := (&Builder{EnvoyVersion: version}).Build(sidecarOf())
		if err != nil {
			t.Fatal(err)
		}
		got := textOf(t, built.Of[Listener]["public_listener:0.0.0.0:20000"])
		if !strings.Contains(got, `"disableStatelessSessionResumption":true`) || strings.Contains(got, `"disableStatefulSessionResumption":true`) != cacheOff {
			t.Errorf("Envoy %s gets %s", version, got)
		}
	}
}
