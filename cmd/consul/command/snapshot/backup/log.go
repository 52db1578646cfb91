package backup

import (
	"fmt"
	"strings"

	"github.com/hashicorp/go-hclog"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/actor-consul/consul/actors/agent/logs"
	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/cmd/consul/config"
	"github.com/actor-consul/consul/messages"
)

// newSnapshotLog returns the log of the snapshot agent, which writes to the standard error of the command, and to syslog if
// that is enabled. Logging never blocks.
func newSnapshotLog(to *logs.Destinations, level, facility string, enableSyslog bool) (hclog.Logger, error) {
	least := hclog.LevelFromString(level)
	if least == hclog.NoLevel {
		return nil, fmt.Errorf("invalid -log-level %q: must be one of trace, debug, info, warn, error", level)
	}
	log := hclog.NewInterceptLogger(&hclog.LoggerOptions{Level: least, Output: to.Stderr(), TimeFormat: "2006/01/02 15:04:05"})
	if !enableSyslog {
		return log, nil
	}
	code, err := config.SyslogFacility(facility)
	if err != nil {
		return nil, fmt.Errorf("-syslog-facility %w", err)
	}
	w, err := logs.OpenSyslog(logs.SyslogOptions{Facility: code})
	if err != nil {
		return nil, err
	}
	log.RegisterSink(&syslogSink{w: to.Syslog(w), least: least})
	return log, nil
}

// errorWriter writes the lines of the log to the standard error of the command.
type errorWriter struct{ ui cli.UI }

func (w *errorWriter) Write(line []byte) (int, error) {
	w.ui.Error(cli.PrintableLines(strings.TrimSuffix(string(line), "\n")))
	return len(line), nil
}

// syslogSink sends the lines of the log to syslog.
type syslogSink struct {
	w     logs.EntryWriter
	least hclog.Level
}

var syslogLevels = map[hclog.Level]zapcore.Level{
	hclog.Trace: messages.TraceLevel, hclog.Debug: zapcore.DebugLevel, hclog.Info: zapcore.InfoLevel, hclog.Warn: zapcore.WarnLevel, hclog.Error: zapcore.ErrorLevel,
}

// Accept implements hclog.SinkAdapter.
func (s *syslogSink) Accept(_ string, level hclog.Level, text string, facts ...any) {
	if level < s.least {
		return
	}
	e := &messages.LogEntry{Level: syslogLevels[level], Logger: "snapshot", Text: text}
	for i := 0; i+1 < len(facts); i += 2 {
		e.Fields = append(e.Fields, zap.String(fmt.Sprint(facts[i]), cli.Printable(fmt.Sprint(facts[i+1]))))
	}
	s.w.WriteEntry(e) //nolint:errcheck // standard error has the line, too
}
