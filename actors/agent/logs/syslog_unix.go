//go:build !windows && !plan9

package logs

import (
	"fmt"
	"log/syslog"

	"github.com/actor-consul/consul/messages"
)

// syslogWriter sends entries to syslog. It connects again when syslog was restarted.
type syslogWriter struct {
	opts SyslogOptions
	w    *syslog.Writer // nil until the first connection
}

// OpenSyslog returns a writer that connects when it has an entry, because syslog may start after this process.
func OpenSyslog(o SyslogOptions) (EntryWriter, error) { return &syslogWriter{opts: o}, nil }

// WriteEntry implements EntryWriter.
func (s *syslogWriter) WriteEntry(e *messages.LogEntry) error {
	if s.w == nil {
		w, err := syslog.Dial(s.opts.Network, s.opts.Address, syslog.Priority(s.opts.Facility<<3), syslogTag)
		if err != nil {
			return fmt.Errorf("%w; lines are dropped until syslog is running: start it, or remove enable_syslog", err)
		}
		s.w = w
	}
	send := [...]func(string) error{3: s.w.Err, 4: s.w.Warning, 5: s.w.Notice, 6: s.w.Info, 7: s.w.Debug}
	return send[severity(e.Level)](syslogLine(e, s.opts.JSON))
}
