package logs

import (
	"fmt"
	"io"
	"log"
	"reflect"
	"strconv"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/actor-consul/consul/actors/lib/util/throttle"
	"github.com/actor-consul/consul/messages"
)

// Hclog returns a logger for hashicorp/raft, raft-wal and raft-autopilot that writes
// to l. It changes the lines of raft about elections to the texts that Consul's users
// know; see electionLine. Lines that raft repeats while a server is down or there is
// no quorum are logged once a minute, and otherwise at TRACE.
//
// The root logger determines the level: SetLevel has no effect.
func Hclog(l *zap.Logger) hclog.Logger {
	return &hclogger{log: l, repeated: repeatedLines()}
}

type hclogger struct {
	log      *zap.Logger // includes the implied fields
	implied  []any
	repeated *throttle.Shared[string] // shared by all that come from one Hclog
}

var _ hclog.Logger = (*hclogger)(nil)

// Log implements hclog.Logger.
func (h *hclogger) Log(level hclog.Level, msg string, args ...any) {
	if level != hclog.Off {
		h.write(fromHclog(level), msg, args)
	}
}

// Trace implements hclog.Logger.
func (h *hclogger) Trace(msg string, args ...any) { h.write(messages.TraceLevel, msg, args) }

// Debug implements hclog.Logger.
func (h *hclogger) Debug(msg string, args ...any) { h.write(zapcore.DebugLevel, msg, args) }

// Info implements hclog.Logger.
func (h *hclogger) Info(msg string, args ...any) { h.write(zapcore.InfoLevel, msg, args) }

// Warn implements hclog.Logger.
func (h *hclogger) Warn(msg string, args ...any) { h.write(zapcore.WarnLevel, msg, args) }

// Error implements hclog.Logger.
func (h *hclogger) Error(msg string, args ...any) { h.write(zapcore.ErrorLevel, msg, args) }

// IsTrace implements hclog.Logger.
func (h *hclogger) IsTrace() bool { return h.log.Core().Enabled(messages.TraceLevel) }

// IsDebug implements hclog.Logger.
func (h *hclogger) IsDebug() bool { return h.log.Core().Enabled(zapcore.DebugLevel) }

// IsInfo implements hclog.Logger.
func (h *hclogger) IsInfo() bool { return h.log.Core().Enabled(zapcore.InfoLevel) }

// IsWarn implements hclog.Logger.
func (h *hclogger) IsWarn() bool { return h.log.Core().Enabled(zapcore.WarnLevel) }

// IsError implements hclog.Logger.
func (h *hclogger) IsError() bool { return h.log.Core().Enabled(zapcore.ErrorLevel) }

// ImpliedArgs implements hclog.Logger.
func (h *hclogger) ImpliedArgs() []any { return h.implied }

// With implements hclog.Logger.
func (h *hclogger) With(args ...any) hclog.Logger {
	implied := append(h.implied[:len(h.implied):len(h.implied)], args...)
	return &hclogger{log: h.log.With(hclogFields(args)...), implied: implied, repeated: h.repeated}
}

// Name implements hclog.Logger.
func (h *hclogger) Name() string { return h.log.Name() }

// Named implements hclog.Logger.
func (h *hclogger) Named(name string) hclog.Logger {
	return &hclogger{log: h.log.Named(name), implied: h.implied, repeated: h.repeated}
}

// ResetNamed implements hclog.Logger.
func (h *hclogger) ResetNamed(name string) hclog.Logger {
	return &hclogger{log: zap.New(h.log.Core()).Named(name), implied: h.implied, repeated: h.repeated}
}

// SetLevel implements hclog.Logger. It has no effect: the root logger determines the
// level.
func (h *hclogger) SetLevel(hclog.Level) {}

// GetLevel implements hclog.Logger.
func (h *hclogger) GetLevel() hclog.Level {
	switch l := h.log.Level(); {
	case l <= messages.TraceLevel:
		return hclog.Trace
	case l == zapcore.DebugLevel:
		return hclog.Debug
	case l == zapcore.InfoLevel:
		return hclog.Info
	case l == zapcore.WarnLevel:
		return hclog.Warn
	}
	return hclog.Error
}

// StandardLogger implements hclog.Logger.
func (h *hclogger) StandardLogger(opts *hclog.StandardLoggerOptions) *log.Logger {
	return log.New(h.StandardWriter(opts), "", 0)
}

// StandardWriter implements hclog.Logger. It always removes a level in brackets from
// a line.
func (h *hclogger) StandardWriter(opts *hclog.StandardLoggerOptions) io.Writer {
	w := &stdWriter{log: h.log}
	if opts != nil && opts.ForceLevel != hclog.NoLevel {
		level := fromHclog(opts.ForceLevel)
		w.forced = &level
	}
	return w
}

func (h *hclogger) write(level zapcore.Level, msg string, args []any) {
	switch {
	case h.suppressed(msg, args):
		level = messages.TraceLevel
	case msg == "failed to get log" && notFound(args):
		level, msg, args = zapcore.InfoLevel, "the log entry was compacted", except(args, "error")
	case msg == "failed to get previous log" && notFound(args): // this server is new, or was away
		level, msg, args = zapcore.InfoLevel, "the leader sends entries that this server does not have yet", except(args, "error")
	case msg == "appendEntries rejected, sending older logs": // the same, on the leader
		level = zapcore.InfoLevel
	case msg == "heartbeat timeout reached, starting election" && noLeaderBefore(args):
		level = zapcore.InfoLevel
	case stopped(args):
		level = zapcore.DebugLevel
	case level == zapcore.ErrorLevel && aboutPeers[msg]:
		level = zapcore.WarnLevel
	}
	if ce := h.log.Check(level, msg); ce != nil {
		text, rest := electionLine(msg, args)
		ce.Message = text
		ce.Write(append(hclogFields(rest), raftFields(msg, args)...)...)
	}
}

