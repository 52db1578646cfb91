package logs

import (
	"go.uber.org/zap/zapcore"

	"github.com/actor-consul/consul/actors/lib/actorkit/logformat"
	"github.com/actor-consul/consul/messages"
)

// syslogTag is the name of the program in syslog, as Consul has it.
const syslogTag = "consul"

// SyslogOptions configures OpenSyslog.
type SyslogOptions struct {
	Facility int  // as in RFC 5424, from 0 to 23
	JSON     bool // write JSON objects instead of text

	Network, Address string // of the syslog server; empty: the one of this machine
}

// severity returns the severity of a level by RFC 5424. It is Consul's, which reports INFO as a
// notice, and DEBUG as information.
func severity(l zapcore.Level) int {
	switch {
	case l < zapcore.DebugLevel:
		return 7
	case l == zapcore.DebugLevel:
		return 6
	case l == zapcore.InfoLevel:
		return 5
	case l == zapcore.WarnLevel:
		return 4
	}
	return 3
}

// syslogLine returns the message for an entry. In text it has neither time nor level, which syslog
// adds.
func syslogLine(e *messages.LogEntry, json bool) string {
	if json {
		return string(logformat.AppendJSON(nil, *e))
	}
	return string(logformat.AppendMessage(nil, *e))
}
