package logformat

import (
	"fmt"
	"strings"

	"go.uber.org/zap/zapcore"

	"github.com/actor-consul/consul/messages"
)

// ParseLevel returns the log level with the given name, in upper or lower case:
// trace, debug, info, warn (or warning), err (or error).
func ParseLevel(name string) (zapcore.Level, error) {
	switch strings.ToLower(name) {
	case "trace":
		return messages.TraceLevel, nil
	case "debug":
		return zapcore.DebugLevel, nil
	case "info":
		return zapcore.InfoLevel, nil
	case "warn", "warning":
		return zapcore.WarnLevel, nil
	case "err", "error":
		return zapcore.ErrorLevel, nil
	}
	return zapcore.InvalidLevel, fmt.Errorf("unknown log level %.32q; use trace, debug, info, warn or err", name)
}

// TextLevel returns the name of a level for log lines in text format.
func TextLevel(l zapcore.Level) string {
	switch {
	case l < zapcore.DebugLevel:
		return "TRACE"
	case l == zapcore.DebugLevel:
		return "DEBUG"
	case l == zapcore.InfoLevel:
		return "INFO"
	case l == zapcore.WarnLevel:
		return "WARN"
	}
	return "ERR"
}

// jsonLevel returns the name of a level for log lines in JSON format, as Consul's
// -log-json writes it.
func jsonLevel(l zapcore.Level) string {
	switch {
	case l < zapcore.DebugLevel:
		return "trace"
	case l == zapcore.DebugLevel:
		return "debug"
	case l == zapcore.InfoLevel:
		return "info"
	case l == zapcore.WarnLevel:
		return "warn"
	}
	return "error"
}
