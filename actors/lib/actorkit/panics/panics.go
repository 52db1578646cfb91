// Package panics reports recovered panics, so that each says where it happened. Call its functions in the deferred function that has
// recovered, while the panic's stack still exists.
package panics

import (
	"fmt"
	"path"
	"runtime"
	"runtime/debug"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/util/throttle"
)

// site is one logger's view of a line that panics.
type site struct {
	log   *zap.Logger
	where string
}

// A client may be able to repeat a panic at will. Beyond Max, short-lived loggers share their lines.
var logged = throttle.Share(throttle.Lines[site]{Every: 10 * time.Second, Max: 1024, Overflow: func(s site) site { return site{where: s.where} }})

// Log logs a panic with its stack as an error. The same site is logged at most every ten seconds. log may be nil.
func Log(log *zap.Logger, what string, reason any, fields ...zap.Field) {
	if log == nil {
		return
	}
	suppressed, due := logged.Allow(site{log, where()})
	if !due {
		return
	}
	if suppressed > 0 {
		fields = append(fields, zap.Int("suppressed", suppressed))
	}
	log.Error(fmt.Sprintf("%s: %v", what, reason), append(fields, zap.ByteString("stack", debug.Stack()))...)
}

// Error returns a panic with its function and line, for code that passes it on instead of logging it.
func Error(reason any) error { return fmt.Errorf("%v (panic in %s)", reason, where()) }

// where returns the function and line that have panicked first.
func where() (location string) {
	callers := make([]uintptr, 64)
	frames := runtime.CallersFrames(callers[:runtime.Callers(1, callers)])
	for panicking, more := false, true; more; {
		var f runtime.Frame
		f, more = frames.Next()
		switch {
		case f.Function == "runtime.gopanic":
			panicking = true
		case panicking && !strings.HasPrefix(f.Function, "runtime.") && !strings.HasPrefix(f.Function, "internal/runtime/"):
			location, panicking = fmt.Sprintf("%s, %s:%d", path.Base(f.Function), path.Base(f.File), f.Line), false
		}
	}
	return location
}
