package config

import (
	"fmt"
	"runtime"
	"testing"
)

func TestServiceDirLoadsInLinearSpace(t *testing.T) {
	allocated := func(services int) uint64 {
		files := map[string]string{}
		for i := range services {
			files[fmt.Sprint(i, ".json")] = fmt.Sprintf(`{"service": {"name": "s%d"}}`, i)
		}
		a := args(t, "-dev", "-service-dir", write(t, files))
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		loaded(t, a)
		runtime.ReadMemStats(&after)
		return after.TotalAlloc - before.TotalAlloc
	}
	if small, large := allocated(50), allocated(500); large > 15*small {
		t.Errorf("%d bytes for 50 files, but %d for 500", small, large)
	}
}
