package cli

import (
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"testing"
)

func TestDelayGC(t *testing.T) {
	t.Setenv("GOGC", "")
	defer debug.SetGCPercent(debug.SetGCPercent(100))
	percent := func() uint64 {
		sample := []metrics.Sample{{Name: "/gc/gogc:percent"}}
		metrics.Read(sample)
		return sample[0].Value.Uint64()
	}
	if DelayGC([]string{"agent"}); percent() != 100 {
		t.Errorf("an agent starts with %d%%", percent())
	}
	runtime.GC() // so that none is in progress
	if DelayGC([]string{"kv", "export"}); percent() == 100 {
		t.Error("the collection was not delayed")
	}
	for percent() != 100 { // the runtime restores it on another goroutine
		runtime.GC()
	}
}