// aboutPeers lists raft's errors that any restart of another server or any election can cause. The status reports a lasting failure.
var aboutPeers = map[string]bool{
	"failed to heartbeat to": true, "failed to appendEntries to": true, "failed to make requestVote RPC": true,
	"failed to send snapshot to": true, "failed to install snapshot": true, "failed to receive whole snapshot": true,
	"failed to start pipeline replication to": true, "failed to pipeline appendEntries": true,
	"failed to decode incoming command": true, "failed to flush response": true,
	"peer has newer term, stopping replication": true, "target does not support pre-vote RPC, treating as granted": true,
}

// notFound reports whether raft did not find a log entry because a snapshot has
// replaced it, or because it has not been received yet. This is no failure: a server that needs the entry receives the
// snapshot. It happens with each server that joins later, and with all servers after
// a restore.
func notFound(args []any) bool {
	err, _ := argument(args, "error")
	return err == any(raft.ErrLogNotFound)
}

// noLeaderBefore reports whether a follower starts an election without having lost a leader, as at every first start.
func noLeaderBefore(args []any) bool {
	addr, _ := argument(args, "last-leader-addr")
	return addr == any(raft.ServerAddress(""))
}

// stopped reports whether something has failed only because this agent stops.
func stopped(args []any) bool {
	err, _ := argument(args, "error")
	return err == any(raft.ErrTransportShutdown)
}

// electionLine replaces the texts of raft 1.8 about elections by those of older
// versions, which Consul's guides show. It removes the fields that only repeat the
// text. Other lines stay unchanged.
func electionLine(msg string, args []any) (string, []any) {
	if change, ok := raftRoles[msg]; ok {
		return stateLine(change.role, change.key, msg, args)
	}
	switch msg {
	case "heartbeat timeout reached, starting election":
		return "Heartbeat timeout reached, starting election", except(args)
	case "election won":
		if tally, ok := argument(args, "tally"); ok {
			return fmt.Sprintf("Election won. Tally: %v", tally), except(args, "tally", "term")
		}
	}
	return msg, args
}

// stateLine returns the line for a change of role. The argument key is the node,
// whose String method describes it.
func stateLine(state, key, msg string, args []any) (string, []any) {
	node, ok := argument(args, key)
	if !ok {
		return msg, args
	}
	return fmt.Sprintf("%v entering %s state", node, state), except(args, key, "term")
}

// argument returns the value of a key in alternating keys and values.
func argument(args []any, key string) (any, bool) {
	for i := 0; i+1 < len(args); i += 2 {
		if args[i] == any(key) {
			return args[i+1], true
		}
	}
	return nil, false
}

// except returns the pairs without the given keys, and without those whose value is
// an empty text.
func except(args []any, keys ...string) (rest []any) {
	for i := 0; i+1 < len(args); i += 2 {
		drop := fmt.Sprint(args[i+1]) == ""
		for _, key := range keys {
			drop = drop || args[i] == any(key)
		}
		if !drop {
			rest = append(rest, args[i], args[i+1])
		}
	}
	return rest
}

// hclogFields returns alternating keys and values as fields.
func hclogFields(args []any) []zapcore.Field {
	fields := make([]zapcore.Field, 0, (len(args)+1)/2)
	for ; len(args) >= 2; args = args[2:] {
		key, ok := args[0].(string)
		if !ok {
			key = fmt.Sprint(args[0])
		}
		fields = append(fields, hclogField(key, args[1]))
	}
	if len(args) == 1 {
		key := hclog.MissingKey
		if _, ok := args[0].(hclog.CapturedStacktrace); ok {
			key = "stack"
		}
		fields = append(fields, hclogField(key, args[0]))
	}
	return fields
}

// hclogField returns a key and a value as a field. hclog's own types and types with a
// String method are logged as text, structs as package fmt prints them, and other
// values as zap does.
func hclogField(key string, value any) zapcore.Field {
	switch v := value.(type) {
	case hclog.Format:
		if len(v) == 0 {
			return zap.Skip()
		}
		return zap.String(key, fmt.Sprintf(fmt.Sprint(v[0]), v[1:]...))
	case hclog.Hex:
		return zap.String(key, "0x"+strconv.FormatUint(uint64(v), 16))
	case hclog.Octal:
		return zap.String(key, "0"+strconv.FormatUint(uint64(v), 8))
	case hclog.Binary:
		return zap.String(key, "0b"+strconv.FormatUint(uint64(v), 2))
	case time.Time, time.Duration:
		return zap.Any(key, v)
	case error:
		return zap.NamedError(key, v)
	case fmt.Stringer:
		return zap.Stringer(key, v)
	}
	switch v := reflect.Indirect(reflect.ValueOf(value)); v.Kind() {
	case reflect.Struct, reflect.Interface:
		return zap.String(key, fmt.Sprintf("%+v", v))
	}
	return zap.Any(key, value)
}

// fromHclog returns zap's level for a level of hclog. NoLevel becomes INFO.
func fromHclog(l hclog.Level) zapcore.Level {
	switch l {
	case hclog.Trace:
		return messages.TraceLevel
	case hclog.Debug:
		return zapcore.DebugLevel
	case hclog.Warn:
		return zapcore.WarnLevel
	case hclog.Error:
		return zapcore.ErrorLevel
	}
	return zapcore.InfoLevel
}
