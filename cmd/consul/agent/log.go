package agent

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/agent/logs"
	"github.com/actor-consul/consul/actors/lib/actorkit/logfield"
	"github.com/actor-consul/consul/actors/lib/actorkit/logformat"
	"github.com/actor-consul/consul/actors/lib/util/durable"
	"github.com/actor-consul/consul/actors/lib/util/spool"
	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/cmd/consul/config"
)

// agentLog is the root logger and what belongs to it.
type agentLog struct {
	*zap.Logger
	offConsole   *zap.Logger // writes only to log_file and syslog, for messages that the console prints itself
	control      *logs.Control
	destinations *logs.Destinations
	stream       func()           // starts the log on standard output, after the lines that the console has printed so far
	file         *logs.FileStream // nil without log_file
	audit        *logs.File       // nil without an audit log
	auditReopens spool.Spool      // keeps a reload from waiting for a stalled audit log
}

// openLog creates the root logger, which writes to standard output, to log_file and to syslog.
func openLog(rt *config.Runtime, console *cli.Console, warnings []config.Warning) (*agentLog, error) {
	level, err := logformat.ParseLevel(rt.LogLevel)
	if err != nil {
		return nil, err
	}
	l := &agentLog{destinations: logs.NewDestinations(os.Stderr, rt.LogJSON)}
	l.destinations.CaptureLibraries()
	stdout := l.destinations.Stream("stdout", os.Stdout)
	sinks := []io.Writer{stdout}
	if rt.LogFile != "" {
		if l.file, err = l.destinations.File(logFile(rt)); err != nil {
			return nil, err
		}
		sinks = append(sinks, l.file)
	}
	if f := rt.AuditFile; f != nil {
		if rt.Origin("audit.sink") == config.SecureSource {
			if err := durable.MkdirAll(filepath.Dir(f.Path), 0o700); err != nil {
				return nil, fmt.Errorf("audit log: %w; %s", err, durable.Remedy(err))
			}
		}
		if l.audit, err = logs.OpenFile(logs.FileOptions{Path: f.Path, Mode: f.Mode, MaxBytes: f.RotateBytes, MaxAge: f.RotateAfter, MaxFiles: f.RotateFiles}); err != nil {
			return nil, fmt.Errorf("audit log: %w", err)
		}
	}
	options := logs.Options{Level: level, JSON: rt.LogJSON, Sinks: sinks, Destinations: l.destinations}
	if rt.EnableSyslog {
		if options.Syslog, err = logs.OpenSyslog(logs.SyslogOptions{Facility: rt.FacilityCode, JSON: rt.LogJSON}); err != nil {
			return nil, err
		}
		options.Syslog = l.destinations.Syslog(options.Syslog)
	}
	bannerPrinted := make(chan struct{})
	stdout.HoldUntil(bannerPrinted)
	l.stream = sync.OnceFunc(func() { console.AfterOutput(func() { close(bannerPrinted) }) })
	l.Logger, l.control = logs.NewLogger(options)
	options.Sinks = sinks[1:]
	l.offConsole, _ = logs.NewLogger(options)
	for _, w := range warnings {
		l.offConsole.Named("agent").Warn("configuration: " + w.String())
	}
	return l, nil
}

// reopen continues in a new log file if logrotate has moved the current one.
func (l *agentLog) reopen() {
	report := func(err error) {
		if err != nil {
			l.Named("agent").Error("the log continues in its current file", zap.Error(err))
		}
	}
	if l.audit != nil {
		l.auditReopens.Do(func() { report(l.audit.Reopen()) })
	}
	if l.file != nil {
		report(l.file.Reopen())
	}
	spool.Flush(&l.auditReopens)
}

// close writes the remaining lines. After a failed start, they may explain the error.
func (l *agentLog) close(fatal error) {
	if fatal != nil {
		l.offConsole.Named("agent").Error(fatal.Error(), logfield.Error(fatal))
	}
	l.stream()
	if l.file != nil {
		l.file.Close()
	}
	l.destinations.Flush()
}

func logFile(rt *config.Runtime) logs.FileOptions {
	return logs.FileOptions{Path: rt.LogFile, MaxBytes: int64(rt.LogRotateBytes), MaxAge: rt.LogRotateDuration, MaxFiles: rt.LogRotateMaxFiles}
}
