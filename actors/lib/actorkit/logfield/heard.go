package logfield

import (
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
)

// DebugIsRead reports whether the log's output or a monitor gets debug lines now. Check it before logging each request: the debug level is
// always enabled, because an agent keeps its recent lines.
func DebugIsRead(log *zap.Logger) bool {
	if core, ok := log.Core().(interface{ Heard(zapcore.Level) bool }); ok {
		return core.Heard(zapcore.DebugLevel)
	}
	return log.Core().Enabled(zapcore.DebugLevel)
}
