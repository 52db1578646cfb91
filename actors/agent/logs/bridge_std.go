package logs

import (
	"bytes"
	"io"
	"strings"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/actor-consul/consul/messages"
)

// StdWriter returns a writer for a standard library logger that logs to l, for serf,
// memberlist and net/http. From a line such as
//
//	[INFO] serf: EventMemberJoin: node-1 10.1.10.38
//
// it takes the level INFO and the logger name serf, which replaces that of l. A line
// without a level is logged at INFO. Each Write is one line. A date and time at its
// beginning are removed.
func StdWriter(l *zap.Logger) io.Writer { return &stdWriter{log: l} }

type stdWriter struct {
	log    *zap.Logger
	forced *zapcore.Level // replaces the level in the line, if not nil
}

// Write implements io.Writer. It never fails.
func (w *stdWriter) Write(p []byte) (int, error) {
	level, name, text := parseLine(string(bytes.TrimRight(p, "\r\n")), w.log.Name())
	switch {
	case w.forced != nil:
		level = *w.forced
	case name == "memberlist": // any restarting member or port scan causes its errors
		level = min(level, zapcore.WarnLevel)
	}
	ce := w.log.Check(level, text)
	if ce != nil {
		ce.LoggerName = name
		ce.Write()
	}
	return len(p), nil
}

// tags are the levels with which lines of serf and memberlist begin. Some lines of
// memberlist have the last one.
var tags = []struct {
	tag   string
	level zapcore.Level
}{
	{"[TRACE] ", messages.TraceLevel},
	{"[DEBUG] ", zapcore.DebugLevel},
	{"[INFO] ", zapcore.InfoLevel},
	{"[WARN] ", zapcore.WarnLevel},
	{"[ERR] ", zapcore.ErrorLevel},
	{"[ERROR] ", zapcore.ErrorLevel},
	{"Err: ", zapcore.ErrorLevel},
}

// parseLine splits a line into level, logger name and text. The name is the part
// before the first colon, if it looks like a name and the line has a level. Lines
// without a level, such as those of net/http, can only have the name of their own
// logger.
func parseLine(line, logger string) (level zapcore.Level, name, text string) {
	level, text = zapcore.InfoLevel, withoutTime(line)
	tagged := false
	for _, t := range tags {
		if rest, ok := strings.CutPrefix(text, t.tag); ok {
			level, text, tagged = t.level, strings.TrimLeft(rest, " "), true
			break
		}
	}
	prefix, rest, ok := strings.Cut(text, ": ")
	if ok && (prefix == logger || tagged && isName(prefix)) {
		return level, prefix, rest
	}
	return level, logger, text
}

// withoutTime removes the date and time that package log writes with its standard
// flags, and microseconds.
func withoutTime(line string) string {
	const layout = "2006/01/02 15:04:05"
	if len(line) <= len(layout) {
		return line
	}
	for i, c := range []byte(layout) {
		digit := line[i] >= '0' && line[i] <= '9'
		if isDigit := c >= '0' && c <= '9'; isDigit != digit || !isDigit && line[i] != c {
			return line
		}
	}
	rest := line[len(layout):]
	if rest[0] == '.' {
		rest = strings.TrimLeft(rest[1:], "0123456789")
	}
	return strings.TrimLeft(rest, " ")
}

// isName reports whether s can be the name of a logger.
func isName(s string) bool {
	for i, c := range []byte(s) {
		letter := c >= 'a' && c <= 'z'
		if !letter && (i == 0 || !strings.ContainsRune("0123456789._-", rune(c))) {
			return false
		}
	}
	return s != "" && len(s) <= 32
}
