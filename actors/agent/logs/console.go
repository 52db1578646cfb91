package logs

import (
	"fmt"
	"io"
	"strings"
	"time"

	"go.uber.org/zap/zapcore"

	"github.com/actor-consul/consul/actors/lib/actorkit/logformat"
	"github.com/actor-consul/consul/messages"
)

// ConsoleJSON formats a terminal message, such as "==> WARNING: …", as one JSON log line without a line break.
func ConsoleJSON(level zapcore.Level, text string) string {
	text, warning := strings.CutPrefix(strings.TrimPrefix(strings.TrimSpace(text), "==> "), "WARNING: ")
	if warning {
		level = zapcore.WarnLevel
	}
	return string(logformat.AppendJSON(nil, messages.LogEntry{Time: time.Now(), Level: level, Logger: "console", Text: text}))
}

// jsonErrors turns each write into one JSON log line.
type jsonErrors struct{ to io.Writer }

func (w jsonErrors) Write(p []byte) (int, error) {
	_, err := fmt.Fprintln(w.to, ConsoleJSON(zapcore.ErrorLevel, string(p)))
	return len(p), err
}
